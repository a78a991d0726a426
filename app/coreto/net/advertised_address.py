"""Follows the address at which a room reaches this computer.

Between two leases, or after a sleep, a laptop is without the room's network for some seconds. Its other addresses stay:
a VPN, a container bridge, a second card. Such an address only stands in, until the room's network is back.
The room's network is recognised by its address, or after a new lease by its interface.
"""

from __future__ import annotations

from coreto.net import own_address as reach
from coreto.net.interfaces import Interface

_UNKNOWN_INTERFACE = Interface("")


class RoomAddress:
    """The address that other computers of a room should use."""

    def __init__(self, host: str = "", *, allows_fallback: bool = True) -> None:
        """`host`: the address to begin with, if somebody has chosen one. `allows_fallback`: False if the user has left
        out the other networks of this computer on purpose."""
        self._allows_fallback = allows_fallback
        self.choose(host or reach.room_host())
        self._is_provisional = not host and not self._is_real(self._current_host, reach.own_interfaces())
        """Whether we took an address only for lack of a real network."""

    def choose(self, host: str) -> None:
        """Make this the room's address: it is used whenever it is connected."""
        interfaces = reach.own_interfaces()
        self._current_host = self._chosen_host = host
        self._interface = interfaces.get(host, _UNKNOWN_INTERFACE)
        self._is_provisional = False
        self._other_hosts = set(interfaces) - {host}
        """The addresses that this computer had besides the room's."""

    def current(self) -> str:
        """Return the address now, or an empty string if this computer has none for the room."""
        interfaces = reach.own_interfaces()
        still_has_address = reach.is_address(self._chosen_host) and reach.has_address(self._chosen_host)
        if self._is_provisional and self._is_real(host := reach.room_host(), interfaces):
            self.choose(host)
        elif still_has_address and interfaces.get(self._chosen_host, _UNKNOWN_INTERFACE).is_connected:
            self._other_hosts |= {
                host for host, interface in interfaces.items() if interface.name != self._interface.name
            }
            self._other_hosts.discard(self._chosen_host)
            self._current_host = self._chosen_host
        else:
            # Without a replacement, the roles stay at an unplugged address and wait for the cable.
            self._current_host = self._best_replacement(interfaces) or (self._chosen_host if still_has_address else "")
            if self._is_new_lease(self._current_host, interfaces):
                self.choose(self._current_host)
        return self._current_host

    def _best_replacement(self, interfaces: dict[str, Interface]) -> str:
        """Return the address at which the room most likely reaches us without its own, or an empty string."""
        routed_host = reach.own_host(self._chosen_host if reach.is_address(self._chosen_host) else reach.INTERNET)
        if reach.is_address(routed_host) and not reach.is_loopback(routed_host):
            interfaces = {
                routed_host: _UNKNOWN_INTERFACE
            } | interfaces  # first among equals, and known even if no interface can be listed
        candidates = [
            host
            for host, interface in interfaces.items()
            if interface.is_connected and (self._interface.is_virtual or not interface.is_virtual)
            if self._allows_fallback or host not in self._other_hosts
        ]

        def drawbacks(host: str) -> tuple[bool, ...]:
            is_other_network = host in self._other_hosts
            return (
                not self._is_new_lease(host, interfaces),
                reach.is_self_assigned(host),
                is_other_network,
                host != self._current_host,
            )

        return min(candidates, key=drawbacks, default="")

    def _is_new_lease(self, host: str, interfaces: dict[str, Interface]) -> bool:
        is_new = (
            host in interfaces
            and host != self._chosen_host
            and host not in self._other_hosts
            and not reach.is_self_assigned(host)
        )
        return is_new and not self._is_provisional and self._interface.name in ("", interfaces[host].name)

    @staticmethod
    def _is_real(host: str, interfaces: dict[str, Interface]) -> bool:
        return host in interfaces and reach.is_real_network(host, interfaces[host])
