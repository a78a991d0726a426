"""Protected names at the prompt."""
