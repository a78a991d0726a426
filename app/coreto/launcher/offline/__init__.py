"""Work on the files of stopped servers: backup and restore, recovery, reset, erase, upgrade, and moving the log."""
