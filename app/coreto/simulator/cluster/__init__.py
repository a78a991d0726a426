"""The virtual cluster, and the checks that watch it.

`virtual_time` orders all actions, `cluster` is the network, and `server`, `broker` and `reference` drive the state
machines. `checkers` tests the invariants at every step.
"""
