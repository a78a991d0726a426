"""Which address a room is given while a laptop's networks come and go."""

import random

import pytest

from coreto.net.advertised_address import RoomAddress
from tests.support.addresses import pretend_addresses

WIFI, LEASE, CABLE, VPN, BRIDGE = "10.0.0.5", "10.0.0.99", "192.168.1.4", "10.8.0.6", "172.17.0.1"
INTERFACES = {WIFI: "wlan0", LEASE: "wlan0", CABLE: "eth0", VPN: "tun0", BRIDGE: "docker0"}
PHONE, NO_LEASE = "169.254.3.3", "169.254.9.9"
INTERFACES |= {PHONE: "en7", NO_LEASE: "wlan0"}

STORIES = {
    "new lease beside a VPN": ("", [([VPN, WIFI], WIFI), ([VPN], ""), ([VPN, LEASE], LEASE)]),
    "sleep beside a container bridge": ("", [([WIFI, BRIDGE], WIFI), ([BRIDGE], ""), ([WIFI, BRIDGE], WIFI)]),
    "second card stands in": ("", [([WIFI, CABLE], WIFI), ([CABLE], CABLE), ([CABLE], CABLE), ([CABLE, WIFI], WIFI)]),
    "second card, then a new lease": ("", [([WIFI, CABLE], WIFI), ([CABLE], CABLE), ([CABLE, LEASE], LEASE)]),
    "network that came later": ("", [([WIFI], WIFI), ([CABLE, WIFI], WIFI), ([CABLE], CABLE), ([CABLE, LEASE], LEASE)]),
    "new lease is final": ("", [([WIFI], WIFI), ([LEASE], LEASE), ([CABLE, LEASE], LEASE)]),
    "start before the network": ("", [([BRIDGE], BRIDGE), ([WIFI, BRIDGE], WIFI)]),
    "phone on USB": ("", [([WIFI], WIFI), ([WIFI, PHONE], WIFI), ([PHONE], PHONE), ([PHONE, LEASE], LEASE)]),
    "card plugged in during the gap": ("", [([WIFI], WIFI), ([CABLE], CABLE), ([CABLE, LEASE], LEASE)]),
    "lease that takes long": ("", [([WIFI], WIFI), ([NO_LEASE], NO_LEASE), ([NO_LEASE, LEASE], LEASE)]),
    "start with only a phone": ("", [([PHONE], PHONE), ([PHONE, WIFI], WIFI)]),
    "chosen VPN": (VPN, [([WIFI, VPN], VPN), ([WIFI], WIFI), ([WIFI, VPN], VPN)]),
}
"""The chosen address; then the addresses at each moment, with the one that the room should get."""


@pytest.fixture
def hosts(monkeypatch):
    present = []
    pretend_addresses(monkeypatch, lambda: {host: INTERFACES[host] for host in present})
    return present


@pytest.mark.parametrize(("chosen", "moments"), STORIES.values(), ids=STORIES)
def test_address_switches_back_to_the_classroom_network(hosts, chosen, moments):
    hosts[:] = moments[0][0]
    address = RoomAddress(chosen)
    for hosts[:], expected in moments:
        assert address.current() == expected, hosts


def test_excluded_network_is_never_used_as_a_fallback(hosts):
    hosts[:] = [WIFI, CABLE]
    address = RoomAddress(WIFI, allows_fallback=False)
    hosts[:] = [CABLE]
    assert address.current() == ""
    hosts[:] = [CABLE, LEASE]
    assert address.current() == LEASE


@pytest.mark.parametrize("seed", range(20))
def test_classroom_network_is_preferred_over_other_connected_networks_after_any_changes(monkeypatch, seed):
    chance, present, unplugged = random.Random(seed), [WIFI], []
    pretend_addresses(monkeypatch, lambda: {host: INTERFACES[host] for host in present}, unplugged)
    address = RoomAddress()
    for _ in range(30):
        wifi = chance.choice([WIFI, LEASE, NO_LEASE])
        present[:] = chance.sample([wifi, CABLE, VPN, BRIDGE, PHONE], chance.randrange(6))
        unplugged[:] = [host for host in present if chance.random() < 0.3]
        connected = [host for host in (WIFI, LEASE, CABLE) if host in present and host not in unplugged]
        shown = address.current()
        assert shown == connected[0] if connected else shown not in (VPN, BRIDGE, CABLE), (present, unplugged)
