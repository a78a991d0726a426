"""The REPL for `coreto tap`."""
