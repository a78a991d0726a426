"""Classifies addresses, and finds the address at which other computers reach this one."""

from __future__ import annotations

import errno
import ipaddress
import socket

EVERY_INTERFACE = ("*", "0.0.0.0")
"""Hosts that stand for all interfaces in a bind address."""
LOOPBACK = "127.0.0.1"
COURSE_NAMES = ("broker", "proxy", "proxy_pubsub", "server", "reference")
"""Host names from the compose files of course projects."""
INTERNET = "192.0.2.1"
"""An address beyond the local network, used to find the route there. It is reserved for documentation."""
_VIRTUAL_PREFIXES = (
    *("tun", "tap", "utun", "ipsec", "wg", "ppp", "tailscale", "zt", "feth"),
    *("docker", "br-", "podman", "virbr", "vboxnet", "vmnet"),
)
"""How the names of interfaces for VPNs, containers and virtual machines usually begin, on Linux and macOS."""
_VIRTUAL_WORDS = ("vpn", "tunnel", "wintun", "anyconnect", "zerotier", "hamachi", "virtualbox", "virtual ethernet")
"""Words in the descriptions that Windows gives to such adapters. "Virtual" alone would also match the adapter of a
hotspot, which is a room's network."""
_SELF_ASSIGNED = "169.254."
"""How an address begins that an interface gives itself when it gets none from its network (RFC 3927)."""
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
    if not is_virtual(host):
        return host
    return next((other for other in own_addresses() if not is_virtual(other) and not _is_self_assigned(other)), host)


def is_virtual(host: str) -> bool:
    """Whether an address of this computer belongs to a VPN, a container or a virtual machine."""
    return _is_virtual_interface(_interfaces().get(host, ""))


def own_addresses() -> list[str]:
    """Return this computer's addresses without loopback. Those of real networks come first."""
    found = _interfaces()
    # Windows also lists the addresses of adapters that are unplugged, which cannot be bound.
    hosts = [host for host in found if not is_loopback(host) and has_address(host)]
    return sorted(hosts, key=lambda host: (_is_virtual_interface(found[host]), _is_self_assigned(host)))


def _is_self_assigned(host: str) -> bool:
    return host.startswith(_SELF_ASSIGNED)


def _is_virtual_interface(name: str) -> bool:
    name = name.casefold()
    return name.startswith(_VIRTUAL_PREFIXES) or any(word in name for word in _VIRTUAL_WORDS)


def _interfaces() -> dict[str, str]:
    """Return the name of the interface of each IPv4 address; on Windows, the description of its adapter."""
    import ifaddr  # it searches for the C library, and a cluster that stays on one computer should not wait for that

    try:
        adapters = ifaddr.get_adapters()
    except OSError:  # a sandbox may forbid the question
        return {}
    return {one.ip: adapter.nice_name for adapter in adapters for one in adapter.ips if isinstance(one.ip, str)}
