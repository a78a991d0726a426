"""Keeps a server's log in NATS JetStream (docs/en/jetstream.md). Start with `api`."""
