"""Follows the address at which a room reaches this computer.

Between two leases, or after a sleep, a laptop is without the room's network for some seconds. Its other addresses stay:
a VPN, a container bridge, a second card. Such an address only stands in, until the room's network is back.
"""

from __future__ import annotations

from coreto.net import own_address as reach


class RoomAddress:
    """The address that other computers of a room should use."""

    def __init__(self, host: str = "", *, has_stand_ins: bool = True) -> None:
        """`host`: the address to begin with, if somebody has chosen one. `has_stand_ins`: False if the user has left
        out the other networks of this computer on purpose."""
        self._has_stand_ins = has_stand_ins
        self.choose(host or reach.room_host())
        if not host and self._is_virtual:  # for lack of a real network
            self._others.add(self._host)

    def choose(self, host: str) -> None:
        """Keep this address for as long as the computer has it."""
        self._host = host
        self._is_virtual = reach.is_virtual(host)
        self._others = set(reach.own_addresses()) - {host}
        """The addresses that this computer had besides the room's."""

    def current(self) -> str:
        """Return the address now, or an empty string if the room cannot reach this computer."""
        is_present = reach.is_address(self._host) and reach.has_address(self._host)
        if is_present and self._host not in self._others:
            # A VPN may have started, and then it has the route to the internet.
            self._others |= {reach.own_host(reach.INTERNET)} - {self._host}
            return self._host
        candidates = self._candidates()
        if new := [host for host in candidates if host not in self._others]:
            self.choose(new[0])
        elif not is_present:
            if not (candidates and self._has_stand_ins):
                return ""
            self._host = candidates[0]
        return self._host

    def _candidates(self) -> list[str]:
        """Return the addresses that may follow ours, the likeliest first."""
        routed = reach.own_host(self._host if reach.is_address(self._host) else reach.INTERNET)
        hosts = [host for host in (routed, *reach.own_addresses()) if reach.is_address(host)]
        return [
            host for host in hosts if not reach.is_loopback(host) and (self._is_virtual or not reach.is_virtual(host))
        ]
