"""Checks one client, server or reference, while the checker plays the roles around it.

`runner` starts the checker's process, and `checker` sets up the check. The modules named `*_steps` use and disturb the
program, and `recorder` keeps what happened for the rules.
"""
