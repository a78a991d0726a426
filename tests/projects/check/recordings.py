"""Stored records of good programs, and ways to change them into those of broken ones."""

import time
from functools import cache

import msgpack
import msgspec

from coreto.projects.check.editions import read_edition
from coreto.projects.check.program_record import CheckerAction, ProgramMessage, ProgramRecord, body_of
from coreto.projects.check.programs.report import RULES
from coreto.projects.check.rules.judging import judge
from tests.projects.check.specimens import RECORDED


@cache
def good(kind):
    """The record of a program that keeps every rule."""
    return msgspec.json.decode((RECORDED / f"{kind}.json").read_bytes(), type=ProgramRecord)


def judged(kind, exchange, edition="2025", part=None):
    return judge(RULES[kind], exchange, read_edition(edition, part))


def failures(kind, exchange):
    """The rules that are broken, without those that only depend on another rule."""
    verdicts = judged(kind, exchange)
    return {verdict.rule: verdict.result for verdict in verdicts if verdict.result not in ("ok", "not reached")}


def mapped(exchange, change):
    """The record with another happening, several or none for each one."""
    found, changed = [], {}
    for happening in exchange.entries:
        new = change(happening)
        if isinstance(happening, ProgramMessage) and isinstance(new, ProgramMessage):
            changed[happening.frames] = new.frames
        if isinstance(new, CheckerAction) and new.evidence:  # an act has its own copy of the messages
            copies = (msgspec.structs.replace(one, frames=changed.get(one.frames, one.frames)) for one in new.evidence)
            new = msgspec.structs.replace(new, evidence=tuple(copies))
        found += new if isinstance(new, list) else [] if new is None else [new]
    return ProgramRecord(tuple(found))


def edited(message, change):
    """A message whose map was changed in place."""
    fields = msgpack.unpackb(message.frames[-1])
    change(fields)
    return msgspec.structs.replace(message, frames=(*message.frames[:-1], msgpack.packb(fields)))


def each(exchange, change, *, hop="broker", sent=True, service="", since=0.0, until=float("inf")):
    """The record with a change in the map of every message of this kind."""

    def look(happening):
        if not isinstance(happening, ProgramMessage) or (happening.hop, happening.sent) != (hop, sent):
            return happening
        content = body_of(happening)
        is_meant = content.fields and service in ("", content.service) and since <= happening.time <= until
        return edited(happening, change) if is_meant else happening

    return mapped(exchange, look)


def act(exchange, name):
    """The first act of this name."""
    return exchange.actions(name)[0]


def with_act(exchange, name, /, **words):
    """The record with other words in the acts of this name."""

    def change(happening):
        if isinstance(happening, CheckerAction) and happening.name == name:
            return msgspec.structs.replace(happening, details={**happening.details, **words})
        return happening

    return mapped(exchange, change)


def asked(moment, service, **data):
    """A request of a client."""
    stamps = {"timestamp": time.time(), "clock": int(moment * 100) + 1}
    raw = msgpack.packb({"service": service, "data": {**data, **stamps}})
    return ProgramMessage(time=moment, hop="broker", sent=True, frames=(raw,), connection="01")


def without_acts(record, *names):
    return mapped(record, lambda one: None if isinstance(one, CheckerAction) and one.name in names else one)
