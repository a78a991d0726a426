"""From packets to ZeroMQ frames."""
