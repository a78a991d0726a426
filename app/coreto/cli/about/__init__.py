"""The commands about Coreto itself: help, the manual, the version, and diagnosis."""
