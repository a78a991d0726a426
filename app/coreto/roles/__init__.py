"""The drivers of the roles: threads that connect the state machines of `core` to real sockets and files.

Read `role.py` first. Each role has a main file: `broker`, `server`, `proxy`, `reference` and `view`. The files
`server_…` and `peers` are parts of a server, and the files `nats_…` matter only if its log is in NATS JetStream.
"""
