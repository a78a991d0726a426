"""Passes each message to the rows that it fills, and turns their comparisons into the table and its findings."""

from collections.abc import Callable, Hashable, Sequence

from msgspec.structs import replace

from coreto.journal.table_events import Cell, Row, Table
from coreto.journal.tapped_events import VISITOR
from coreto.projects.tap.chat_message_paths import Posts, Reader
from coreto.projects.tap.coordination import Coordination
from coreto.projects.tap.episodes import Episodes, Kind, Span
from coreto.projects.tap.findings.listing import Findings, Key
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import Host, WireMessage
from coreto.projects.tap.outages import Outages
from coreto.projects.tap.table.clocks import ClockRow
from coreto.projects.tap.table.follows import FollowsRow
from coreto.projects.tap.table.lamport import LamportRow
from coreto.projects.tap.table.reference import ListedRow, RankRow
from coreto.projects.tap.table.replicas import ChannelsRow, LacksRow
from coreto.projects.tap.table.row import GONE_SECONDS, Comparison, TableRow
from coreto.projects.tap.table.traffic import CountingRow, ReceiptsRow, RefusedRow

COLUMN_ROLES = ("server", "reference", "client")
"""The roles that get a column, in order. A broker or a proxy only passes messages on."""
COLUMNS_MAX = 40
EPISODE_SECONDS = 5.0
"""A shorter difference is no episode. Every new channel and every election causes one."""


