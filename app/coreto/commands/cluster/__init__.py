"""Cluster status in the REPL.

`watcher` polls the cluster, and `core.health` derives a `ClusterState` from the replies. `state` adds descriptions to
produce a `ClusterView`, from which the other modules build notices, tables and explanations.
"""
