"""The journal: typed events about what happened in a cluster, and their storage in memory and in files.

A role passes each `Event` to its `Recorder`, which completes it and gives it to a `Sink`. See docs/design/journal.md.
"""
