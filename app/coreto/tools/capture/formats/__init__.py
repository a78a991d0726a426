"""Decodes the body of a message: one `Format` for each way of writing values as bytes. Begin with `payloads`.

A format can also replace one field of a body. The check of a system uses that to send a student's own request again,
with another text or time in it.
"""
