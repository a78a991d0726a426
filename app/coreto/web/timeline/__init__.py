"""Converts journal events into frames for the browser."""
