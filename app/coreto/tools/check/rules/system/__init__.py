"""The rules about a whole system."""
