"""The rows that the reference's replies fill: each server's `rank`, and whether it is `listed`."""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import combinations
from typing import NamedTuple

from coreto.journal.table_events import Cell
from coreto.projects.tap.findings.listing import Case, Key
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.meaning.content import Leaf, content_of
from coreto.projects.tap.meaning.message_kinds import Shape
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.meaning.words import says
from coreto.projects.tap.message import Host, WireMessage
from coreto.projects.tap.table.row import (
    SETTLE_ROUNDS,
    SETTLE_SECONDS,
    Comparison,
    Pace,
    TableRow,
    move_entry,
)

RANK_SECONDS = 5.0
"""The least time that two servers may share a rank. A reference that has restarted gives the ranks out again."""
EXPIRY_SECONDS = 65.0
"""How long a reference may list a dead server, until it has shown its own timeout. Some wait for a minute."""


class RankRow(TableRow):
    """Looks for servers that share a rank."""

    name = "rank"
    code = "same_rank"

    def __init__(self, meaning: Meaning) -> None:
        super().__init__(meaning)
        self._pace = Pace()
        self.first_ranks: dict[Host, int] = {}
        self._is_named = False
        """Whether a key calls the number a rank. Otherwise it may be a count of the servers."""

    def on_reply(self, reply: WireMessage) -> None:
        rank = self._meaning.rank(reply)
        if rank is None or self._meaning.is_refusal(reply):
            return
        self.cells[reply.receiver] = Cell(rank, reply.time, reply.id)
        self.first_ranks.setdefault(reply.receiver, rank)
        self._pace.note(reply.receiver, reply.time)
        self._is_named = any(says("rank", leaf.key) for leaf in content_of(reply).counters)

    def compare(self, servers: Sequence[Host], now: float) -> Comparison:
        cells = self._current(servers)
        pairs = [(one, other) for one, other in combinations(cells, 2) if cells[one].value == cells[other].value]
        comparison = Comparison(differing={host for pair in pairs for host in pair})
        for pair, onset in self._onsets.update(pairs, servers, now).items():
            if self._is_named and now - onset.time >= self._pace.settle_seconds(RANK_SECONDS):
                cell = max((cells[host] for host in pair), key=lambda cell: cell.time)
                comparison.cases.append(Case(Key(self.code, pair), onset.time, cell.message, {"rank": str(cell.value)}))
        return comparison


class ServerList(NamedTuple):
    """What a reply of the reference says about the servers."""

    names: set[str]
    has_marks: bool
    """Whether it marks an entry as unavailable. Some references keep a dead server on the list that way."""


class ServerListReader:
    """Recognises the list of servers in the reference's replies, for the row `listed` and for `check system`."""

    def __init__(self, meaning: Meaning) -> None:
        self._meaning = meaning
        self._listing_shapes: set[Shape] = set()
        """The kinds of requests that have got a list. In their replies, even one name or none can be a list."""

    def read(self, reply: WireMessage, act: str) -> ServerList | None:
        """Take the replies in their order. Return None for one without a list."""
        leaves = content_of(reply).leaves
        entries = [leaf for leaf in leaves if leaf.is_listed]
        names = self._meaning.servers_in(reply)
        if not names and not any(map(_may_be_empty_list, leaves)):
            return None
        # In a map of servers, a status such as "failed" is about one of them.
        if len(names) <= 1 and self._meaning.is_refusal(reply):
            return None
        shape = self._meaning.shape(reply)
        if act == "servers" or len(names) > 1 or (names and entries):
            self._listing_shapes.add(shape)
        if shape not in self._listing_shapes:
            return None
        return ServerList(names, any(leaf.value is False or says("down", str(leaf.value)) for leaf in entries))


def _may_be_empty_list(leaf: Leaf) -> bool:
    if leaf.value is None:  # Go writes an empty slice that way
        return not says("error", leaf.key)
    return leaf.value in ([], {})


