"""Users, channels and messages: the state derived from the log."""
