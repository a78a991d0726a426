"""Offline maintenance: backup, restore, recovery, reset, erase, upgrade and log migration."""
