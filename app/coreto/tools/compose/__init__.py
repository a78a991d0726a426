"""Runs somebody's compose project on the user's Docker, watches it and injects faults (docs/design/compose.md).

Begin with `run`. `folders` copies the project, `project` reads it, `safety_checks` judges what it asks for, and `plan`
turns that into what really runs. `builds` makes the images, `network` the networks, and `watch` reports what the
containers do. `workspace` removes everything afterwards, also after a crash.
"""
