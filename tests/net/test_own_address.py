"""The addresses of this computer come from its interfaces, on every system."""

import socket

import ifaddr
import pytest

from coreto.net import interfaces, own_address
from coreto.net.own_address import LOOPBACK, is_here, own_addresses, room_host

pytestmark = pytest.mark.processes

ROOM, OTHER = "10.0.0.5", "10.8.0.6"


@pytest.fixture
def adapters(monkeypatch):
    """Set the adapters as pairs of name and address. The first has the route to the internet."""

    def pretend(*pairs, unplugged=()):
        six = ifaddr.IP(("fe80::1", 0, 1), 64, "")
        found = [ifaddr.Adapter("id", name, [six, ifaddr.IP(host, 24, "")]) for name, host in pairs]
        monkeypatch.setattr(ifaddr, "get_adapters", lambda: found)
        monkeypatch.setattr(interfaces, "_describe", lambda name, _index: interfaces.Interface(name))
        monkeypatch.setattr(own_address, "has_address", lambda host: host not in unplugged)
        monkeypatch.setattr(own_address, "own_host", lambda _towards: pairs[0][1])

    return pretend


@pytest.mark.parametrize(
    "name",
    [
        *("tun0", "wg0", "docker0", "utun4", "ipsec0", "TAP-Windows Adapter V9", "WireGuard Tunnel"),
        *("Wintun Userspace Tunnel", "Hyper-V Virtual Ethernet Adapter", "VirtualBox Host-Only Ethernet Adapter"),
        *("Fortinet SSL VPN Virtual Ethernet Adapter", "Cisco AnyConnect Virtual Miniport Adapter for Windows x64"),
    ],
)
def test_virtual_interface_with_the_default_route_is_not_advertised(adapters, name):
    adapters((name, OTHER), ("lo", LOOPBACK), ("Bluetooth Device", "169.254.3.4"), ("en0", ROOM))
    assert room_host() == ROOM
    assert own_addresses() == [ROOM, "169.254.3.4", OTHER]


@pytest.mark.parametrize(
    "name", ["wlp3s0", "en0", "bridge100", "Intel(R) Wi-Fi 6 AX201 160MHz", "Microsoft Wi-Fi Direct Virtual Adapter #2"]
)
def test_physical_adapter_or_hotspot_is_not_classified_as_virtual(adapters, name):
    adapters((name, ROOM))
    assert not own_address.own_interfaces()[ROOM].is_virtual


def test_default_route_picks_the_address_if_no_physical_network_is_connected(adapters):
    adapters(("vEthernet Virtual Ethernet Adapter", ROOM), ("docker0", OTHER), ("en1", "169.254.3.4"))
    assert room_host() == ROOM


def test_address_of_an_unplugged_adapter_is_left_out(adapters):
    adapters(("Wi-Fi", ROOM), ("Ethernet", OTHER), unplugged=[OTHER])
    assert own_addresses() == [ROOM]


def test_real_interfaces_are_listed_without_looking_up_a_name(monkeypatch):
    for lookup in ("gethostbyname_ex", "gethostbyname", "getaddrinfo"):
        monkeypatch.delattr(socket, lookup)
    assert LOOPBACK in interfaces.list_interfaces()
    assert LOOPBACK not in own_addresses()


def test_host_is_local_only_if_it_is_our_address_or_name():
    assert [is_here(host) for host in (socket.gethostname(), "another-computer", "192.0.2.1")] == [True, False, False]
