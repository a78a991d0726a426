"""The Sockets tab's sandbox: small experiments on real ZeroMQ sockets, isolated from the cluster.

A lesson defines an experiment as a list of *moves*, such as `request ana s1 hi` (see `moves`). `run` executes them and
returns a trace for the browser.
"""
