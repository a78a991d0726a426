"""REPL support for protected names, which require a code (a password). See docs/en/names.md."""
