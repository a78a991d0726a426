"""From the bytes of a frame to a value, and back: one `Format` for each way of writing a message."""
