"""What the prompt shows of the cluster.

`watcher` checks the cluster, and `core.health` concludes a `ClusterState` from the replies. `state` adds sentences to
it, which gives a `ClusterView`. The other files make notices, tables and explanations from that view.
"""
