"""Turns journal events into descriptions, explanations (`/why`), invariant checks and diagrams.

Nothing here queries the cluster, so it all works on saved journals too. This package is unrelated to the *view* role,
which republishes messages in another format.
"""
