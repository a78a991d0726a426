"""Sans-I/O state machines. They return effects, such as sending a message or writing to disk, which the drivers in
`roles` and `simulator` execute.

A state machine has no clock. Its methods take `now`, the driver's monotonic time in seconds. `deadline` returns when
the driver must next call `tick`, which runs the timers.

Comments use uppercase for message names: APPEND is the class `Append`. Messages between servers are in `wire.peer`, and
those between a server and the broker in `wire.broker_messages`. "We" is the server, broker or client that runs the
code. "Hot path" marks code that runs for every chat message, and is therefore written for speed.
"""
