"""Parses, completes and executes the lines that are typed."""
