"""Watches a running cluster and its computer, and writes the notices for the user."""
