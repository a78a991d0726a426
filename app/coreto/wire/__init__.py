"""Encodes and decodes typed messages, and validates names and message text."""
