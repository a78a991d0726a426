"""The tap: turns captured packets of any ZeroMQ system into messages, roles and findings.

This file joins the steps. Each calls the next, and `Conversations` calls back the `on_…` methods of `Tap`:

    bytes → PacketReader → Network → Connections → Conversations → Tap.on_message
            packets        segments  frames        messages

A `Tap` is fed from one thread at a time.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Mapping

from coreto.journal.event import Event
from coreto.journal.events import CoordinatorNamed, Found, Logged, MessageTableChanged, TableChanged
from coreto.journal.finding_sentences import describe_finding, describe_fix
from coreto.journal.sink import Sink
from coreto.projects.tap.chat_message_paths import Posts
from coreto.projects.tap.conversations import Conversations, Direction
from coreto.projects.tap.coordination import Coordination
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.coverage import count_examined, describe_unexamined
from coreto.projects.tap.crash_logs import SEARCHED_LINES, with_error
from coreto.projects.tap.episodes import Episodes
from coreto.projects.tap.findings.dispatcher import Watchers
from coreto.projects.tap.findings.listing import Findings, Key
from coreto.projects.tap.findings.lookups import LookupWatcher
from coreto.projects.tap.formats.census import FormatCounts
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema
from coreto.projects.tap.hosts import LOOPBACK, Hosts
from coreto.projects.tap.journaling import OUTSIDE, JournalWriter
from coreto.projects.tap.layout import Layout
from coreto.projects.tap.meaning.coordinator import Announcement
from coreto.projects.tap.meaning.lamport import LamportField
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import UNOWNED, Host, WireMessage
from coreto.projects.tap.message_table import MessageTable
from coreto.projects.tap.outages import RELAYS, SHARED_ROLES, Outages
from coreto.projects.tap.owners import Owners
from coreto.projects.tap.processes import Processes
from coreto.projects.tap.summary import (
    AnnouncementSummary,
    FindingSummary,
    HostSummary,
    Summary,
    describe_capture_error,
    describe_unread,
)
from coreto.projects.tap.survey.sharing import SharedAddresses
from coreto.projects.tap.table.lamport import lag_of
from coreto.projects.tap.table.program_table import ProgramTable, outline_of
from coreto.projects.tap.unread import UnreadHosts
from coreto.projects.tap.wire.dns import read_lookup
from coreto.projects.tap.wire.network import Flow, Network, write_address
from coreto.projects.tap.wire.packets import PacketReader
from coreto.projects.tap.wire.tcp import Connections, Stream
from coreto.texts import _

CHECK_SECONDS = 0.5
"""Seconds of the capture between two checks for what has not happened."""
TABLE_SECONDS = 1.0
"""Seconds of the capture between two comparisons of the table's cells."""
TOTALS_SECONDS = 5.0
"""Seconds of the capture between two reports of a table in which only the totals have changed."""
EAGER_HOSTS = 40
"""With more hosts than this, roles are inferred only at each check, and not with each new connection."""
LINE_CHARACTERS_MAX = 2000
LAST_LINES = 10


