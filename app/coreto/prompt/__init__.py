"""The prompt for chatting and for controlling the cluster."""

RESTART_CLUSTER = -1
"""Returned instead of an exit status if the user restarts a stopped cluster with /up."""
