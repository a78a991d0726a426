"""Runs scenarios. A scenario injects faults into a cluster, and checks the result.

Begin with `model`, which defines the words, and `run`, which goes from the start of the cluster to the verdict.
"""
