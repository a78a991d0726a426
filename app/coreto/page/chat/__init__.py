"""The server's half of the chat in the browser (docs/en/chat.md).

Theory of operation. The browser gets data, and every request names its user and its conversation. So nothing here
decides where a text goes, and any request can be repeated or sent from a copy of the tab. A message carries the request
id that the browser chose, so the cluster stores it once, however often it is sent.

`routes` lists the routes, `requests` answers them, `tab_connections` holds the connections of each tab, `shared_state`
reads what is the same for everybody, `commands` parses typed commands, and `message_path` traces one message.
"""
