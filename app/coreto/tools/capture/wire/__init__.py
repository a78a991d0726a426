"""Turns the bytes of a capture into ZeroMQ frames, in this order: `packets`, `network`, `tcp`, `zmtp`.

`network` also finds name lookups, which `dns` reads.
"""
