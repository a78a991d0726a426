"""The prompt's input and output: a full terminal, or plain lines."""
