"""Turns captured bytes into ZeroMQ frames, in this order: `packets`, `network`, `tcp`, `zmtp`.

`network` also finds name lookups, which `dns` parses.
"""
