"""Runs the NATS servers when the log is stored in JetStream."""
