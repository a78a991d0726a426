"""Proxy logic. `view` translates publications for clients that expect another format. `connection_limits` caps
connections and subscriptions on any role's port.

Forwarding needs no state machine, so it lives in `roles`.
"""
