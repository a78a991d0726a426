"""Checks the hand-ins of a class."""
