"""The extra passes over a capture file, which fill in its `Layout` (see `files.read_capture`).

`late` infers the socket types of connections that began before the capture. For programs on one address, `sharing`
finds such addresses, `sockets` collects evidence, and `programs` groups the sockets by it.
"""
