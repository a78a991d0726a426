"""A virtual server: drives the real state machines with a virtual disk, in a virtual `Cluster`.

It stands in for the real driver in `roles`. Input waits in `_inputs` until the next turn, which hands it to the `Node`
and performs the node's effects. A write waits in `_unsynced` until its virtual sync completes, so a crash can lose it.
The server reports what it does to the `Checkers`, which test the invariants.

An *incarnation* lasts from one reading of the disk (`_boot`) to the next. A crash ends it, but the server also begins a
new one by itself, after a repair of its log or a replacement of its tables.
"""

from collections import deque
from collections.abc import Callable
from functools import partial

from coreto.core.application_clock import NANOSECOND, ApplicationClock
from coreto.core.chat.checksums import WrongTablesError
from coreto.core.consensus.bootstrap import ClusterDiscovery
from coreto.core.consensus.context import Environment
from coreto.core.consensus.repair import Repair
from coreto.core.effects import (
    AppendStream,
    AskReference,
    Connect,
    Effect,
    Halt,
    Persist,
    Publish,
    Reload,
    ReplyTo,
    Report,
    Route,
    SendBroker,
    SendPeer,
)
from coreto.core.interfaces import DamageError
from coreto.core.lamport import Lamport
from coreto.core.server.node import Node
from coreto.core.server.startup import Startup
from coreto.journal.events import ClockSet, Event, Halted, TablesDiscarded
from coreto.journal.recorder import Recorder
from coreto.recording.traffic import ServerTraffic
from coreto.simulator.cluster.checkers import Checkers
from coreto.simulator.cluster.cluster import NEW_SERVER, STREAM, Cluster
from coreto.simulator.cluster.disk import Disk
from coreto.simulator.cluster.processor import Processor
from coreto.simulator.cluster.server_inputs import (
    ConnectionBroken,
    DirectRequest,
    Input,
    ListReply,
    MembersReply,
    RankReply,
    StreamChanged,
    Synced,
)
from coreto.simulator.cluster.virtual_role import VirtualRole
from coreto.simulator.cluster.virtual_time import CLOCK_START
from coreto.texts import N_, Catalogue
from coreto.wire.broker_messages import AnswerItem, Answers, BackendMessage, Work
from coreto.wire.envelope import read_reply
from coreto.wire.peer import PeerMessage, write_peer
from coreto.wire.services import ListServers

CLOCK_ERROR_MAX = 5.0
"""Maximum error of a computer's clock when a server starts, in seconds."""
DRIFT_PPM_MAX = 300.0
"""Maximum drift of a computer's clock, in ppm."""
JOIN_AGAIN_AFTER = 1.0
"""A new server that finds no cluster exits. After this many seconds it is started again, as its operator would do."""


