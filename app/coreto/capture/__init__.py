"""Reads the traffic of any ZeroMQ system from a packet capture (docs/en/captures.md).

Theory of operation. Each step takes its input piece by piece, has limits on its memory, and knows only the step before:

    packets → network → tcp → zmtp → conversations → payloads → hosts, lamport, coordinator → findings → journaling

`tap.Tap` joins the steps. Only `files` opens files; nothing here has a socket, a thread or a clock.
"""
