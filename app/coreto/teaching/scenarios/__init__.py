"""Runs scenarios. A scenario injects faults into a cluster, and checks the result."""
