"""The REPL for chatting and controlling the cluster.

A typed line goes from `screen` to `interpreter`, which parses it and calls its function in `commands`. That function
uses the `ChatSession`, and returns a result (`output.results`), which `screen` prints. `run.py` is the entry point.

A *banner* is a question or name code shown above the input line until the next line is entered.
"""

RESTART_CLUSTER = -1
"""Returned instead of an exit status if the user restarts a stopped cluster with /up."""
