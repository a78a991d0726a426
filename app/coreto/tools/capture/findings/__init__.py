"""Finds what stands out in the traffic, and withdraws a finding that later traffic disproves.

That something did *not* happen is reported only if the connections on which it would show were read completely.
"""
