"""Commands that connect to a cluster as clients."""
