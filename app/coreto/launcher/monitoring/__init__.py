"""Monitors a running cluster and its host, and notifies the user."""
