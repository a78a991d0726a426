"""The experiment on physical clocks: the coordinator's replies tell a later time, and the followers should adopt it.

Containers share the machine's clock, so the time is changed in the reply, as it leaves the coordinator. However a time
is written, its leading digits stay the same for minutes. They show where it is, and the other digits are overwritten.
"""

from __future__ import annotations

import math
import re
import struct
from collections.abc import Iterator
from typing import NamedTuple

from coreto.tools.capture.formats.protobuf import write_varint
from coreto.tools.capture.meaning.content import Message, seconds_of
from coreto.tools.check.system.facts import READ_SECONDS, Facts
from coreto.tools.check.system.marked_requests import later_time
from coreto.tools.compose.link_faults import Overwrite

SHIFT_SECONDS = 60.0
"""The changed replies all tell the time that lies this far after the experiment's start."""
SHIFT_SECONDS_MIN, MOVE_SECONDS_MIN = 20.0, 2.0
"""A reply counts while it is ahead by the first. A follower may take an average, so it need only move by the second."""
ZONE_SECONDS = 900
"""Time zones differ by multiples of this."""
CONTEXT_BYTES, ISO_LETTERS = 8, len("2026-01-01T12:00:00")


class Reaction(NamedTuple):
    """A reply with a shifted time, a later message of the follower, and how far the follower's timestamps moved."""

    reply: Message
    later: Message
    seconds: float

    @property
    def has_moved(self) -> bool:
        return self.seconds > MOVE_SECONDS_MIN


def overwrites(reply: Message, now: float) -> list[Overwrite]:
    """Return the changes that shift the times in replies like this one; none if a time has an unknown form."""
    found: set[Overwrite] = set()
    for leaf in reply.content.times:
        present = later_time(leaf.value, reply.time, now - reply.time)
        shifted = later_time(leaf.value, reply.time, now - reply.time + SHIFT_SECONDS)
        if shifted is None:
            return []
        for sent, old, new in zip(_spellings(leaf.value), _spellings(present), _spellings(shifted), strict=False):
            lasting = _common_prefix(old, new)
            if lasting and lasting != new:
                found.update(_at_each_place(reply, sent, lasting, new.removeprefix(lasting)))
    return sorted(found)


def _common_prefix(first: bytes, second: bytes) -> bytes:
    while not second.startswith(first):
        first = first[:-1]
    return first


def _at_each_place(reply: Message, sent: bytes, lasting: bytes, new: bytes) -> Iterator[Overwrite]:
    """Look for a time in both byte orders. The byte before it has its type, length or field number."""
    raw, port = b"".join(reply.wire.frames), reply.wire.port
    for match in re.finditer(b"(?s)(.?)" + re.escape(sent), raw):
        yield Overwrite(port, (match[1] + lasting)[-CONTEXT_BYTES:], new, b"", match.end())
    for match in re.finditer(b"(?s)(.?)" + re.escape(sent[::-1]), raw):
        yield Overwrite(port, match[1], new[::-1], lasting[::-1], match.end())


def _spellings(value: object) -> list[bytes]:
    """Return the bytes that formats write for a time, the most significant first."""
    if isinstance(value, float):
        return [struct.pack(">d", value), b"%d" % value]
    if isinstance(value, int):
        return [value.to_bytes(8).lstrip(b"\0"), write_varint(value)[::-1], b"%d" % value]
    return [value[:ISO_LETTERS].encode()] if isinstance(value, str) else []


def time_replies(facts: Facts) -> list[Message]:
    """Return the coordinator's replies with the time since the last restart of all servers. It may poll the others
    too, so an announcement says which server it is."""
    replies = [one for one in facts.after_rerun if one.pattern == "reply" and facts.purpose(one) == "time"]
    announced = (facts.meaning.announcement(one.wire) for one in facts.after_rerun if one.sender in facts.servers)
    coordinators = [one.name for one in announced if one and one.name in facts.servers][-1:] or facts.servers
    return [one for one in replies if one.sender in coordinators and one.receiver in facts.servers]


def reactions(facts: Facts) -> list[Reaction]:
    """Return one for each follower that got a shifted time, and then answered a client with a readable timestamp."""
    shifts = {act.name: act.time for act in facts.record.acts if act.what == "shift"}
    firsts: dict[str, Message] = {}
    for reply in time_replies(facts):
        if reply.sender in shifts and reply.time > shifts[reply.sender] and _is_shifted(reply):
            firsts.setdefault(reply.receiver, reply)
    return [reaction for reply in firsts.values() if (reaction := _reaction(facts, reply))]


def _is_shifted(reply: Message) -> bool:
    """Every time in it must be, since the follower may read any of them."""
    leads = _leads(reply)
    return len(leads) == len(reply.content.times) and min(leads, default=0.0) > SHIFT_SECONDS_MIN


def _reaction(facts: Facts, reply: Message) -> Reaction | None:
    leads = {one: max(own) for one in facts.after_rerun if one.sender == reply.receiver and (own := _leads(one))}
    before = [lead for message, lead in leads.items() if message.time < reply.time]
    after = [message for message in leads if message.time > reply.time + READ_SECONDS]
    if not before or not any(one.pattern == "reply" or one.receiver in facts.having("broker") for one in after):
        return None
    furthest = max(after, key=leads.__getitem__)
    return Reaction(reply, furthest, leads[furthest] - max(before))


def _leads(message: Message) -> list[float]:
    """Return the seconds by which each time in a message is ahead of the capture's clock, in any time zone."""
    times = (seconds_of(leaf.value, message.time) for leaf in message.content.times if not leaf.is_listed)
    return [math.remainder(time - message.time, ZONE_SECONDS) for time in times if time is not None]
