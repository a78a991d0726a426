"""Two jobs around the proxy. `view` translates publications for clients that expect another format. `connection_limits`
limits the connections and subscriptions on a port, the proxy's or any other role's.

The forwarding of publications needs no state machine, and is in `roles`.
"""