class Server(VirtualRole):
    """One server with its disk. Each time it starts, it runs a new `Node`.

    It is in one of four states. At most one of the three fields is set:

        down        none
        searching   `_discovery`: the disk is empty, and the server looks for its cluster
        repairing   `repair`: the log is damaged, and the server asks its peers for the lost entries
        serving     `node`
    """

    def __init__(self, cluster: Cluster, disk: Disk, checkers: Checkers) -> None:
        super().__init__(cluster, disk.name)
        self._checkers = checkers
        self._random = cluster.scheduler.stream(f"server {disk.name}")
        self.wall = CLOCK_START
        """Difference between the wall clock and the monotonic clock of the server's computer, in seconds."""
        self._drift = cluster.scheduler.stream(f"drift {disk.name}").uniform(-DRIFT_PPM_MAX, DRIFT_PPM_MAX)
        """Drift of the computer's clock, in ppm."""
        self.disk = checkers.watch(disk)
        self.node: Node | None = None
        self.repair: Repair | None = None
        """Runs instead of `node` while the log is damaged."""
        self._discovery: ClusterDiscovery | None = None
        """Runs instead of `node` until a server with an empty disk has found its cluster."""
        self.link = b""
        """Id of the connection to the broker: `s1/3` after the third start of `s1`."""
        self.paused = False
        self.disk_fails = False
        """Whether the next write fails, which stops the server (replication.md D4)."""
        self.sync_seconds = 0.0
        """Additional duration of a write, in seconds."""
        self.stall_chance = 1.0
        """The probability that a write gets `sync_seconds`."""
        self.processor = Processor()
        self.halted = ""
        """The reason why the server halted, as a sentence; empty if it did not halt."""
        self.may_halt = False
        """Whether a script has corrupted the server's memory or put back an old folder. Only such a server is allowed
        to halt."""
        self._start_count = 0
        self._recorder: Recorder | None = None
        self._traffic: ServerTraffic | None = None
        self._inputs: list[Input] = []
        self._unsynced: deque[tuple[float, Persist]] = deque()
        """Unfinished writes, each with the time at which it will be on disk."""
        self._write_seconds = 0.0
        """The duration of the latest write."""
        self.address = ""
        """The address at which the other servers reach this one."""
        self._peer_addresses: dict[str, str] = {}
        """The address of each peer to which the server has connected since it started, by replica id."""
        cluster.give_address(self)

    @property
    def name(self) -> str:
        return self.disk.name

    @property
    def is_up(self) -> bool:
        """Whether the server is running, even if it is still searching for its cluster or repairing its log."""
        return self.node is not None or self.repair is not None or self._discovery is not None

    def insert(self, disk: Disk) -> None:
        """Replace the data folder of this server, which must be down."""
        self.disk = self._checkers.watch(disk)
        self.may_halt = False

    def elect(self) -> None:
        """Become a candidate now, without first asking the other voters in a pre-vote."""
        assert self.node is not None
        self.node.election.wants_candidacy = True
        self._schedule_turn()

    def garble(self) -> None:
        """Corrupt the state in the server's memory."""
        assert self.node is not None
        self.node.chat.digest ^= 1
        self.may_halt = True
        self._checkers.garbled(self.name)

    def skew(self, seconds: float) -> None:
        """Move the application clock by `seconds`, as a fault."""
        self.clock.skew(seconds)
        self._record(ClockSet(role="server", name=self.name, seconds=seconds))

    def set_clock(self, seconds: float) -> None:
        """Move the application clock, as an administrator would."""
        self.clock.adjust(seconds)
        self._record(ClockSet(role="server", name=self.name, seconds=seconds))

    def _record(self, event: Event) -> None:
        if self._recorder is not None:
            self._recorder.note(event)

    # Starting and stopping.

    def start(self, *, expects_higher_rank: bool = False) -> None:
        """Start the server. `expects_higher_rank`: a server with a higher rank is about to start too (see
        `Startup`)."""
        self._startup = Startup(self.disk, self.disk, self.disk.known_voters, expects_higher_rank=expects_higher_rank)
        self._start_count += 1
        self.link = f"{self.name}/{self._start_count}".encode()
        self.paused = self.disk_fails = False
        self.halted = ""
        self._cluster.give_address(self)
        self._cluster.started(self.name)
        self._boot()

    def _boot(self) -> None:
        self._run_or_recover(self._load)

    def _load(self) -> None:
        """Begin an incarnation as the real driver does. Without data, search for the cluster first."""
        self._inputs = []
        self._peer_addresses.clear()
        if not self.disk.cluster:
            self._discovery = ClusterDiscovery(self._monotonic.read())
        else:
            machine = self._startup.begin(self.disk.start(), self._new_environment(), self._monotonic.read())
            if isinstance(machine, Repair):
                self.repair = machine
            else:
                self._attach(machine)
        self._schedule_turn()

    def _new_environment(self) -> Environment:
        """Give the server the clocks, the recorder and the random numbers of a new incarnation."""
        profile = self._cluster.profile
        self.wall = CLOCK_START + self._cluster.slept + self._random.uniform(-CLOCK_ERROR_MAX, CLOCK_ERROR_MAX)
        self.clock = ApplicationClock(self.wall, resolution=self._monotonic.step or NANOSECOND)
        self.clock.drift(self._monotonic.read(), self._drift)
        lamport = Lamport()
        if self._cluster.journal is not None:
            self._recorder = self._cluster.journal.recorder(self.name, self.clock.read, lambda: lamport.value)
        return Environment(
            self.clock,
            lamport,
            self._cluster.random_for_incarnation(),
            profile.settings,
            Catalogue("en"),
            self.address,
            profile.looks_up_peers,
            profile.is_streamed,
        )

    def _attach(self, node: Node) -> None:
        self.node = node
        self._traffic = None if self._recorder is None else ServerTraffic(node, self._recorder)
        self._checkers.started(node)
        if self._cluster.profile.is_streamed:
            self._inputs.append(StreamChanged())

    def crash(self, keep: int | None = None, reason: str = "killed") -> None:
        """Stop immediately. `keep`: how many of the unfinished writes still reach the disk, oldest first; None for a
        random number. `reason` is for the journal (see `RoleEnded`)."""
        self._lose_memory(keep)
        self._cluster.ended(self.name, reason)
        self._cluster.crashed(self)

    def _lose_memory(self, keep: int | None = None) -> None:
        """End the incarnation. Of the unfinished writes, only the oldest `keep` reach the disk (None: at random)."""
        if keep is None:
            leaves_some = self._random.random() < self._cluster.profile.keep
            keep = self._random.randint(0, len(self._unsynced)) if leaves_some else 0
        for _, persist in list(self._unsynced)[:keep]:
            self.disk.sync(persist)
        self._unsynced.clear()
        self.node = self.repair = self._discovery = self._traffic = None

    def move(self) -> None:
        """Change the address of the server's computer."""
        self._cluster.give_address(self)
        machine = self.node or self.repair
        if machine is not None:
            machine.change_address(self.address)
            self._schedule_turn()

    def pause(self) -> None:
        """Pause the server. Incoming messages wait."""
        self._set_paused(is_paused=True)

    def _set_paused(self, *, is_paused: bool) -> None:
        if self._cluster.journal is not None and self.is_up and is_paused != self.paused:
            self._cluster.journal.fault("pause", self.name, on=is_paused)
        self.paused = is_paused

    def resume(self) -> None:
        self._set_paused(is_paused=False)
        if self._unsynced:
            self._cluster.schedule_sync(self._unsynced[0][0], self.sync_due)
        self._schedule_turn()

    # Handling input.

    def receive(self, item: Input) -> None:
        """Queue an input."""
        if self.is_up:
            self._inputs.append(item)
            self._schedule_turn()

    def _turn(self) -> None:
        self._is_turn_scheduled = False
        if not self.is_up or self.paused:
            return
        if self._unsynced and self._cluster.profile.waits_for_disk:
            return  # the end of the write brings the next turn
        runs_at = self.processor.next_run_at(self._scheduler.now)
        if runs_at > self._scheduler.now:
            self._is_turn_scheduled = True
            self._scheduler.at(runs_at, self._turn)
        else:
            inputs, self._inputs = self._inputs, []
            self._run_or_recover(partial(self._take_turn, inputs))

    def _run_or_recover(self, step: Callable[[], None]) -> None:
        """Run a step. If it finds a damaged log or wrong tables, begin a new incarnation, which repairs the log or
        rebuilds the tables from it."""
        try:
            step()
        except DamageError as error:
            self._cluster.show(self.name, error)
            self._lose_memory()
            self._boot()
        except WrongTablesError as wrong_tables:
            self._record(
                TablesDiscarded(role="server", name=self.name, reason=wrong_tables.reason, table=wrong_tables.table)
            )
            self._lose_memory()
            self._checkers.discarding(self.disk, wrong_tables)
            self.disk.discard_tables()
            self._boot()

    def _take_turn(self, inputs: list[Input]) -> None:
        now = self._monotonic.read()
        node = self.node
        repair = self.repair
        if node is not None:
            node.wake(now, now + self.wall)
            node.fitness_monitor.proxy_outage.on_link(now, is_up=self._cluster.reaches_proxy(self.name))
            for item in inputs:
                self._handle_input(node, item, now)
                if isinstance(item, Work):
                    self.processor.on_requests(len(item.items), self._scheduler.now)
            node.tick(now)
            self._finish_turn(node)
        elif repair is not None:
            for item in inputs:
                if isinstance(item, PeerMessage):
                    repair.on_peer(item, now)
                elif isinstance(item, ListReply):
                    repair.on_list(item.rows)
            repair.tick(now)
            self._finish_repair_turn(repair)
        elif self._discovery is not None:
            self._search_for_cluster(self._discovery, inputs)

    def _search_for_cluster(self, discovery: ClusterDiscovery, inputs: list[Input]) -> None:
        """Take a turn as a server with an empty disk.

        It asks the reference for the live servers, and those for the cluster's id and first voters (replication.md M1).
        """
        for item in inputs:
            if isinstance(item, ListReply):
                discovery.on_list(item.rows)
            elif isinstance(item, MembersReply):
                discovery.on_members(item.data)
        if discovery.initial_config is not None:
            self.disk.cluster = discovery.cluster
            self.disk.initial_config = discovery.initial_config
            self._discovery = None
            self._boot()
        elif discovery.has_timed_out(self._monotonic.read()):
            self.crash(reason="crashed")
            self._scheduler.after(JOIN_AGAIN_AFTER, self._start_if_down)
        else:
            self._ask_for_cluster_if_due(discovery)
            self._set_alarm(discovery.deadline())

    def _ask_for_cluster_if_due(self, discovery: ClusterDiscovery) -> None:
        broker = self._cluster.broker
        if discovery.begin_round_if_due(self._monotonic.read(), reaches_broker=broker is not None and broker.is_up):
            self._cluster.ask_reference(self.name, ListServers())
            for address, request in discovery.server_requests():
                self._cluster.ask_member(self.name, address, request)

    def _start_if_down(self) -> None:
        if not self.is_up:
            self.start()

    def _handle_input(self, node: Node, item: Input, now: float) -> None:
        traffic = self._traffic
        if isinstance(item, PeerMessage):
            was_handled = node.on_peer(item, now)
            self._checkers.received(self.name, item, was_handled=was_handled)
            if traffic is not None:
                traffic.from_peer(item, was_handled=was_handled)
        elif isinstance(item, BackendMessage):
            node.on_backend(item, now)
            self._checkers.received(self.name, item)
            if traffic is not None:
                traffic.from_broker(item)
        elif isinstance(item, DirectRequest):
            node.on_request(item.route, item.raw, now, source=item.source)
            self._checkers.received(self.name, item)
            if traffic is not None:
                traffic.from_direct_client(item.raw)
        elif isinstance(item, RankReply):
            node.on_rank(item.rank, now)
        elif isinstance(item, ListReply):
            node.on_list(item.rows, now)
        elif isinstance(item, StreamChanged):
            # Offer the whole stream; the node skips the messages that it has read.
            for sequence, batches in enumerate(self._cluster.stream, 1):
                node.on_stream(sequence, batches, now)
        elif isinstance(item, ConnectionBroken):
            node.on_disconnected(item.peer, now)

    def _finish_turn(self, node: Node) -> None:
        """Perform the node's effects until it has no work left, and set its timer."""
        self._flush(node)
        # An effect can end the incarnation (`Halt`, `Reload`); then `self.node` is no longer this node.
        while node.unfinished and self.node is node:
            self._flush(node)
        if self.node is node:
            self._set_alarm(node.deadline())

    def _flush(self, node: Node) -> None:
        """Let the node finish the work of this turn, check its state, and perform its effects."""
        now = self._monotonic.read()
        reads = node.requests.read_queue
        spent_before = reads.seconds_spent
        node.flush(now)
        if reads.seconds_spent > spent_before:
            self.processor.on_reads(reads.seconds_spent - spent_before, self._scheduler.now)
        self._checkers.after_turn(node)
        traffic = self._traffic
        for effect in node.take(now):
            # The virtual reference keeps no Lamport clock, so its messages stay out of the journal.
            if traffic is not None and not isinstance(effect, AskReference):
                traffic.performed(effect)
            self._perform(effect)
        if traffic is not None:
            traffic.report_publications()

    def _finish_repair_turn(self, repair: Repair) -> None:
        for effect in repair.take(self._monotonic.read()):
            self._perform(effect)
        if repair.done and not self._unsynced:
            self._cluster.show(self.name, N_("{who} has repaired its log and is restarting"))
            self.repair = None
            self._boot()
        else:
            self._set_alarm(repair.deadline())

    # The disk.

    @property
    def has_unsynced(self) -> bool:
        return bool(self._unsynced)

    @property
    def is_sync_due(self) -> bool:
        """Whether it is time to finish the oldest write."""
        return bool(self._unsynced) and not self.paused and self._scheduler.now >= self._unsynced[0][0]

    def sync_due(self) -> None:
        """Finish every write that is due."""
        while self.is_sync_due:
            self.sync()

    def sync(self) -> None:
        """Finish the oldest write. If the disk fails, the server stops (replication.md D4)."""
        if self.disk_fails:
            self._cluster.show(self.name, N_("{who} exits: its disk failed"))
            self.crash(reason="crashed")
        else:
            self._run_or_recover(self._sync_oldest)
            if self._cluster.profile.waits_for_disk:
                self._schedule_turn()

    def _write(self, persist: Persist) -> None:
        """Begin a write. It takes a random time, after the writes before it have finished."""
        profile = self._cluster.profile
        starts_at = self._unsynced[-1][0] if self._unsynced else self._scheduler.now
        done_at = starts_at + self._random.uniform(profile.sync_low, profile.sync_high)
        if self.stall_chance == 1 or self._cluster.happens(self.stall_chance):
            done_at += self.sync_seconds
        self._write_seconds = done_at - starts_at
        self._unsynced.append((done_at, persist))
        self._cluster.schedule_sync(done_at, self.sync_due)

    def _sync_oldest(self) -> None:
        _, persist = self._unsynced.popleft()
        self.disk.sync(persist)
        self._cluster.show(self.name, Synced(persist))
        if self.node is not None:
            self.node.fitness_monitor.own_delays.on_sync(self._write_seconds)
            self.node.persisted(persist.number, self._monotonic.read())
            self._finish_turn(self.node)
        elif self.repair is not None:
            self.repair.persisted(persist.number, self._monotonic.read())
            self._finish_repair_turn(self.repair)

    # Effects.

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendPeer(to, message):
                self._send_peer(to, message)
            case SendBroker(answers):
                self._checkers.answered(self.name, answers)
                self._cluster.send_broker(self.name, answers)
            case Persist():
                self._cluster.show(self.name, effect)
                self._write(effect)
            case AppendStream(after, batches):
                append = partial(self._cluster.append_stream, after, batches)
                self._cluster.carry(self.name, STREAM, effect, append)
            case AskReference(request):
                self._cluster.ask_reference(self.name, request)
            case Publish(topic, body):
                self._checkers.published(topic, body)
                self._cluster.publish(self.name, effect)
            case Report(event):
                self._record(event)
                self._cluster.show(self.name, event)
            case ReplyTo(route, body):
                self._reply(route, body)
            case Connect(replica, name, address):
                self._connect_peer(replica, name, address)
            case Reload():  # a snapshot has replaced the derived tables
                self._checkers.installed(self.disk)
                self._lose_memory()
                self._boot()
            case Halt():
                self._halt(effect)
            case _:
                raise AssertionError(f"unexpected effect {effect!r}")

    def _connect_peer(self, replica: str, name: str, address: str) -> None:
        """Connect to a peer. `address` is used only if servers look up the addresses of their peers
        (`Profile.looks_up_peers`)."""
        if not self._cluster.profile.looks_up_peers:
            address = self._cluster.servers[name].address
        if address:
            self._peer_addresses[replica] = address

    def _send_peer(self, to: str, message: PeerMessage) -> None:
        target = self._cluster.server_living_at(self._peer_addresses.get(to, ""))
        if self._traffic is not None:
            self._traffic.to_peer(to, message, len(write_peer(message)))
        if target is not None:
            if self.node is not None:
                self._checkers.sent(self.node, message)
            self._cluster.send_peer(self.name, target.name, message)

    def _halt(self, effect: Halt) -> None:
        self._cluster.show(self.name, effect)
        self._record(Halted(role="server", name=self.name, reason=effect.reason.code, fields=effect.reason.fields))
        self.crash(reason="stays_down")
        self.halted = str(effect.reason)
        if not self.may_halt:
            self._checkers.halted(self.name, self.halted)

    def _reply(self, route: Route, body: bytes) -> None:
        if route[0] == NEW_SERVER:
            self._cluster.answer_new_server(self.name, route[1].decode(), body)
        else:
            self._check_reply(body)
            self._checkers.replied(self.name, route, body)
            self._cluster.answer(route, body)

    def _check_reply(self, body: bytes) -> None:
        """Check a reply that the server sends directly, not through the broker (replication.md §13, I7)."""
        data = read_reply(body)[1]
        # A success that names a log index is given to the checkers in the form of an answer to the broker.
        if data.get("status") in ("OK", "sucesso") and "index" in data:
            self._checkers.answered(self.name, Answers(broker="", items=(AnswerItem(1, "ok", data["index"], body),)))
