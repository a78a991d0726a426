"""Implements `coreto up`: starts, supervises and stops a cluster's roles on one machine.

Terminology:

- supervisor: the component that starts and restarts roles.
- description: an immutable specification of which roles should run, and at which addresses.
- control endpoint: the loopback port that REPLs use to query the cluster and inject faults.
- open: reachable from other machines. An open cluster has a cluster key, whose text form is the join code.
- teacher's key: authorizes another machine, the *successor*, to take over.
- owner's secret: lets one user's processes authenticate each other on loopback.
- joined server, single server: one started with `coreto server`, with a data folder to itself.
"""
