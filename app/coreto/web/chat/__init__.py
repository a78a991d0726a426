"""The backend of the browser chat (docs/en/chat.md).

Responses are plain data, and every request names its user and conversation, so any request can be retried or sent from
a duplicated tab. Messages carry a browser-generated request id, which the cluster uses for deduplication.
"""
