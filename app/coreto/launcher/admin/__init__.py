"""The control endpoint, its client, and fault injection."""
