"""Client state machines. `session` retries requests, `endpoint_choice` decides whether they go to the broker or to a
server, and `inbox` delivers messages in order, with `fetch`, `topic` and `fetch_schedule`.
Their drivers are in `coreto.client`.
"""
