"""Runs the real state machines of `core` on a virtual network, with virtual disks and virtual time.

Runs are deterministic: they use no sockets, threads or real clocks. All three kinds use the virtual `cluster`:

- `random_runs` (`coreto simulate`): a seed determines the faults and the workload.
- `scripts` (`coreto play`): commands control each delivery and each crash.
- `puzzles`: a player is in control, with one protocol rule disabled.
"""
