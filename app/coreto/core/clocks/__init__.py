"""Berkeley synchronization of the servers' application clocks."""
