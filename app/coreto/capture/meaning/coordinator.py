"""Infers from the publications on the topic `servers` who coordinates."""

from __future__ import annotations

import re
from typing import NamedTuple

from coreto.capture.corrections import Corrections, key_of
from coreto.capture.formats.payloads import WORD_MAX, is_numbered, leaves
from coreto.capture.hosts import Hosts
from coreto.capture.message import Host, WireMessage

_FIELD = re.compile(
    r"(?i)(new|novo|current)?_?(coord(inator|enador)?|leader|l[ií]der|elected|eleito|winner)_?(id|name|nome)?"
)
_ANNOUNCES = re.compile(r"(?i)coord|leader|l[ií]der|announce|an[uú]nci|elected|eleito|victory|winner")
_OTHER_BUSINESS = re.compile(
    r"(?i)sync|clock|rel[oó]gio|berkeley|heart|replic|request|start|(?<![a-z])(ok|ack|answer)\b"
)
_ELECTION = re.compile(r"(?i)elect|elei[cç]")
_CANDIDATE = re.compile(r"(?i)from|to|candidat\w*")
_WORDS = re.compile(r"[\w.-]+")


class Announcement(NamedTuple):
    """A publication that seems to announce a coordinator."""

    time: float
    message: str
    sender: Host
    coordinator: Host | str
    """The text in the message, if no host is known by that name."""
    how: str
    """named or sender."""

    @property
    def name(self) -> str:
        return self.coordinator if isinstance(self.coordinator, str) else self.coordinator.name

    @property
    def is_own(self) -> bool:
        """Whether the sender announces itself. A server whose name is unknown is taken to do so, as the course asks."""
        if isinstance(self.coordinator, str):
            return not self.sender.alias and self.sender.role == "server"
        return self.coordinator is self.sender


class Coordinators:
    """Tells announcements from the other messages that servers publish on the same topic."""

    def __init__(self, hosts: Hosts, corrections: Corrections) -> None:
        self.topic = corrections.election_topic
        self._hosts = hosts
        self._key = key_of(corrections.coordinator_field)
        self._has_field = bool(self._key)
        """Whether announcements have a field for the coordinator; then a message without it is no announcement."""

    def read(self, message: WireMessage) -> Announcement | None:
        """Return what a publication on the topic announces, if anything."""
        fields = [(key, value) for key, value in leaves(message.value) if type(value) in (str, int, type(None))]
        for key, value in fields:
            if key == self._key if self._key else _FIELD.fullmatch(key):
                self._has_field = True
                return None if value in ("", None) else self._named(message, str(value)[:WORD_MAX])
        texts = [value for _key, value in fields if isinstance(value, str)]
        if isinstance(message.value, str):
            texts = _WORDS.findall(message.value[: WORD_MAX * 8])
        if self._has_field or not self._may_announce(message, fields, texts):
            return None
        named = {host for text in texts if (host := self._hosts.find(text, message.sender)) and host.role == "server"}
        others = named - {message.sender}
        if len(others) > 1:
            return None  # a list of servers
        return Announcement(message.time, message.id, message.sender, *_one(others or named, message.sender))

    def _named(self, message: WireMessage, name: str) -> Announcement:
        return Announcement(
            message.time, message.id, message.sender, self._hosts.find(name, message.sender) or name, "named"
        )

    def _may_announce(self, message: WireMessage, fields: list[tuple[str, object]], texts: list[str]) -> bool:
        words = [text for text in texts if len(text) <= WORD_MAX and self._hosts.find(text, message.sender) is None]
        if any(map(_OTHER_BUSINESS.search, words)):
            return False
        if any(map(_ANNOUNCES.search, words)):
            return True
        if message.kind and message.format != "text" and not _ELECTION.search(message.kind):
            return False
        is_call = any(_CANDIDATE.fullmatch(key) for key, _value in fields if not is_numbered(key))
        return not (is_call and message.kind) and message.sender.role not in ("client", "reference")


def _one(named: set[Host], sender: Host) -> tuple[Host, str]:
    return (next(iter(named)), "named") if named else (sender, "sender")
