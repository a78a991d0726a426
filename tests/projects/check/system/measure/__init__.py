"""Measures `coreto check system` by mutation: `python -m tests.projects.check.system.measure --seeds 0-1999`.

Each seed builds a small system in a simulated network, runs the real steps of the checker on it, and judges the record.
The system is correct (`programs.py`), has some *disguises*, and in three seeds of four one *removal*.

- A disguise is another way to follow the assignment. It must not make any rule `wrong`.
- A removal breaks one requirement: on all programs of a kind, on one of them, or only later in the run. Its rules must
  not be `ok`, and one of them should be `wrong`.

Both are an open list of classes in `sets/`, which knows nothing of the rules but their numbers. `variation.py` says how
to write one. `--set NAME` takes the removals from `sets/NAME.py` alone, and crosses them with all disguises.
`--seeds 7 --verbose` shows one seed. To measure another version, run the command with that version's Python.
"""
