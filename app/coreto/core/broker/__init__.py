"""The broker: sends each request to a server, and returns the reply."""
