"""Protected names at the prompt. Such a name can be used only with its code, a password (docs/en/names.md)."""
