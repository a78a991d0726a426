"""Process-wide concerns: signals, the program name, garbage collection and unpacked files."""
