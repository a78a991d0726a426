"""Parses, completes and executes input lines."""
