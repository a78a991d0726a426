"""The REPL's terminal: reads lines, passes them to `commands`, and prints the results.

`run` is the entry point. It chooses the interactive `terminal`, or `line_mode` for scripts, pipes and `--plain`.
"""

RESTART_CLUSTER = -1
"""Returned instead of an exit status if the user restarts a stopped cluster with /up."""
