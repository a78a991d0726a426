"""The REPL user's conversations."""
