"""Converts the events of a journal into space-time diagrams, plots, and files for other programs."""
