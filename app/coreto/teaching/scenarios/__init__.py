"""Runs scenarios. A scenario injects faults into a cluster, and checks the result.

Start with `model`, which defines the terms, and `run`, which executes a scenario end to end.
"""
