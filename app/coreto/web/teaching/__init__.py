"""Lessons, scenarios and protocol scripts in the browser."""
