"""Interprets what servers say to each other and to the reference: names, the coordinator, requests for the time."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from functools import cached_property
from typing import NamedTuple

from coreto.check.system.said import Said
from coreto.check.system.seen import MARK, NEVER, Seen
from coreto.compose.plan import VISITOR

ELECTION_TOPIC = b"servers"
TIME_WORDS = re.compile(r"clock|rel[oó]gio|time|hora|berkeley|tempo", re.IGNORECASE)
ELECTION_WORDS = re.compile(r"ele[ci]|coord|leader|l[ií]der|bully|vot[eo]", re.IGNORECASE)
HEARTBEAT_WORDS = re.compile(r"heart|beat|^hb|ping|alive|batimento", re.IGNORECASE)

_DATA_WORDS = re.compile(r"snap|state|estado|replic|hist|dump", re.IGNORECASE)
_COORDINATOR_KEY = re.compile(r"coord|leader|l[ií]der|eleito|elected|winner|master", re.IGNORECASE)
_FORMER_KEY = re.compile(r"old|prev|known|anterior|antigo|dead|fail", re.IGNORECASE)


class Naming(NamedTuple):
    """A message that says which server coordinates."""

    said: Said
    server: str


class System(Seen):
    """A recording, with the coordination of its servers."""

    # The reference.

    @cached_property
    def reference(self) -> str:
        return next(iter(self.having("reference")), "")

    @cached_property
    def to_reference(self) -> dict[str, list[Said]]:
        """The messages of each server to the reference."""
        found: dict[str, list[Said]] = {server: [] for server in self.servers}
        references = self.having("reference")
        for said in self.messages:
            if said.receiver in references and said.author in found:
                found[said.author].append(said)
        return found

    @cached_property
    def aliases(self) -> dict[str, str]:
        """The server for each name that it has in messages."""
        users: dict[str, set[str]] = defaultdict(set)
        for server, requests in self.to_reference.items():
            for text in (text for said in requests for text in said.texts if text != said.wire.kind):
                users[text].add(server)
        names = {leaf.value for requests in self.to_reference.values() for said in requests for leaf in said.names}
        found = {
            text: next(iter(servers))
            for text, servers in users.items()
            if len(servers) == 1 and len(self.servers) > 1 and (text in names or re.fullmatch("[0-9a-f]{12}", text))
        }
        found |= {self.hosts[server].alias: server for server in self.servers if self.hosts[server].alias}
        return found | {server: server for server in self.servers}

    def servers_in(self, said: Said) -> set[str]:
        """Return the servers that a message names, other than as the coordinator."""
        leaves = [leaf for leaf in said.leaves if not _COORDINATOR_KEY.search(leaf.key)]
        keys = [key for leaf in leaves for key in leaf.path]
        texts = [*keys, *(leaf.value for leaf in leaves if isinstance(leaf.value, str))]
        return {self.aliases[text] for text in texts if text in self.aliases}

    @cached_property
    def listings(self) -> list[tuple[Said, Said]]:
        """The requests for the reference's list, each with its reply."""
        pairs = [
            (said, self.replies[said.number])
            for said in self.messages
            if said.receiver == self.reference and said.number in self.replies
        ]
        least = min(2, len(self.servers))
        shapes = {
            request.shape
            for request, reply in pairs
            if len(self.servers_in(reply)) >= least and (least > 1 or any(leaf.is_listed for leaf in reply.leaves))
        }
        return [(request, reply) for request, reply in pairs if request.shape in shapes]

    @cached_property
    def removal(self) -> Said | None:
        """The first list after the kill that has a survivor, but not the killed server."""
        victim, since, until = self.victim, self.time_of("kill"), self.time_of("restart")
        was_listed = False
        for _request, reply in self.listings:
            listed = self.servers_in(reply)
            was_listed = was_listed or victim in listed
            if was_listed and since < reply.time < until and listed and victim not in listed:
                return reply
        return None

    # The coordinator.

    @cached_property
    def victim(self) -> str:
        act = self.act("kill")
        return act.name if act else ""

    @cached_property
    def survivors(self) -> list[str]:
        gone = {self.victim, *(entry.name for entry in self.exits)}
        return [server for server in self.servers if server not in gone]

    @cached_property
    def on_servers(self) -> list[Said]:
        """The publications on the topic of announcements."""
        return [said for said in self.publications if said.wire.frames[0].startswith(ELECTION_TOPIC)]

    @cached_property
    def announcements(self) -> list[Naming]:
        """If any publication on `servers` has a key for the coordinator, only those with such a key count."""
        keyed = [Naming(said, server) for said in self.on_servers if (server := self._keyed(said))]
        if keyed:
            return keyed
        named = [(said, self.servers_in(said) or self._in_text(said)) for said in self.on_servers]
        return [Naming(said, servers.pop()) for said, servers in named if len(servers) == 1]

    @cached_property
    def namings(self) -> list[Naming]:
        """The announcements, and every other message with a key for the coordinator."""
        authors = {*self.servers, self.reference}
        others = [said for said in self.messages if said.sender in authors and said.sender == said.author]
        keyed = [Naming(said, server) for said in others if (server := self._keyed(said))]
        return sorted({*keyed, *self.announcements}, key=lambda naming: naming.said.number)

    def coordinator(self, at: float = NEVER) -> str:
        """Return the server that coordinates at a time, or an empty string if the messages do not agree on one."""
        announced = [naming for naming in self.announcements if naming.said.time < at][-1:]
        since = announced[0].said.time if announced else 0.0
        asked = {said.receiver for said in [one for one in self.time_requests if since < one.time < at][-4:]}
        askers = {said.author for said in [one for one in self.time_requests if since < one.time < at][-4:]}
        if announced:
            return announced[0].server
        named = {naming.server for naming in [one for one in self.namings if one.said.time < at][-3:]}
        if len(named) == 1:
            return named.pop()
        # With two servers, a follower that asks looks like a coordinator that polls.
        if len(asked) == 1 and len(askers) > 1:
            return asked.pop()
        return askers.pop() if len(askers) == 1 and len(asked) > 1 else ""

    def is_coordinated(self, at: float = NEVER) -> bool:
        """Whether a coordinator was at work. An announcement alone may have reached nobody."""
        return bool(self.coordinator(at)) and any(said.time < at for said in self.time_requests)

    def for_election(self) -> System:
        """Return the recording around the last kill if that hit a coordinator at work, and else around the first."""
        last = self.around_last_kill()
        killed = last.time_of("kill")
        return last if last.is_coordinated(killed) and last.coordinator(killed) == last.victim else self

    def _keyed(self, said: Said) -> str:
        for leaf in said.leaves:
            is_about = _COORDINATOR_KEY.search(leaf.key) and not _FORMER_KEY.search(leaf.key)
            if is_about and not leaf.is_listed and _is_in(leaf.value, self.aliases):
                return self.aliases[str(leaf.value)]
        return ""

    def _in_text(self, said: Said) -> set[str]:
        words = re.findall(r"[\w.-]+", b" ".join(said.wire.frames).decode("utf-8", "replace"))
        return {self.aliases[word] for word in words if word in self.aliases}

    # Between servers.

    @cached_property
    def between(self) -> list[Said]:
        """What servers sent to other servers, except replies and messages with the clients' data."""
        data = {text for call in self.calls for text in (call.channel, call.user) if text}
        data |= {call.text for call in self.calls_for("publish") if call.text}
        servers = set(self.servers)
        direct = [
            said
            for said in self.messages
            if said.author in servers and said.receiver in servers and said.pattern in ("request", "message")
        ]
        published = [said for said in self.publications if said.author in servers]
        return [
            said
            for said in sorted((*direct, *published), key=lambda said: said.number)
            if data.isdisjoint(said.texts) and not MARK.search(said.body.decode("latin-1"))
        ]

    @cached_property
    def sideways(self) -> list[Said]:
        """The requests between servers that the assignment names."""
        requests = [said for said in self.between if said.pattern == "request"]
        return [said for said in requests if said.is_called(TIME_WORDS) or said.is_called(ELECTION_WORDS)]

    @cached_property
    def time_requests(self) -> list[Said]:
        """The requests between servers that ask for the time: by their kind, or because they recur and are answered
        with a time and nothing of the clients."""
        requests = [said for said in self.between if said.pattern != "publication"]
        named = [said for said in requests if said.is_called(TIME_WORDS)]
        if named:
            return named
        others = [
            said
            for said in requests
            if not said.is_called(ELECTION_WORDS)
            and not said.is_called(HEARTBEAT_WORDS)
            and not said.is_called(_DATA_WORDS)
            and (reply := self.replies.get(said.number)) is not None
            and any(reply.is_time(leaf) for leaf in reply.leaves)
            and not any(leaf.is_listed for leaf in reply.leaves)
        ]
        counts = Counter(said.shape for said in others if said.time < self.calm_until)
        return [said for said in others if counts[said.shape] > 1 and counts[said.shape] == max(counts.values())]

    def visits(self, since: float = 0.0, until: float = NEVER) -> list[Said]:
        """Return the check's own requests."""
        return [one.request for one in self.calls if one.request.sender == VISITOR and since <= one.time < until]


def _is_in(value: object, aliases: dict[str, str]) -> bool:
    return isinstance(value, str) and value in aliases
