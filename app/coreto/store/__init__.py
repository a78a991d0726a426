"""Durable storage. Each server, and the reference, has its own SQLite file.

Read `server.py` first: it combines `meta` (single values), `log` and `tables` in one file. `database` opens these
files, and `damage` and `wal` detect corruption. `copies` and `erasure` work on the files of stopped servers.
"""
