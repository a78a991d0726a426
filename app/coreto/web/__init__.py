"""The web interface: shows a cluster in a browser, live or from a journal (docs/en/page.md).

`timeline` turns events into frames, and `server` sends them to browsers, which do all the rendering (`files`).
`chat`, `teaching` and `projects` add the routes for their tabs, and `hosting` starts the server.

Terminology:

- frame: a summary of 0.1 s of events, produced by a `Feed`.
- stream: the long-lived HTTP response that sends updates to a browser as JSON Lines.
- access level: what a browser's key allows (chat, watch or teach).
"""
