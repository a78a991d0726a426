"""Converts what roles send and receive into events, for real and for simulated clusters."""
