"""Runs the real state machines of `core` on a virtual network, with virtual disks and virtual time.

A run uses no socket, thread or real clock, so the same input always gives the same run. `virtual_time` orders all
actions, `cluster` is the network, and `server`, `broker` and `reference` drive the state machines. `checkers` tests the
invariants at every step. Three kinds of runs are built on that:

- Random runs (`coreto simulate`): a seed draws the `faults` and the `workload`. Begin with `run`.
- Protocol scripts (`coreto play`): commands decide each delivery and each crash. Begin with `script`.
- `puzzles`: a player decides, while one rule of the protocol is switched off (`removed_rules`).

`take_over` is a separate, small simulation of how a lab replaces its first machine.
"""
