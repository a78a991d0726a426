"""Commands that show or convert a journal."""
