"""Turns the bytes of a capture into ZeroMQ frames, in this order: `packets`, `network`, `tcp`, `zmtp`.

`dns` reads the name lookups that `network` finds besides.
"""
