"""Checks a whole class's submissions."""
