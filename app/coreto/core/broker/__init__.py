"""The broker: routes each request to a server and returns the reply."""
