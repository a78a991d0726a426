"""The sandbox of the lens Sockets: small experiments on real ZeroMQ sockets, apart from the cluster.

A lesson writes an experiment as a list of *moves*, such as `request ana s1 hi` (see `moves`). `run` plays them, and
returns a trace that the page draws.
"""
