"""Sets of disguises and removals. Every file here is read."""
