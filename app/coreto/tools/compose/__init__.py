"""Runs somebody's compose project on the user's Docker, watches it and breaks it (docs/design/compose.md).

`run` is the way in. `project` copies and reads the folder, `refusals` judges what it asks for, and `plan` turns that
into what really runs. `builds` makes the images, `watch` reports packets, logs and exits, and `links` cuts the network.
`workspace` removes everything afterwards, also after a crash.
"""
