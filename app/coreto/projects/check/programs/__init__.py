"""Checks one client, server or reference by simulating its peers.

`runner` starts the checker's process, and `checker` sets up the check. The `*_steps` modules send requests and inject
faults, and `recorder` records the outcome for the rules.
"""
