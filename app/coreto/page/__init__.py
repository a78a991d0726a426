"""The page: shows a cluster in a browser, live or from a journal (docs/en/page.md).

`timeline.frames` summarises the messages in the journal and passes on all other events unchanged, `timeline.feed` keeps
the latest frames, and `web.server` sends them to browsers. The browser computes its whole display from these frames
(`files/model`), and draws it in tabs, which are called lenses (`files/lenses`).

`chat`, `teaching` and `tools` add the routes of their tabs to the server, and `hosting` starts it.
"""