class Tap:
    """Reads the packets of one system.

    If Coreto runs the system in containers, a `Tap` is also the `Observer` of `compose.watch`, and learns of their
    names, starts, log lines and exits.
    """

    def __init__(
        self,
        sink: Sink | None = None,
        on_message: Callable[[WireMessage], None] | None = None,
        names: Mapping[str, str] | None = None,
        protos: Schema | None = None,
        corrections: Corrections | None = None,
        *,
        after: Tap | None = None,
        layout: Layout | None = None,
        has_direct: bool = True,
        processes: Processes | None = None,
    ) -> None:
        """`sink` gets the events of a journal, and `on_message` each message. `names` has host names by address.

        `after` is a tap that has read the beginning of the same capture (the preview in `files`). This tap takes over
        its hosts and conclusions, so that they hold from the first message on. Only a preview has a `layout`.

        `has_direct` is false if the system's assignment has no direct messages. Only a live capture has `processes`.
        """
        self.messages = 0
        self._corrections = corrections = corrections or Corrections()
        self._hosts: Hosts = after._hosts if after else Hosts(corrections, layout or Layout())
        self._lamport: LamportField = after._lamport if after else LamportField(corrections.lamport)
        self.meaning: Meaning = (
            after.meaning if after else Meaning(self._hosts, self._lamport, corrections, has_direct=has_direct)
        )
        self._owners: Owners | None = after._owners if after else None
        if processes and not after:
            self._owners = Owners(self._hosts, processes)
        self._processes = processes
        self._given_addresses = {*(names or ()), *corrections.names} - set(LOOPBACK)
        if after:
            self.meaning.infer(is_last=True)
            self._hosts.rewind()
            if self._owners:
                self._owners.rewind()
            self._lamport.infer()
            self._lamport.skip = self._lamport.offered  # the same messages come again, and must not count twice
            self._lamport.offered = 0
        self._journal = JournalWriter(sink, self.meaning) if sink else None
        self._on_message = on_message
        self._problems = list(protos.problems) if protos else []
        self._unread: Counter[str] = Counter()
        self._conversations = Conversations(
            self._hosts, Protobuf(protos), corrections.format, self, self._packet_time, self._owners
        )
        self._connections = Connections(self._conversations, self._hosts.layout.late.get)
        self._unread_hosts = UnreadHosts(self._hosts, self._connections)
        self._network = Network(self._connections.on_segment, self._on_lookup, self._unread)
        self._sources: dict[Hashable, PacketReader] = {}
        self._findings = Findings(self._write_conclusion)
        self._episodes = Episodes(self._write_conclusion)
        self._outages = Outages(self._hosts, self._episodes, self._write_event)
        self._history = Coordination(self.meaning)
        has_unread = self._unread_hosts.has_unread
        records = self._findings, self._episodes, self._outages, self._hosts
        self._watchers = Watchers(*records, self._history, has_unread, self.meaning)
        self._posts = Posts(self.meaning)
        rivals = self._watchers.coordinators.rivals
        self._table = ProgramTable(*records, self.meaning, self._posts, self._history, rivals, has_unread)
        self._message_table = MessageTable(self.meaning)
        self._message_table_outline: Hashable = None
        self._totals_due_at = 0.0
        self._table_outline: Hashable = None
        self._compared_at = 0.0
        self._excused_until = 0.0
        """The end of a pause in which the programs could not run, until the capture has reached it."""
        self._is_preview = layout is not None
        self._formats = FormatCounts()
        self._log_lines: dict[Host, deque[str]] = defaultdict(lambda: deque(maxlen=SEARCHED_LINES))
        self._start_times: dict[str, float] = {}
        self._lookups = LookupWatcher(self._findings, self._hosts)
        self.sharing = SharedAddresses()
        self._stamped_count = 0
        """The number of messages in which a Lamport timestamp was found."""
        self._first_start = 0.0
        self._last_check_at = 0.0
        self._now = 0.0
        self._is_over = False
        for address, name in (names or {}).items():
            self._hosts.name(address, name)

    # Input.

    def feed(self, data: bytes, source: Hashable = 0) -> None:
        """Read the next bytes of a pcap or pcapng stream. Each stream has its own `source`."""
        if source not in self._sources:
            self._sources[source] = PacketReader(self._network.on_packet, self._on_name)
        self._sources[source].feed(data)

    def name(self, address: str, name: str) -> None:
        """Say which host has an address from now on."""
        self._hosts.name(address, name, now=max(self._now, self._network.now))

    def tick(self, now: float) -> None:
        """Report what is overdue at `now`, in Unix seconds, such as a reply. It is called even while no packet
        arrives."""
        if not self._is_over:
            self._check(now)

    def catch_up(self) -> None:
        """Run the checks that wait for their turn. If the traffic has paused, that turn would not come."""
        if not self._is_over:
            self._check(self.packet_time, is_thorough=True)

    def started(self, name: str, time: float) -> None:
        """Note the start of a container."""
        host = self._hosts.by_name(name)
        self._findings.is_live = self._hosts.is_live = True
        self._start_times[name] = time
        self._first_start = self._first_start or time
        self._update_roles(time)
        host.life.on_container_start(time)
        self._outages.note_return(host)

    def share_folder(self, names: Iterable[str]) -> None:
        """Note that these containers can all write to one folder, through which they may exchange data unseen."""
        for name in names:
            self._hosts.by_name(name).shares_folder = True

    def paused(self, name: str, time: float, *, is_paused: bool) -> None:
        """Note that Coreto has paused a container, or resumed it."""
        self._outages.on_pause(self._hosts.by_name(name), time, is_paused=is_paused)

    def logged(self, name: str, text: str, time: float) -> None:
        """Note a line of a container's output."""
        host = self._hosts.by_name(name)
        text = text[:LINE_CHARACTERS_MAX].encode("utf-8", "replace").decode()
        self._log_lines[host].append(text)
        self._write_event(Logged(role=host.role, name=name, text=text), name, time)
        self._lookups.on_line(host, text, time)

    def exited(self, name: str, status: int, time: float, *, killed: bool = False) -> None:
        """Note the end of a container; `killed`: on purpose."""
        host = self._hosts.by_name(name)
        self._findings.is_live = self._hosts.is_live = True
        self._first_start = self._first_start or time
        self._hosts.record_exit(host, self._start_times.get(name, time), time)
        detail = ""
        if killed:
            reason = "killed"
        elif status:
            reason = "crashed"
            detail = f"exit status {status}"
        else:
            reason = "exited"
        host.life.on_exit(time, reason)
        self._outages.note_end(host, host.life.runs[-1], detail)
        if not killed:
            self._now = max(self._now, time)
            log = list(self._log_lines[host])
            lines = with_error(log, LAST_LINES) if status else log[-LAST_LINES:]
            self._findings.add(Key("exited", (host,), str(status)), time, lines=tuple(lines), status=status)
            self._findings.report()

    def note_ends(self, until: float, clock_offset: float) -> None:
        """Report the programs that had ended by `until`, in this computer's Unix seconds, even if no packet has come
        since. `clock_offset` is how far the capture's clock is ahead."""
        self._end_processes(until)
        if self._outages.check(until + clock_offset):
            self.catch_up()

    def _end_processes(self, until: float) -> None:
        for host, end_time in self._owners.ended_hosts(until) if self._owners else ():
            host.life.on_exit(end_time, "exited")

    def excuse_pause(self, until: float) -> None:
        """Note that the computer slept. Nothing that was due before `until`, on the capture's clock, is overdue."""
        self._excused_until = until

    def finish(self) -> None:
        """End the input."""
        if not self._is_over:
            for packets in self._sources.values():
                packets.finish()
            self._conversations.finish()
            self._is_over = True
            self._check(max(self._now, self._network.now), is_thorough=True)

    # Output.

    @property
    def is_late(self) -> bool:
        """Whether some connections are older than the capture, look like ZeroMQ, and need a survey to be read."""
        return self._connections.may_resume

    @property
    def local_addresses(self) -> set[str]:
        """The addresses in the capture that are this computer's."""
        addresses = self._hosts.local_addresses
        return {*addresses, *(LOOPBACK if addresses & set(LOOPBACK) else ())}

    @property
    def known_addresses(self) -> set[str]:
        """The addresses that need no survey: the user has named their one program, or each program there is a process
        of this computer."""
        if self._processes and self._processes.threaded_commands:
            return self._given_addresses
        return self._given_addresses | self.local_addresses

    def threaded_commands(self) -> set[tuple[str, ...]]:
        """Return the commands of the processes that this tap takes for one program, although they run several."""
        return self._owners.threaded_commands() if self._owners else set()

    @property
    def needs_survey(self) -> bool:
        return self.is_late or bool(self.sharing.candidates(self.known_addresses))

    @property
    def gap_count(self) -> int:
        return self._connections.gap_count

    @property
    def is_damaged(self) -> bool:
        """Whether the rest of the input cannot be read."""
        return any(packets.error for packets in self._sources.values())

    @property
    def began(self) -> float:
        """The time of the first packet, or else of the first container's start; 0 before either."""
        return self._network.began or self._first_start

    @property
    def packet_time(self) -> float:
        """The time of the latest packet, or 0 before the first."""
        return self._network.now

    @property
    def connection_count(self) -> int:
        return self._watchers.connecting.connection_count

    @property
    def layout(self) -> Layout:
        return self._hosts.layout

    @property
    def programs(self) -> list[Host]:
        return list(self._hosts.all)

    def hosts(self) -> list[HostSummary]:
        self._update_roles(self._now)
        return _host_summaries(self._hosts.all)

    def summary(self) -> Summary:
        self._lamport.infer()
        self._update_roles(self._now)
        unread = self._unread + self._connections.unread(is_over=self._is_over)
        announcements = [
            AnnouncementSummary(announcement.time, announcement.sender.name, announcement.name, announcement.message)
            for announcement in self._history.announcements
        ]
        began = self.began
        counts = count_examined(self._watchers, self._stamped_count, len(announcements), self._posts.copy_count)
        unanswered = self._conversations.open_requests.values() if self._is_over else ()
        awaited_requests = [
            request for request, direction in unanswered if self._watchers.requesting.is_awaited(request, direction)
        ]
        has_coordinator = announcements and not self._watchers.coordinators.dead_coordinator(self._now)
        return Summary(
            messages=self.messages,
            packets=sum(packets.count for packets in self._sources.values()),
            began=began,
            seconds=round(max(self._network.now - began, 0.0), 6),
            formats=self._formats.names,
            lamport=self._lamport.field,
            lamport_fields=self._lamport.fields,
            lamport_reason=self._lamport_reason(),
            coordinator=announcements[-1].coordinator if has_coordinator else None,
            hosts=_host_summaries(self._hosts.all),
            announcements=announcements,
            findings=[_finding_summary(event) for event in self._findings.current()],
            unread=dict(unread),
            problems=self._all_problems(unread),
            examined=counts,
            unexamined=describe_unexamined(counts, self._watchers, self._hosts, awaited_requests, began, self._now),
            table=self._table.table(),
            episodes=self._episodes.current(),
            kinds=self._message_table.kinds(),
        )

    # What the conversations report.

    def on_message(self, message: WireMessage, direction: Direction) -> None:
        if message.pattern != "subscription":
            self.messages += 1
            self._hosts.count(message)
            self.meaning.add(message)
            if message.origin is None:
                self._on_own_message(message, direction)
            self._watchers.on_message(message, direction)
            self._outages.on_message(message)
        elif not message.sender.has_subscribed:
            message.sender.has_subscribed = self._hosts.is_stale = True
        if self._hosts.is_stale and len(self._hosts.all) <= EAGER_HOSTS:
            self._update_roles(message.time)
        if message.pattern == "subscription":
            self._watchers.on_subscription(message, direction)
            if self._journal:
                self._journal.message(message)
        elif not self._is_preview:  # a preview's findings are not used, and the purposes take time to infer
            self._interpret(message, direction)
        if self._on_message:
            self._on_message(message)
        if abs(message.time - self._last_check_at) >= CHECK_SECONDS:
            self._check(message.time)

    def _interpret(self, message: WireMessage, direction: Direction) -> None:
        classification = self.meaning.classify(message)
        act = classification.act
        about_posts = self._posts.follow(message, act, direction.stream.began)
        is_own = message.origin is None and message.sender.role not in RELAYS
        lane = classification.shape.lane
        self._table.on_message(message, act, lane, self._lamport.field)
        if is_own:
            self._message_table.on_message(message, classification.kind, act)
        if self._journal:
            self._journal.message(message, classification.kind, act, about_posts)
        if message.pattern != "publication":
            if is_own and lane != "client":
                self._history.on_server_message(message, act, lane)
            elif is_own and message.sender.is_socket:
                self._history.on_loose_request(message)
        elif lane == "topic":
            if act == "announcement" and is_own:  # an election may take less time than there is between two checks
                self._note_vacancy(message.time)
            if announcement := self._history.on_publication(message, act):
                self._on_announcement(message, announcement)

    def on_connection(self, direction: Direction) -> None:
        self._watchers.on_connection(direction)
        self.sharing.on_connection(direction)
        for host in (direction.sender, direction.receiver):
            self._outages.note_return(host)
            self._outages.on_handshake(host, self._connections.now)
        if self._journal and len(self._hosts.all) <= EAGER_HOSTS:
            self._update_roles(self._connections.now)

    def on_closed(self, direction: Direction) -> None:
        self.sharing.on_closed(direction)
        for end in (direction, direction.reverse):
            if end.sender.is_socket and end.sender.role == "server" and end.hangs_up and not end.listens:
                self._hosts.doubt_servers(self._connections.now)
        self._watchers.on_closed(direction, self._connections.now)

    def on_gap(self) -> None:
        self._posts.note_hidden_copies()
        self._unread_hosts.refresh()
        self._excuse(self._connections.now)

    def on_broken_off(self, client_stream: Stream) -> None:
        self.sharing.on_attempt(client_stream.flow)
        self._watchers.connecting.on_broken_off(client_stream, self._connections.now)
        if host := self._watchers.connecting.mute_listener(client_stream, self._connections.now):
            self._outages.silence_of(host, client_stream.began)

    def on_refused(self, flow: Flow) -> None:
        self._watchers.connecting.on_refused(flow, self._connections.now)

    def _on_own_message(self, message: WireMessage, direction: Direction) -> None:
        """Take a message that its sender wrote itself: read its Lamport timestamp, and report one that lags."""
        payload = message.payload
        self._formats.add(payload)
        if self._owners and not direction.listens:
            self._owners.on_message(message)
        # A message that the sender has certainly read: the request that it answers, or the last reply on its REQ
        # socket.
        read_before = message.request.payload if message.request else direction.last_reply
        if message.sender.role in ("broker", "proxy"):  # it may wrap the values of others in messages of its own
            found_stamp = self._lamport.read(payload)
            payload.stamp = found_stamp.value if found_stamp else 0
            return
        self._lamport.add(message.sender, payload, read_before)
        found_stamp = self._lamport.read(payload)
        if found_stamp and found_stamp.value:
            stamp = payload.stamp = found_stamp.value
            self._stamped_count += 1
            if self._owners and self._owners.unregistered:
                self._owners.on_stamp(message.sender, stamp)
            message.sender.last_stamp = stamp
            if lag := lag_of(message, found_stamp, direction.last_stamped, read_before, self._lamport):
                self._watchers.on_lower_stamp(lag.code, message, lag.earlier_stamp, stamp)
            # After its announcement, a new coordinator may publish messages that its predecessor has stamped.
            direction.last_stamped = None if self._is_announcement(message) else payload

    def _is_announcement(self, message: WireMessage) -> bool:
        if message.pattern != "publication" or not self.meaning.is_on_election_topic(message):
            return False
        return self.meaning.act(message) == "announcement"

    def _note_vacancy(self, time: float) -> None:
        coordinators = self._watchers.coordinators
        if (host := coordinators.dead_coordinator(time)) and not self._hosts.is_live:
            self._outages.note_end(host, host.life.runs[-1])
        coordinators.check(time)

    def _on_announcement(self, message: WireMessage, announcement: Announcement) -> None:
        self._compared_at = 0.0
        self._watchers.coordinators.check(message.time)
        event = CoordinatorNamed(
            role=message.sender.role,
            name=message.sender.lane,
            coordinator=announcement.name,
            how=announcement.how,
            topic=message.topic,
            message=message.id,
        )
        self._write_event(event, message.sender.lane, message.time)

    # Names.

    def _on_name(self, address: str, name: str) -> None:
        self._hosts.name(address, name, is_hint=True)

    def _on_lookup(self, time: float, client_address: bytes, data: bytes) -> None:
        if (lookup := read_lookup(data)) is not None:
            if len(lookup.addresses) == 1:
                self._on_name(write_address(lookup.addresses[0]), lookup.name)
            self._lookups.on_lookup(write_address(client_address), lookup, time)

    # Inference.

    def _packet_time(self) -> float:
        return self._connections.now

    def _check(self, now: float, *, is_thorough: bool = False) -> None:
        """Bring the inferences up to date, and let the watchers look for what has not happened by `now`."""
        self._last_check_at = now
        self._now = max(self._now, now)
        self._unread_hosts.refresh()
        if self._is_over:
            self._lamport.infer()
        self._end_processes(now)
        self._merge_hosts(now)
        self._update_roles(now)
        if self._excused_until:
            self._excuse(now)
            self._excused_until = self._excused_until if now < self._excused_until else 0.0
        running_until = self._watchers.running_until(now)
        is_thorough |= self._outages.check(running_until)
        if self._outages.out_until(SHARED_ROLES, now) >= now:  # nobody can settle anything without these programs
            self._watchers.programs.excuse_until(now)
            self._table.start_again()
        self._history.read_time_requests(self._table.servers(), now)
        self._watchers.check(
            now,
            self._conversations.open_requests.values(),
            self._connections.unanswered.values(),
            is_over=self._is_over,
            is_thorough=is_thorough,
        )
        if is_thorough or abs(now - self._compared_at) >= TABLE_SECONDS:
            self._compare_table(now)
        self._findings.report()
        self._episodes.report()
        if self._journal:
            self._journal.guess("lamport", self._lamport.field or "", self._lamport_reason(), now)
            reason = "corrected" if self._corrections.format else "decoded"
            self._journal.guess("format", ", ".join(sorted(self._formats.names)), reason, now)

    def _excuse(self, time: float) -> None:
        """Begin every wait again, because the capture does not show what happened until `time`."""
        self._watchers.requesting.excuse(self._conversations.open_requests.values())
        self._watchers.programs.excuse_until(time)
        self._watchers.coordinators.excused_until = time
        self._table.start_again()

    def _compare_table(self, now: float) -> None:
        if self._is_preview:
            return
        self._compared_at = now
        self._table.compare(self._watchers.running_until(now))
        if not self._journal:
            return
        are_totals_due = self._is_over or now >= self._totals_due_at
        if are_totals_due:
            self._totals_due_at = now + TOTALS_SECONDS
            self._journal.connections(self._hosts.all, now)
        table = self._table.table()
        outline = outline_of(table)
        if table.programs and (outline != self._table_outline or are_totals_due):
            self._table_outline = outline
            self._write_event(TableChanged(role=OUTSIDE, table=table), OUTSIDE, now)
        outline = self._message_table.variant_count, self.meaning.inferences
        if self.messages and (self._is_over or (are_totals_due and outline != self._message_table_outline)):
            self._message_table_outline = outline
            self._write_event(MessageTableChanged(role=OUTSIDE, kinds=self._message_table.kinds()), OUTSIDE, now)

    def _merge_hosts(self, time: float) -> None:
        """Join the hosts that have turned out to be one program."""
        while self._owners and (pair := self._owners.next_merge()):
            part, host = pair
            self._hosts.merge(part, host)
            for holder in (self._conversations, self.meaning, self._posts, self._table, self._message_table):
                holder.merge_hosts(part, host)
            for record in (self._history, self._episodes, self._outages, self._watchers):
                record.merge_hosts(part, host)
            self._hosts.infer()
            self._hosts.is_stale = True
            if self._journal and not part.is_socket:
                self._journal.merge_hosts(part, host, time)
            self._outages.note_return(host)

    def _update_roles(self, time: float) -> None:
        if self._hosts.is_stale:
            self._hosts.infer()
            if self._owners:
                self._merge_hosts(time)
                self._hosts.name_programs()
            self.meaning.note_roles()
            self._history.resolve_name(self._hosts.find)
            if self._journal:
                for host in self._hosts.all:
                    self._journal.host(host, time)

    def _lamport_reason(self) -> str:
        return "unread" if self._lamport.reason == "none" and self._formats.is_unread else self._lamport.reason

    def _all_problems(self, unread: Counter[str]) -> list[str]:
        problems = [describe_capture_error(packets) for packets in self._sources.values() if packets.error]
        if problems:  # the damage explains why messages are unfinished
            unread = unread - Counter(unfinished=unread["unfinished"])
        problems += [*describe_unread(unread), *self._formats.problems(), *self._problems]
        if self._findings.left_out:
            problems.append(_("Additional findings not shown: {count}.", count=len(self._findings.left_out)))
        for earlier, later in self._watchers.coordinators.undecided():
            problems.append(
                _(
                    "{earlier} announced itself as coordinator, and then {later} did. The traffic does not show "
                    "whether {earlier} stepped down.",
                    earlier=earlier,
                    later=later,
                )
            )
        if self._is_over and self.messages:
            for name in self._hosts.unused_corrections():
                problems.append(_("check.toml gives a role to {name}, but there is no such host.", name=name))
            if self._lamport.field and not self._lamport.was_found:
                sentence = _(
                    "check.toml says the Lamport timestamp is in the field {name}, but no message has that field.",
                    name=self._lamport.field,
                )
                problems.append(sentence)
        return problems

    def _write_conclusion(self, event: Event) -> None:
        self._write_event(event, OUTSIDE, max(self._now, self._connections.now))

    def _write_event(self, event: Event, lane: str, time: float) -> None:
        if self._journal:
            self._journal.note(event, lane, time)


def _host_summaries(hosts: list[Host]) -> list[HostSummary]:
    """Return an entry for each program, and one for all loose sockets."""
    summaries = [_host_summary(host) for host in hosts if not host.is_socket]
    if loose_hosts := [host for host in hosts if host.is_socket]:
        sockets = tuple(sorted({socket for host in loose_hosts for socket in host.sockets}))
        sent, received = sum(host.sent for host in loose_hosts), sum(host.received for host in loose_hosts)
        summaries.append(HostSummary("", UNOWNED, "unknown", "unjoined", False, sockets, "", sent, received))
    return summaries


def _host_summary(host: Host) -> HostSummary:
    is_corrected = host.reason == "corrected"
    return HostSummary(
        host.address,
        host.name,
        host.role,
        host.reason,
        is_corrected,
        host.sockets,
        host.alias,
        host.sent,
        host.received,
    )


def _finding_summary(event: Found) -> FindingSummary:
    text = describe_finding(event)
    return FindingSummary(
        event.finding,
        text,
        event.at,
        event.names,
        event.count,
        event.message,
        event.inferred,
        event.lines,
        describe_fix(event),
        event.until or None,
    )
