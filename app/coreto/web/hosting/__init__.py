"""Starts the web server for a running cluster or for a journal."""
