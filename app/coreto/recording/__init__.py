"""Converts role traffic into journal events, in both real and simulated clusters."""
