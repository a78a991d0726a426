"""Generates the faults and requests of a run from a seed.

A `schedule` has faults at fixed times, or `strikes`, which wait for a node to do something. `brief_runs` and
`long_runs` are scripted sequences of strikes, `outages` adds long faults, and `short_runs` searches message orders.
"""
