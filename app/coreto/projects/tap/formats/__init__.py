"""Decodes message bodies, with one `Format` per serialization format. Start with `payloads`.

A format can also replace a single field, which lets the system checker replay a student's request with different text
or a different timestamp.
"""
