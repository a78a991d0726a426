"""Network addresses that a test chooses, in place of the machine's."""


def pretend_addresses(monkeypatch, interfaces):
    """`interfaces()` returns the name of the interface of each address. The first one has the default route."""
    monkeypatch.setattr("coreto.net.own_address._interfaces", interfaces)
    monkeypatch.setattr("coreto.net.own_address.has_address", lambda host: host in interfaces())
    monkeypatch.setattr("coreto.net.own_address.own_host", lambda _towards: next(iter(interfaces()), "laptop"))
