"""REPL input and output, in full-terminal or plain line mode."""
