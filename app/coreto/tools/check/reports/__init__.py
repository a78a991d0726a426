"""Writes the results of checks."""