class ProgramTable:
    """What each program believes. `compare` brings it up to date, and `table` returns it."""

    def __init__(
        self,
        findings: Findings,
        episodes: Episodes,
        outages: Outages,
        hosts: Hosts,
        meaning: Meaning,
        posts: Posts,
        history: Coordination,
        rivals: Callable[[], set[Host]],
        has_unread: Callable[[Host], bool],
    ) -> None:
        self._episodes = episodes
        self._outages = outages
        self._differing_since: dict[TableRow, float] = {}
        self._spans: dict[TableRow, Span] = {}
        self._findings = findings
        self._hosts = hosts
        self._meaning = meaning
        self._posts = posts
        self._follows = FollowsRow(meaning, history, rivals)
        self._clock = ClockRow(meaning)
        self._rank = RankRow(meaning)
        self._listed = ListedRow(meaning, hosts)
        self._channels = ChannelsRow(meaning, posts)
        self._lamport = LamportRow(meaning)
        self._receipts = ReceiptsRow(meaning)
        self._refused = RefusedRow(meaning)
        self._rows: tuple[TableRow, ...] = (
            self._follows,
            self._clock,
            self._rank,
            self._listed,
            LacksRow(meaning, posts, hosts, outages, has_unread),
            self._channels,
            self._lamport,
            self._receipts,
            self._refused,
        )
        self._comparisons: dict[TableRow, Comparison] = {row: Comparison(is_seen=False) for row in self._rows}
        self._last_differing: dict[TableRow, set[Host]] = {row: set() for row in self._rows}
        """The programs that differed when they were last compared."""
        self._compared_at = 0.0

    # Messages.

    def on_message(self, message: WireMessage, act: str, lane: str, lamport_field: str | None) -> None:
        if act == "post" and message.pattern == "publication" and message.receiver.role != "proxy":
            self._count_receipt(message, message.connection)
        if act == "copy" and message.receiver.role == "server" and message.pattern != "reply":
            self._count_receipt(message, message.receiver)
        if message.origin is not None or message.sender.role in ("broker", "proxy"):
            return
        self._lamport.on_message(message, lamport_field)
        if message.pattern == "publication":
            return
        if message.request is not None:
            self._on_reply(message, message.request, act, lane)
        elif lane == "client":
            self._clock.on_message(message)
        elif act == "time":
            self._clock.pace.note(message.sender, message.time)
            if lane == "peer" and message.pattern == "request" and message.receiver.role != "broker":
                self._follows.pace.note(message.sender, message.time)
        elif act == "heartbeat" and lane == "reference":
            self._listed.on_heartbeat(message)

    def _count_receipt(self, hop: WireMessage, reader: Reader) -> None:
        if post := self._posts.count_receipt(hop, reader):
            self._receipts.on_delivery(hop, reader, post)

    def _on_reply(self, reply: WireMessage, request: WireMessage, act: str, lane: str) -> None:
        self._clock.on_message(reply)
        self._refused.on_reply(reply, request, act)
        if lane == "client":
            reply.sender.served += 1
            reply.sender.last_served = reply.time
            if act == "list":
                self._channels.on_reply(reply, request)
        elif lane == "reference":
            self._listed.on_reply(reply, act)
            if act != "servers":
                self._rank.on_reply(reply)

    def merge_hosts(self, part: Host, host: Host) -> None:
        for row in self._rows:
            row.merge_hosts(part, host)

    def start_again(self) -> None:
        for row in self._rows:
            row.start_again()

    # Results.

    def servers(self) -> list[Host]:
        """Return the servers that are compared."""
        running = (host for host in self._columns() if host.role == "server" and self._is_running(host))
        return [host for host in running if not self._is_lost_from_sight(host)]

    def compare(self, now: float) -> None:
        """Compare the cells of each row, and bring the findings up to date."""
        self._compared_at = now
        servers = self.servers()
        for row in self._rows:
            comparison = row.compare(servers, now)
            self._comparisons[row] = comparison
            self._last_differing[row] = self._last_differing[row].difference(servers) | comparison.differing
            self._update_findings(row, comparison, now)
            self._update_episode(row, comparison, now)

    def _update_findings(self, row: TableRow, comparison: Comparison, now: float) -> None:
        keys = {case.key for case in comparison.cases}
        for key in self._findings.lasting_keys(row.code):
            if key in keys or not self._is_settled(key, comparison):
                continue
            if row.is_about_loss:
                self._findings.withdraw(key)
            else:
                self._findings.end(key, now)
        for case in comparison.cases:
            self._findings.put(case)

    def _is_settled(self, key: Key, comparison: Comparison) -> bool:
        """A program that has left, or may have, has not come to agree."""
        if any(host.life.may_have_ended for host in key.hosts):
            return False
        return comparison.differing.isdisjoint(key.hosts) and not any(map(self._has_left, key.hosts))

    def _update_episode(self, row: TableRow, comparison: Comparison, now: float) -> None:
        if row is self._lamport:  # its cells count past messages, so a difference has no end
            return
        differing = {host for host in comparison.differing if not host.is_socket}
        if differing:
            since = self._differing_since.setdefault(row, now)
            if row not in self._spans and now - since >= EPISODE_SECONDS:
                self._spans[row] = self._episodes.begin(Kind.DIFFERED, (), since, row.name)
            if row in self._spans:
                self._episodes.add_hosts(self._spans[row], differing)
            return
        self._differing_since.pop(row, None)
        if span := self._spans.pop(row, None):
            self._episodes.end(span, now, self._end_of_difference(row, span))

    def _end_of_difference(self, row: TableRow, span: Span) -> str:
        if any(host.life.may_have_ended for host in span.hosts):
            return "unknown"
        if row is not self._listed and any(map(self._has_left, span.hosts)):
            return "down"
        if row is self._listed and self._listed.was_outlasted(span.hosts, span.start):
            return "returned"
        return "agreed" if all(host in row.cells for host in span.hosts) else "unknown"

    def table(self) -> Table:
        columns = self._columns()
        down = tuple(host.name for host in columns if host in self._outages.absences)
        return Table(tuple(host.name for host in columns), down, tuple(self._row(row, columns) for row in self._rows))

    def _row(self, row: TableRow, columns: Sequence[Host]) -> Row:
        comparison = self._comparisons[row]
        cells: dict[str, Cell | None] = {}
        for host in columns:
            cell = row.cells.get(host)
            if cell and host in comparison.differing:
                cell = replace(cell, differs=True)
            elif cell and cell.time < host.life.started and not isinstance(row, CountingRow):
                cell = None  # it is from an earlier run
            if host.role in row.required_roles or (cell and host.role in row.roles):
                cells[host.name] = cell
        present = [cells[host.name] for host in columns if host.name in cells and not self._has_left(host)]
        may_still_differ = any(map(self._is_lost_from_sight, self._last_differing[row]))
        if self._findings.lasting_keys(row.code, *row.related_codes):
            verdict = "disagree"
        elif comparison.differing:
            verdict = "differ"
        elif comparison.is_seen and present and all(present) and not may_still_differ:
            verdict = "agree"
        else:
            verdict = "unseen"
        bounds = {host.name: bound for host, bound in comparison.bounds.items()}
        return Row(row.name, verdict, cells, bounds)

    def _columns(self) -> list[Host]:
        programs = [
            host
            for host in self._hosts.all
            if host.role in COLUMN_ROLES and not host.is_socket and host.name != VISITOR
        ]
        return sorted(programs, key=lambda host: (COLUMN_ROLES.index(host.role), host.name))[:COLUMNS_MAX]

    def _is_running(self, host: Host) -> bool:
        """People stop their programs one after the other, so one that has only just ended is still compared."""
        return host.life.is_running or self._compared_at - host.life.ended < GONE_SECONDS

    def _is_lost_from_sight(self, host: Host) -> bool:
        return host.life.may_have_ended and self._compared_at - host.life.doubted_at >= GONE_SECONDS

    def _has_left(self, host: Host) -> bool:
        return not self._is_running(host)


def outline_of(table: Table) -> Hashable:
    """Return what a reader would notice in a table: not the totals and the evidence, which always change."""
    rows = [
        (row.verdict, *((cell.value, cell.differs) if cell else None for cell in row.cells.values()))
        for row in table.rows
    ]
    return table.programs, table.down, *rows
