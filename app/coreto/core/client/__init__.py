"""The state machines of Coreto's client: a session that retries requests, and an inbox that fetches missing
messages."""
