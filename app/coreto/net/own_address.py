"""Classifies addresses, and finds the address at which other computers reach this one."""

from __future__ import annotations

import errno
import ipaddress
import socket
import struct
import sys
from contextlib import suppress

EVERY_INTERFACE = ("*", "0.0.0.0")
"""Hosts that stand for all interfaces in a bind address."""
LOOPBACK = "127.0.0.1"
COURSE_NAMES = ("broker", "proxy", "proxy_pubsub", "server", "reference")
"""Host names from the compose files of course projects."""
INTERNET = "192.0.2.1"
"""An address beyond the local network, used to find the route there. It is reserved for documentation."""
_SIOCGIFADDR, _IFREQ, _ADDRESS_AT = 0x8915, "40s", 20
"""The request for the address of an interface (netdevice(7)), its format, and the offset of the address in it."""
_VIRTUAL = ("tun", "tap", "wg", "ppp", "tailscale", "zt", "docker", "br-", "podman", "virbr", "vboxnet", "vmnet")
"""How Linux's interfaces for VPNs, containers and virtual machines usually begin."""
_DISCARD_PORT = 9
"""Port for connecting a UDP socket, which sends nothing."""


def host_of(address: str) -> str:
    """Return the host in `tcp://HOST:PORT`. Return any other string unchanged."""
    return address.partition("://")[2].rpartition(":")[0] or address


def with_host(address: str, host: str) -> str:
    """Return `tcp://HOST:PORT` with its host replaced by `host`."""
    return f"tcp://{host}:{address.rpartition(':')[2]}"


def is_address(host: str) -> bool:
    """Whether a host is an IPv4 address."""
    try:
        ipaddress.IPv4Address(host)
    except ValueError:
        return False
    return True


def has_address(host: str) -> bool:
    """Whether this computer has this address. True for any host name."""
    if not is_address(host):
        return True
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:  # Wine lets a UDP socket bind any address
        try:
            probe.bind((host, 0))
        except OSError as error:
            return error.errno != errno.EADDRNOTAVAIL
    return True


def is_here(host: str) -> bool:
    """Whether a host is surely this computer. Names are not looked up, because that can take seconds."""
    return is_loopback(host) or (has_address(host) if is_address(host) else host == socket.gethostname())


def is_loopback(host: str) -> bool:
    """Whether a host is `localhost` or a loopback address."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def is_known(host: str) -> bool:
    """Whether a host is an address, or a name that this computer can resolve."""
    try:
        return bool(socket.getaddrinfo(host, None))
    except (OSError, UnicodeError):
        return False


def own_host(towards: str) -> str:
    """Return the address that this computer uses to reach `towards`.

    If there is no route, return another address of this computer, or the computer's name.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((towards, _DISCARD_PORT))
        except OSError:  # no route to the internet
            return next(iter(own_addresses()), socket.gethostname())
        return str(probe.getsockname()[0])


def room_host(preferred: str = "") -> str:
    """Return the address to show to a room: `preferred` while this computer has it, or else the one that leads to the
    internet, unless that belongs to a VPN."""
    if is_address(preferred) and has_address(preferred):
        return preferred
    host = own_host(INTERNET)
    return own_addresses()[0] if is_virtual(host) else host


def is_virtual(host: str) -> bool:
    """Whether an address of this computer belongs to a VPN, a container or a virtual machine. Only Linux tells."""
    return _interfaces().get(host, "").startswith(_VIRTUAL)


def own_addresses() -> list[str]:
    """Return this computer's addresses without loopback. Those of real networks come first."""
    found = _interfaces()
    if not found:
        with suppress(OSError):
            found = dict.fromkeys(filter(has_address, socket.gethostbyname_ex(socket.gethostname())[2]), "")
    return sorted((host for host in found if not is_loopback(host)), key=lambda host: found[host].startswith(_VIRTUAL))


def _interfaces() -> dict[str, str]:
    """Return the name of the interface of each address; nothing on other systems than Linux."""
    found: dict[str, str] = {}
    if sys.platform == "linux":
        import fcntl

        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            for _number, name in socket.if_nameindex():
                with suppress(OSError):  # the interface has no address
                    reply = fcntl.ioctl(probe, _SIOCGIFADDR, struct.pack(_IFREQ, name.encode()))
                    found[socket.inet_ntoa(reply[_ADDRESS_AT : _ADDRESS_AT + 4])] = name
    return found
