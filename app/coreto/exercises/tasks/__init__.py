"""Loads a teacher's own exercise, or *task*.

`loader` validates an `exercise_file`, whose checks receive an `observed_run` from `judges.from_file`.
"""
