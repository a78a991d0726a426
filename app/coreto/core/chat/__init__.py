"""Users, channels and messages: the state that the log produces."""
