"""Commands that start a cluster or a single role."""
