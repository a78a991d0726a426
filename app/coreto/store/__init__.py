"""Stores the data that a server or the reference needs after a crash. Each has its own SQLite file.

Read `server.py` first: it combines `meta` (single values), `log` and `tables` in one file. `database` opens such files,
and `damage` and `wal` find damage in them. `copies` and `erasure` work on the files of stopped servers.
"""
