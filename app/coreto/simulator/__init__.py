"""Runs the real state machines of `core` on a virtual network, with virtual disks and virtual time.

Runs are deterministic: they use no sockets, threads or real clocks. `virtual_time` orders all actions, `cluster` is the
network, and `server`, `broker` and `reference` drive the state machines. `checkers` tests the invariants at every step.
There are three kinds of run:

- Random runs (`coreto simulate`): a seed determines the `faults` and the `workload`. Start with `run`.
- Protocol scripts (`coreto play`): commands control each delivery and each crash. Start with `script`.
- `puzzles`: a player is in control, with one protocol rule disabled (`removed_rules`).
"""
