"""Translates publications into other dialects of the protocol, and limits the connections and subscriptions on a
port."""
