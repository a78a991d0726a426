"""Synchronises the application clocks of the servers with the Berkeley algorithm."""
