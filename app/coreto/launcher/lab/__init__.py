"""Multi-machine clusters: network access, joining servers and first-machine takeover."""
