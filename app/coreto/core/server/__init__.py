"""A server: combines consensus, chat and clocks, and answers requests."""
