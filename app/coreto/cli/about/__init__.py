"""Help, manual, version and diagnostic commands."""
