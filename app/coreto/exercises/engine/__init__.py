"""Runs the student's nodes through one schedule, in virtual time.

Start with `simulation`. `network` carries the messages, and `adversary` injects strikes at the moments that `cues`
detects. `shuffler` injects the faults of a short run. `goal` and `flood` decide when a run ends, and
`idling` skips the time in which nothing happens.
"""
