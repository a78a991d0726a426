"""The commands for lessons, scenarios, protocol scripts and the simulator."""
