"""Finds the TCP segment or the DNS message in a packet: link headers, IPv4 (RFC 791) and IPv6 (RFC 8200)."""

from __future__ import annotations

import ipaddress
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from functools import lru_cache
from struct import Struct

from coreto.tools.capture.wire.packets import Packets

Way = tuple[bytes, int, bytes, int]
"""The address and port of the sender, and those of the receiver."""
OnSegment = Callable[[float, Way, int, int, int, bytes], None]
"""Gets the time, the way, the sequence number, the acknowledgment number, the flags and the data."""
OnLookup = Callable[[float, bytes, bytes], None]
"""Gets the time, the address of the host that asked, and the DNS message."""

FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
STALLED = 0x100
"""Added to the flags of an acknowledgment whose window is zero: its sender can take no more bytes."""

RAW_IP = 101
_WITH_TYPE = {1: (12, 14), 113: (14, 16), 276: (0, 20)}
"""Ethernet, and Linux cooked headers 1 and 2: where the EtherType is, and where the header ends."""
_WITHOUT_TYPE = {0: 4, 108: 4, 12: 0, 14: 0, RAW_IP: 0, 228: 0, 229: 0}
"""The loopback of BSD, macOS and Windows, and raw IP: the length of the header."""
_IP = (b"\x08\x00", b"\x86\xdd")
_VLAN = (b"\x81\x00", b"\x88\xa8")
_TCP, _UDP, _FRAGMENT = 6, 17, 44
_EXTENSIONS = (0, 43, 60)
_DNS_PORT = b"\x00\x35"
_ipv4 = Struct("!BxHxxHxBxx4s4s").unpack_from
_ipv6 = Struct("!4xHBx16s16s").unpack_from
_tcp = Struct("!HHIIBBH").unpack_from
_NEWS = FIN | SYN | RST | STALLED
_USUAL_HEADERS = {link: end for link, (_where, end) in _WITH_TYPE.items()}
_USUAL = {
    link: Struct(f"!{where}xH{end - where - 2}xBxHxxHxBxx4s4sHHIIBBH").unpack_from
    for link, (where, end) in _WITH_TYPE.items()
}


@lru_cache(maxsize=1024)
def write_address(address: bytes) -> str:
    return str(ipaddress.ip_address(address))


def read_segments(pieces: Iterable[tuple[bytes, int]], on_segment: OnSegment) -> None:
    """Pass on only the TCP segments of a capture. Each piece has the number of its file."""
    network = Network(on_segment, lambda *_lookup: None, Counter())
    files: dict[int, Packets] = defaultdict(lambda: Packets(network.take, lambda *_name: None))
    for data, number in pieces:
        files[number].feed(data)


class Network:
    """Passes on what packets carry, and counts in `unread` those that it cannot read."""

    def __init__(self, on_segment: OnSegment, on_lookup: OnLookup, unread: Counter[str]) -> None:
        self.now = 0.0
        """The time of the latest packet."""
        self.began = 0.0
        self._on_segment = on_segment
        self._on_lookup = on_lookup
        self._unread = unread

    def take(self, time: float, link: int, packet: bytes) -> None:
        self.now, self.began = time, self.began or time
        at = _USUAL_HEADERS.get(link, 0)
        if at and len(packet) >= at + 40:
            # Nearly all packets are whole TCP segments in IPv4 without options, and half of them have no data.
            (kind, first, length, fragment, protocol, source, target,
             out, into, sequence, acknowledged, words, flags, window) = _USUAL[link](packet)  # fmt: skip
            if kind == 0x0800 and first == 0x45 and protocol == _TCP and not fragment & 0x3FFF and window and (
                40 <= length <= len(packet) - at
            ):  # fmt: skip
                data = packet[at + 20 + (words >> 4) * 4 : at + length]
                if data or flags & _NEWS:
                    self._on_segment(time, (source, out, target, into), sequence, acknowledged, flags, data)
                return
        self._take_any(time, link, packet)

    def _take_any(self, time: float, link: int, packet: bytes) -> None:
        if link in _WITH_TYPE:
            where, at = _WITH_TYPE[link]
            kind = packet[where : where + 2]
            while kind in _VLAN:
                kind, at = packet[at + 2 : at + 4], at + 4
            if kind not in _IP:
                return
        elif link in _WITHOUT_TYPE:
            at = _WITHOUT_TYPE[link]
        else:
            self._unread["link"] += 1
            return
        size = len(packet)
        if size >= at + 20 and packet[at] >> 4 == 4:
            first, length, fragment, protocol, source, target = _ipv4(packet, at)
            # A network card that cuts large segments itself leaves the length at 0.
            end = at + length if length else size
            at += (first & 15) * 4
            protocol = _FRAGMENT if fragment & 0x3FFF and protocol == _TCP else protocol
        elif size >= at + 40 and packet[at] >> 4 == 6:
            length, protocol, source, target = _ipv6(packet, at)
            at += 40
            end = at + length if length else size
            while protocol in _EXTENSIONS and at + 2 <= size:
                protocol, at = packet[at], at + 8 + packet[at + 1] * 8
        else:
            return
        self._carry(time, protocol, source, target, packet[at:end], is_whole=end <= size)

    def _carry(self, time: float, protocol: int, source: bytes, target: bytes, data: bytes, *, is_whole: bool) -> None:
        if protocol == _TCP:
            if not is_whole:
                self._unread["shortened"] += 1
            if len(data) >= 20:
                source_port, target_port, sequence, acknowledged, words, flags, window = _tcp(data)
                flags |= STALLED if flags == ACK and not window else 0
                data = data[(words >> 4) * 4 :]
                if data or flags & _NEWS:
                    self._on_segment(
                        time, (source, source_port, target, target_port), sequence, acknowledged, flags, data
                    )
        elif protocol == _FRAGMENT:
            self._unread["fragment"] += 1
        elif protocol == _UDP and data.startswith(_DNS_PORT):
            self._on_lookup(time, target, data[8:])
        elif protocol == _UDP and data.startswith(_DNS_PORT, 2):
            self._on_lookup(time, source, data[8:])
