"""The state machines of Coreto's client. `session` retries requests, `endpoint_choice` decides whether they go to the
broker or to a server, and `inbox` delivers messages in order. Their drivers are in the package `coreto.client`."""
