"""Asks the operating system for its network interfaces: their addresses, their state and their kind.

`ifaddr` lists the addresses. It knows neither whether a cable is plugged in nor whether an interface is a tunnel, so
each system is asked for that in its own way. An interface about which the system says nothing counts as connected.
"""

from __future__ import annotations

import os
import socket
import struct
import sys
from array import array
from typing import NamedTuple

_VIRTUAL_PREFIXES = (
    *("tun", "tap", "utun", "ipsec", "wg", "ppp", "tailscale", "zt", "feth"),
    *("docker", "br-", "podman", "virbr", "vboxnet", "vmnet"),
)
"""Names decide where the kind cannot: a bridge for containers is of the same kind as a bridge to the room."""
_VIRTUAL_WORDS = ("vpn", "tunnel", "wintun", "anyconnect", "zerotier", "hamachi", "virtualbox", "virtual ethernet")
"""The same for the descriptions of Windows, where a driver may claim to be hardware. "Virtual" alone would also match
the adapter of a hotspot, which is a room's network."""

# From <net/if.h>, <linux/sockios.h> and <linux/ethtool.h>, and from <sys/sockio.h> and <net/if_media.h> of macOS.
_IFF_UP = 0x1
_IFF_POINTOPOINT = 0x10
_IFF_RUNNING = 0x40
_LINUX_SIOCGIFFLAGS = 0x8913
_SIOCETHTOOL = 0x8946
_ETHTOOL_GDRVINFO = 3
_MAC_SIOCGIFFLAGS = 0xC0206911
_SIOCGIFMEDIA = 0xC02C6938
_IFM_AVALID = 0x1
_IFM_ACTIVE = 0x2
_REQUEST_BYTES = 64
_DRVINFO_BYTES = 196

# From <netioapi.h> of Windows.
_IF_ROW2_BYTES = 1352
_IF_ROW2_INDEX = struct.Struct("<8xI")
_IF_ROW2_STATE = struct.Struct("<1128xI20xB3xI")
"""The fields `Type`, `InterfaceAndOperStatusFlags` and `OperStatus` of `MIB_IF_ROW2`."""
_IF_TYPE_IEEE80211 = 71
_HARDWARE_INTERFACE = 0x1
_OPER_STATUS_UP = 1
_OPER_STATUS_UNKNOWN = 4


class Interface(NamedTuple):
    """A network card, or something that acts as one."""

    name: str
    """On Windows, the description of the adapter."""
    is_connected: bool = True
    """False if it is switched off, or has no cable or access point."""
    is_software: bool = False
    """Whether the system says that a program is at its other end, as with a tunnel."""

    @property
    def is_virtual(self) -> bool:
        """Whether it leads to a VPN, to containers or to virtual machines."""
        name = self.name.casefold()
        return self.is_software or name.startswith(_VIRTUAL_PREFIXES) or any(word in name for word in _VIRTUAL_WORDS)


def list_interfaces() -> dict[str, Interface]:
    """Return the interface of each IPv4 address."""
    import ifaddr  # it searches for the C library, and a cluster that stays on one computer should not wait for that

    try:
        adapters = ifaddr.get_adapters()
    except OSError:  # a sandbox may forbid the question
        return {}
    interfaces: dict[str, Interface] = {}
    for adapter in adapters:
        ipv4_hosts = [address.ip for address in adapter.ips if isinstance(address.ip, str)]  # IPv6 ones are tuples
        for host in ipv4_hosts:
            # Cable and Wi-Fi may have the same fixed address. Then the connected one counts.
            if host not in interfaces or not interfaces[host].is_connected:
                interfaces[host] = _describe(adapter.nice_name, adapter.index or 0)
    return interfaces


def _describe(name: str, index: int) -> Interface:
    describers = {"linux": _describe_on_linux, "darwin": _describe_on_macos, "win32": _describe_on_windows}
    describe_on_system = describers.get(sys.platform)
    try:
        return describe_on_system(name, index) if describe_on_system else Interface(name)
    except OSError:  # the interface has just vanished, or a sandbox forbids the question
        return Interface(name)


def _describe_on_linux(name: str, _index: int) -> Interface:
    (flags,) = struct.unpack_from("H", _ioctl(_LINUX_SIOCGIFFLAGS, name))
    # A TAP device has the flags of an Ethernet card, and the driver of a tunnel.
    is_tunnel = bool(flags & _IFF_POINTOPOINT) or _driver_of(name) == b"tun"
    return Interface(name, is_connected=bool(flags & _IFF_RUNNING), is_software=is_tunnel)


def _driver_of(name: str) -> bytes:
    info = array("B", struct.pack("I", _ETHTOOL_GDRVINFO).ljust(_DRVINFO_BYTES, b"\0"))
    try:
        _ioctl(_SIOCETHTOOL, name, struct.pack("P", info.buffer_info()[0]))
    except OSError:  # not every interface has a driver
        return b""
    return info.tobytes()[4:].partition(b"\0")[0]


def _describe_on_macos(name: str, _index: int) -> Interface:
    (flags,) = struct.unpack_from("H", _ioctl(_MAC_SIOCGIFFLAGS, name))
    try:  # here IFF_RUNNING says nothing about the cable
        (status,) = struct.unpack_from("8xi", _ioctl(_SIOCGIFMEDIA, name))
    except OSError:  # a tunnel has no medium
        status = 0
    is_unplugged = status & (_IFM_AVALID | _IFM_ACTIVE) == _IFM_AVALID
    is_connected = bool(flags & _IFF_UP) and not is_unplugged
    return Interface(name, is_connected, is_software=bool(flags & _IFF_POINTOPOINT))


def _describe_on_windows(name: str, index: int) -> Interface:
    kind, flags, status = _IF_ROW2_STATE.unpack_from(_get_if_entry(index))
    is_card = flags & _HARDWARE_INTERFACE or kind == _IF_TYPE_IEEE80211  # a hotspot is Wi-Fi, but not hardware
    return Interface(name, is_connected=status in (_OPER_STATUS_UP, _OPER_STATUS_UNKNOWN), is_software=not is_card)


def _ioctl(request: int, name: str, argument: bytes = b"") -> bytes:
    """Ask about an interface; return the bytes of the answer that follow its name."""
    if sys.platform == "win32":
        raise OSError
    import fcntl  # Windows has no such module

    head = struct.pack("16s", os.fsencode(name))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return fcntl.ioctl(probe, request, (head + argument).ljust(_REQUEST_BYTES, b"\0"))[len(head) :]


def _get_if_entry(index: int) -> bytes:
    if sys.platform != "win32":
        raise OSError
    import ctypes  # slow to load

    row = ctypes.create_string_buffer(_IF_ROW2_INDEX.pack(index), _IF_ROW2_BYTES)
    if error := ctypes.windll.iphlpapi.GetIfEntry2(row):
        raise ctypes.WinError(error)
    return row.raw
