"""The state and kind of an interface: from a real Linux, and from imitated answers of macOS and Windows."""

import ctypes
import json
import os
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.net import interfaces
from coreto.net.interfaces import Interface

pytestmark = pytest.mark.processes

LINKS = """
ip link add plugged type veth peer name wall; ip link set wall up
ip link add pulled type veth peer name loose
ip tuntap add cscotun0 mode tun; ip tuntap add campus mode tap
n=0; for name in pulled cscotun0 campus plugged; do
    n=$((n + 1)); ip addr add 10.0.$n.2/24 dev $name; ip link set $name up
done
ip route add default dev cscotun0
until ip link show plugged | grep -q "state UP"; do sleep 0.05; done
exec "$0" -c "
import json
from coreto.net.own_address import own_interfaces, room_host
print(json.dumps([list(own_interfaces().values()), room_host(), room_host('10.0.1.2')]))"
"""


@pytest.mark.skipif(
    os.name != "posix" or not Path("/dev/net/tun").exists() or os.geteuid() != 0,
    reason="only root on Linux can make interfaces",
)
def test_unplugged_adapters_and_tunnels_are_detected_on_linux_regardless_of_name():
    said = subprocess.check_output(["unshare", "-n", "sh", "-ec", LINKS, sys.executable], timeout=60)
    found, *shown = json.loads(said)
    found = {one[0]: Interface(*one) for one in found}
    assert (found["plugged"].is_connected, found["pulled"].is_connected) == (True, False)
    assert {name for name, one in found.items() if one.is_virtual} == {"cscotun0", "campus"}
    assert shown == ["10.0.4.2"] * 2


def test_loopback_is_reported_as_connected():
    assert interfaces.list_interfaces()["127.0.0.1"].is_connected


@pytest.mark.parametrize(
    ("flags", "media", "expected"),
    [
        (0x8863, 3, (True, False)),
        (0x8863, 1, (False, False)),
        (0x8822, 3, (False, False)),
        (0x8051, None, (True, True)),
    ],
    ids=["active", "unplugged", "switched off", "tunnel"],
)
def test_macos_interface_data_is_parsed(monkeypatch, flags, media, expected):
    def ioctl(request, _name):
        if request & 0xFF == 17:
            return struct.pack("H14x", flags)
        if media is None:
            raise OSError
        return struct.pack("5i", 0x20, 0, media, 0x20, 0)

    monkeypatch.setattr(interfaces, "_ioctl", ioctl)
    assert interfaces._describe_on_macos("x", 1)[1:] == expected


class IfRow(ctypes.Structure):
    """`MIB_IF_ROW2`, with neighbouring fields of one type joined."""

    _fields_ = (
        ("luid", ctypes.c_uint64),
        ("index_and_guid", ctypes.c_uint32 * 5),
        ("alias_and_description", ctypes.c_uint16 * 257 * 2),
        ("address_length", ctypes.c_uint32),
        ("addresses", ctypes.c_uint8 * 32 * 2),
        ("mtu", ctypes.c_uint32),
        ("type", ctypes.c_uint32),
        ("further_types", ctypes.c_uint32 * 5),
        ("flags", ctypes.c_uint8),
        ("oper_status", ctypes.c_uint32),
        ("states_and_network", ctypes.c_uint32 * 7),
        ("speeds_and_counters", ctypes.c_uint64 * 20),
    )


@pytest.mark.parametrize(
    ("kind", "flags", "status", "expected"),
    [(6, 5, 1, (True, False)), (6, 21, 2, (False, False)), (6, 0, 1, (True, True)), (71, 0, 1, (True, False))],
    ids=["card", "unplugged", "VPN that acts as Ethernet", "hotspot"],
)
def test_windows_interface_data_is_parsed(monkeypatch, kind, flags, status, expected):
    row = bytes(IfRow(type=kind, flags=flags, oper_status=status))
    monkeypatch.setattr(interfaces, "_get_if_entry", lambda _index: row)
    assert (len(row), interfaces._describe_on_windows("x", 1)[1:]) == (interfaces._IF_ROW2_BYTES, expected)


def forbidden(*_arguments):
    raise PermissionError


def test_sandbox_that_hides_interfaces_gives_an_empty_list(monkeypatch):
    monkeypatch.setattr("ifaddr.get_adapters", forbidden)
    assert interfaces.list_interfaces() == {}


def test_interface_that_cannot_be_described_is_still_listed(monkeypatch):
    for system in ("linux", "macos", "windows"):
        monkeypatch.setattr(interfaces, f"_describe_on_{system}", forbidden)
    loopback = interfaces.list_interfaces()["127.0.0.1"]
    assert loopback == Interface(loopback.name)