class ListedRow(TableRow):
    """Compares the reference's list with the servers that are running."""

    name = "listed"
    code = "wrongly_listed"

    def __init__(self, meaning: Meaning, hosts: Hosts) -> None:
        super().__init__(meaning)
        self._hosts = hosts
        self._lists = ServerListReader(meaning)
        self._pace = Pace()
        self._unheeded_beats: dict[Host, int] = {}
        """How many heartbeats each server has sent since a list last had it."""
        self._unlisted_at: dict[Host, float] = {}
        """When a list last lacked each server."""
        self._expiry_seconds = 0.0
        """The longest that the reference has taken to remove a dead server."""

    def on_heartbeat(self, request: WireMessage) -> None:
        self._pace.note(request.sender, request.time)
        self._unheeded_beats[request.sender] = self._unheeded_beats.get(request.sender, 0) + 1

    def on_reply(self, reply: WireMessage, act: str) -> None:
        server_list = self._lists.read(reply, act)
        if server_list is None:
            return
        servers = [host for host in self._hosts.all if host.role == "server" and host.alias]
        alias_counts = Counter(host.alias for host in servers)
        for host in servers:
            is_listed = host.name in server_list.names
            is_ambiguous = alias_counts[host.alias] > 1  # the list cannot show which of the two it means
            may_be_rightly_dropped = host.life.may_have_ended and not is_listed
            if is_ambiguous or may_be_rightly_dropped or (server_list.has_marks and not host.life.is_running):
                self.cells.pop(host, None)
            elif is_listed or host is not reply.receiver:  # some lists leave out the server that asked
                self._note(host, Cell(is_listed, reply.time, reply.id))

    def _note(self, host: Host, cell: Cell) -> None:
        earlier = self.cells.get(host)
        if cell.value:
            self._unheeded_beats[host] = 0
        elif earlier and earlier.value and not host.life.is_running:
            self._expiry_seconds = max(self._expiry_seconds, cell.time - host.life.ended)
        if not cell.value:
            self._unlisted_at[host] = cell.time
        self.cells[host] = cell

    def merge_hosts(self, part: Host, host: Host) -> None:
        super().merge_hosts(part, host)
        move_entry(self._unheeded_beats, part, host)
        move_entry(self._unlisted_at, part, host)

    def was_outlasted(self, servers: Iterable[Host], since: float) -> bool:
        """Whether the list is right again only because these servers returned, without ever having left it."""
        return all(host.life.started > since > self._unlisted_at.get(host, 0.0) for host in servers)

    def compare(self, servers: Sequence[Host], now: float) -> Comparison:
        cells = self._current(servers)
        absent = [host for host, cell in cells.items() if not cell.value]
        comparison = Comparison()
        for host, onset in self._onsets.update(absent, servers, now).items():
            if not host.life.is_running and onset.time >= host.life.ended:  # it was dropped only after its end
                continue
            comparison.differing.add(host)
            # An idle server sends no heartbeats, so it rightly drops off the list.
            was_due = onset.has_worked(host) or self._unheeded_beats.get(host, 0) > SETTLE_ROUNDS
            if was_due and cells[host].time - onset.time >= self._pace.settle_seconds():
                comparison.cases.append(Case(Key(self.code, (host,)), onset.time, cells[host].message))
        expiry = self._pace.settle_seconds(max(2 * self._expiry_seconds, SETTLE_SECONDS))
        expiry = expiry if self._expiry_seconds else max(expiry, EXPIRY_SECONDS)
        for host, cell in self.cells.items():
            is_dead = host not in servers and not host.life.may_have_ended
            if cell.value and is_dead and cell.time > host.life.ended:
                comparison.differing.add(host)
                if cell.time - host.life.ended >= expiry:
                    fields = {"cause": "down", "seconds": f"{expiry:.0f}"}
                    comparison.cases.append(
                        Case(Key(self.code, (host,), "down"), host.life.ended, cell.message, fields)
                    )
        return comparison
