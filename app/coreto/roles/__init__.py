"""Role drivers: threads that connect the state machines of `core` to real sockets and files.

Read `role.py` first. Each role has a main file: `broker`, `server`, `proxy`, `reference` and `view`. `server_…` and
`peers` belong to the server; `jetstream` is used only if its log is in NATS.
"""
