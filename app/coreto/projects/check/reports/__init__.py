"""Writes check results as text, HTML, CSV, JSON and JUnit."""
