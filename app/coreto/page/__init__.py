"""The page: shows a cluster in a browser, live or from a journal (docs/en/page.md).

`frames` summarises the messages in the journal and passes on all other events unchanged, `feed` keeps the latest
frames, and `server` sends them to browsers. The browser computes its whole display from these frames
(`files/model`), and draws it in lenses (`files/lenses`).

`scenarios` and `lessons` run scenarios and protocol lessons in separate processes. `people` runs the prompts of all
browser tabs.
"""
