"""Pure state machines that decide what to do. They return effects, such as sending a message or writing to disk. The
drivers in `roles` and `simulator` carry the effects out.

A state machine has no clock. Its methods get `now`, the driver's monotonic time in seconds. `deadline` returns when the
driver must next call `tick`, which runs the timers.

Comments write the names of messages in capitals: APPEND is the class `Append`. Messages between servers are in
`wire.peer`, and those between a server and the broker in `wire.broker_messages`. "We" is the server, broker or client
that runs the code. "Hot path" marks code that runs for every chat message, and is therefore written for speed.
"""
