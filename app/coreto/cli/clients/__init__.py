"""The commands that use a cluster as its clients do."""
