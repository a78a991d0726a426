"""Cluster and role configuration: descriptions, addresses and dialects."""
