"""Commands for lessons, scenarios, protocol scripts and the simulator."""
