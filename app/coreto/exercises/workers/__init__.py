"""Runs the search in child processes.

`worker_pool` distributes the seeds, each `worker` enforces the `limits`, and `class_verdicts` judges a whole class.
"""
