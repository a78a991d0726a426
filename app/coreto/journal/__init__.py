"""The journal: a trace of typed cluster events, stored in memory or in files.

A role passes each `Event` to its `Recorder`, which fills in the common fields and forwards it to a `Sink` (a callback).
See docs/design/journal.md.

Terminology:

- lane: the name of the role that recorded an event, and its line in a diagram. Elsewhere, `Lane` is one direction of a
  link (`net`), a command queue (`commands`, `web`) or a message's destination (`projects`).
- state event: any event other than `Traffic` (messages, applied entries, and the `Snapshot` of a log or timer).
- tapped: known only from captured traffic.
"""
