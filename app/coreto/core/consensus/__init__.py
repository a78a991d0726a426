"""The replicated log: epochs, elections, commit, membership, repair."""
