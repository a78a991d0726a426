"""The data folder: locking, keys, server data and startup decisions."""
