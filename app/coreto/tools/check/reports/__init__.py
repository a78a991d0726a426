"""Writes the results of checks as text, HTML, CSV, JSON and JUnit."""
