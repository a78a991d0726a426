"""The virtual cluster: servers, broker and reference, and the network between them.

Theory of operation. Servers, broker and reference behave the same in every virtual cluster. A subclass of `Cluster`
decides *when* something happens: at random (`random_cluster`), or by the commands of a script (`script_stage`). The
subclass decides when a message arrives (`carry`), when a role handles its input (`soon`), and when a write is on disk
(`schedule_sync`).

Words used here:

- The *broker* passes the requests of clients to the servers. The *reference* lists the servers, and gives each its rank
  in elections. A *role* is any of these programs.
- A *replica* is one data folder of a server: `s1` with a new disk is a new replica. An *incarnation* is one run of a
  server's state machines, from loading the disk until they lose their memory.
- In one *turn*, a role handles its queued inputs and its expired timers. Its state machine does no I/O, but returns
  *effects* (send this, write that), which this module performs.
- A *route* is the return address of a request. Its first part names the sender.
- The *stream* stands for NATS JetStream, which holds the log in some runs.
- The *checkers* watch the servers, and end the run if an invariant is violated.

Codes such as D4 and I7 are rules and invariants of docs/design/replication.md.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Protocol

import msgspec

from coreto.core.application_clock import ApplicationClock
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
from coreto.journal.sink import Sink
from coreto.recording.traffic import ServerTraffic
from coreto.simulator.checkers import Checkers
from coreto.simulator.disk import Disk
from coreto.simulator.fault_profile import Profile
from coreto.simulator.journal import Journal
from coreto.simulator.virtual_time import CLOCK_START, Alarm, World
from coreto.texts import N_, Catalogue
from coreto.wire.broker_messages import AnswerItem, Answers, BackendMessage
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.log import Batch, Config
from coreto.wire.peer import PeerMessage, write_peer
from coreto.wire.services import TEACHER, ListServers, Request

BROKER, REFERENCE, STREAM = "broker", "reference", "stream"
"""The senders and receivers that are not servers or clients."""
CLUSTER = "sim"
"""The id of the cluster that the broker and the reference serve."""
REPLICA_PREFIX = "r-"
"""The replica id of `s1` is `r-s1`."""
CLOCK_ERROR_MAX = 5.0
"""Maximum error of a computer's clock when a server starts, in seconds."""
DRIFT_PPM_MAX = 300.0
"""Maximum drift of a computer's clock, in ppm."""
HINT_DELAY = 0.05
"""Seconds until a broken connection is noticed."""
TIMER_MIN = 0.0005
"""Minimum delay of a timer, in seconds, so that virtual time always advances."""
JOIN_AGAIN_AFTER = 1.0
"""Seconds until the operator starts a new server again that has found no cluster."""
NEW_SERVER = b"new server"
"""The first part of the route of a request from a server that searches for its cluster. The second is its name."""


class ConnectionBroken(msgspec.Struct, frozen=True):
    """Notifies a server that its connection to the replica `peer` broke."""

    peer: str


class Synced(msgspec.Struct, frozen=True):
    """Reports that a server's write is on disk."""

    persist: Persist


class RankReply(msgspec.Struct, frozen=True, tag="rank"):
    """The reference's reply with the rank of a server."""

    rank: int


class ListReply(msgspec.Struct, frozen=True, tag="listed"):
    """The reference's reply with the list of servers."""

    rows: list[dict[str, Any]]


class MembersReply(msgspec.Struct, frozen=True):
    """A server's reply to a new server that searches for its cluster."""

    data: dict[str, Any]


class DirectRequest(msgspec.Struct, frozen=True):
    """A client's request that a server receives directly, not through the broker. The reply goes to `route`."""

    route: Route
    raw: bytes
    source: str = TEACHER


class StreamChanged(msgspec.Struct, frozen=True):
    """Notifies a server that the stream that holds the log has new messages."""


Input = (
    PeerMessage
    | BackendMessage
    | ConnectionBroken
    | RankReply
    | ListReply
    | MembersReply
    | DirectRequest
    | StreamChanged
)


class Client(Protocol):
    """The interface through which a client receives replies."""

    def on_answer(self, route: Route, body: bytes) -> None: ...

    def on_broken(self) -> None:
        """Handle a broken connection to the broker. Unanswered requests will get no reply."""


class BrokerPort(Protocol):
    """What the network and the faults need of the broker (`simulator.broker`)."""

    @property
    def is_up(self) -> bool: ...

    def start(self) -> None: ...

    def crash(self) -> None: ...

    def on_request(self, route: Route, raw: bytes) -> None: ...

    def on_message(self, link: bytes, message: BackendMessage) -> None: ...

    def on_unsent(self, link: bytes, message: BackendMessage) -> None: ...


class ReferencePort(Protocol):
    """What the network and the faults need of the reference (`simulator.reference`)."""

    @property
    def is_up(self) -> bool: ...

    def start(self) -> None: ...

    def crash(self, *, forgets: bool) -> None: ...

    def on_request(self, source: str, raw: bytes) -> None: ...

    def listed(self) -> list[str]: ...


class VirtualRole(ABC):
    """A server or the broker of a virtual cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._world = cluster.world
        self._is_turn_scheduled = False
        self._alarm = Alarm(cluster.world, self._schedule_turn)

    def _schedule_turn(self) -> None:
        if not self._is_turn_scheduled:
            self._is_turn_scheduled = True
            self._cluster.soon(self._turn)

    @abstractmethod
    def _turn(self) -> None:
        """Handle the input and the expired timers, and perform the effects."""


class Server(VirtualRole):
    """One server with its disk. Each time it starts, it runs a new `Node`.

    It is in one of four states. At most one of the three fields is set:

        down        none
        searching   `_discovery`: the disk is empty, and the server looks for its cluster
        repairing   `repair`: the log is damaged, and the server asks its peers for the lost entries
        serving     `node`
    """

    def __init__(self, cluster: Cluster, disk: Disk, checkers: Checkers) -> None:
        super().__init__(cluster)
        self._checkers = checkers
        self._random = cluster.world.stream(f"server {disk.name}")
        self.wall = CLOCK_START
        """Difference between the wall clock and the monotonic clock of the server's computer, in seconds."""
        self._drift = cluster.world.stream(f"drift {disk.name}").uniform(-DRIFT_PPM_MAX, DRIFT_PPM_MAX)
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
        """Become a candidate now, without a bully round."""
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
            self._discovery = ClusterDiscovery(self._world.now)
        else:
            machine = self._startup.begin(self.disk.start(), self._new_environment(), self._world.now)
            if isinstance(machine, Repair):
                self.repair = machine
            else:
                self._attach(machine)
        self._schedule_turn()

    def _new_environment(self) -> Environment:
        """Give the server the clocks, the recorder and the random numbers of a new incarnation."""
        profile = self._cluster.profile
        self.wall = CLOCK_START + self._cluster.slept + self._random.uniform(-CLOCK_ERROR_MAX, CLOCK_ERROR_MAX)
        self.clock = ApplicationClock(self.wall)
        self.clock.drift(self._world.now, self._drift)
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
        node.replica.reports.is_watched = False  # a seed must give the same run with a journal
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
        if self.is_up and not self.paused:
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
        now = self._world.now
        node = self.node
        repair = self.repair
        if node is not None:
            node.wake(now, now + self.wall)
            for item in inputs:
                self._handle_input(node, item, now)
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
        """Take a turn as a server with an empty disk (replication.md M1)."""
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
        elif discovery.has_timed_out(self._world.now):
            self.crash(reason="crashed")
            self._world.after(JOIN_AGAIN_AFTER, self._start_if_down)
        else:
            self._ask_for_cluster_if_due(discovery)
            self._set_alarm(discovery.deadline())

    def _ask_for_cluster_if_due(self, discovery: ClusterDiscovery) -> None:
        broker = self._cluster.broker
        if discovery.begin_round_if_due(self._world.now, reaches_broker=broker is not None and broker.is_up):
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
            if traffic is not None:
                traffic.from_peer(item, was_handled=was_handled)
        elif isinstance(item, BackendMessage):
            node.on_backend(item, now)
            if traffic is not None:
                traffic.from_broker(item)
        elif isinstance(item, DirectRequest):
            node.on_request(item.route, item.raw, now, source=item.source)
            if traffic is not None:
                traffic.from_direct_client(item.raw)
        elif isinstance(item, RankReply):
            node.on_rank(item.rank, now)
        elif isinstance(item, ListReply):
            node.on_list(item.rows, now)
        elif isinstance(item, StreamChanged):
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
        now = self._world.now
        node.flush(now)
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
        for effect in repair.take(self._world.now):
            self._perform(effect)
        if repair.done and not self._unsynced:
            self._cluster.show(self.name, N_("{who} has repaired its log and is restarting"))
            self.repair = None
            self._boot()
        else:
            self._set_alarm(repair.deadline())

    def _set_alarm(self, moment: float) -> None:
        self._alarm.set(max(moment, self._world.now + TIMER_MIN))

    # The disk.

    @property
    def has_unsynced(self) -> bool:
        return bool(self._unsynced)

    @property
    def is_sync_due(self) -> bool:
        """Whether it is time to finish the oldest write."""
        return bool(self._unsynced) and not self.paused and self._world.now >= self._unsynced[0][0]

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

    def _write(self, persist: Persist) -> None:
        """Begin a write. It takes a random time, after the writes before it have finished."""
        profile = self._cluster.profile
        starts_at = self._unsynced[-1][0] if self._unsynced else self._world.now
        done_at = starts_at + self._random.uniform(profile.sync_low, profile.sync_high) + self.sync_seconds
        self._unsynced.append((done_at, persist))
        self._cluster.schedule_sync(done_at, self.sync_due)

    def _sync_oldest(self) -> None:
        _, persist = self._unsynced.popleft()
        self.disk.sync(persist)
        self._cluster.show(self.name, Synced(persist))
        if self.node is not None:
            self.node.persisted(persist.number, self._world.now)
            self._finish_turn(self.node)
        elif self.repair is not None:
            self.repair.persisted(persist.number, self._world.now)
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
            case Reload():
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
            self._cluster.answer(route, body)

    def _check_reply(self, body: bytes) -> None:
        """Check a reply that the server sends directly, not through the broker (replication.md §13, I7)."""
        data = read_reply(body)[1]
        # A success that names a log index is given to the checkers in the form of an answer to the broker.
        if data.get("status") in ("OK", "sucesso") and "index" in data:
            self._checkers.answered(self.name, Answers(broker="", items=(AnswerItem(1, "ok", data["index"], body),)))


class Cluster(ABC):
    """A virtual cluster: the network, the servers, the broker, the reference and the clients."""

    def __init__(self, world: World, profile: Profile, sink: Sink | None = None) -> None:
        """`sink` receives the journal."""
        self.world = world
        self.journal = None if sink is None else Journal(world, sink)
        self.profile = profile
        self._random = world.stream("network")
        self.servers: dict[str, Server] = {}
        self.slept = 0.0
        """Seconds for which the computers have slept."""
        self.broker: BrokerPort | None = None
        self.reference: ReferencePort | None = None
        self.stream: list[tuple[Batch, ...]] = []
        """The messages of the stream that holds the log; empty if the servers keep the log on their disks."""
        self._clients: dict[bytes, Client] = {}
        self._sources: dict[bytes, str] = {}
        """The address of each client's computer, or `TEACHER`, by the client's name."""
        self._break_counts: Counter[bytes] = Counter()
        """How often each client's connection broke."""
        self._cuts: set[tuple[str, str]] = set()
        """The directions (source, target) in which all messages are dropped."""
        self._folder_counts: dict[str, int] = {}
        """How many data folders each server name has had."""
        self._servers_by_address: dict[str, Server] = {}
        """The server at each address."""
        self._incarnation_count = self._address_count = 0
        self.watchers: list[Callable[[str, bool], None]] = []
        """Called with the name of each role that starts or ends, and whether it runs now."""

    # Timing.

    @abstractmethod
    def carry(self, source: str, target: str, message: msgspec.Struct, arrive: Callable[[], None]) -> None:
        """Deliver a message by calling `arrive`. The message might be lost."""

    @abstractmethod
    def carry_reliably(self, arrive: Callable[[], None]) -> None:
        """Like `carry`, but the message is never lost."""

    @abstractmethod
    def soon(self, turn: Callable[[], None]) -> None:
        """Call `turn` as soon as every input that is due at this moment has arrived."""

    @abstractmethod
    def schedule_sync(self, moment: float, sync: Callable[[], None]) -> None:
        """Call `sync` at `moment` or later."""

    @abstractmethod
    def publish(self, source: str, publication: Publish) -> None:
        """Send a publication to every subscriber. The publication might be lost."""

    def is_noticed(self) -> bool:
        """Draw at random whether the broker or a client notices a broken connection without a timeout."""
        return self.happens(self.profile.hints)

    def happens(self, chance: float) -> bool:
        """Return True with this probability."""
        return chance > 0 and self._random.random() < chance

    @abstractmethod
    def show(self, name: str, happening: str | Persist | Synced | Halt | DamageError | Event) -> None:
        """Show what happened at the server `name`. If `happening` is a string, it is a translatable message, in which
        `{who}` stands for the server's name."""

    # Servers.

    def blank_disk(self, name: str, cluster: str, initial_config: Config) -> Disk:
        """Return the empty data folder of a new replica. The second replica with the name `s1` has the id `r-s1-2`."""
        count = self._folder_counts.get(name, 0) + 1
        self._folder_counts[name] = count
        suffix = f"-{count}" if count > 1 else ""
        return Disk(name, REPLICA_PREFIX + name + suffix, cluster, initial_config)

    def started(self, name: str) -> None:
        if self.journal is not None:
            self.journal.started(name)
        for watcher in self.watchers:
            watcher(name, True)

    def ended(self, name: str, reason: str = "killed") -> None:
        if self.journal is not None:
            self.journal.ended(name, reason)
        for watcher in self.watchers:
            watcher(name, False)

    def crashed(self, server: Server) -> None:
        """Report the broken connections of a crashed server to the other servers."""
        notice = ConnectionBroken(server.disk.replica)
        for peer in self.servers.values():
            if peer is not server and self.happens(self.profile.hints):
                self.world.after(HINT_DELAY, partial(peer.receive, notice))

    def random_for_incarnation(self) -> Random:
        """Return the random generator for the next server that starts."""
        self._incarnation_count += 1
        return self.world.stream(f"life {self._incarnation_count}")

    def give_address(self, server: Server) -> None:
        """Give a server its address. If servers look up the addresses of their peers (`Profile.looks_up_peers`), each
        call gives it a new one."""
        self._servers_by_address.pop(server.address, None)
        if self.profile.looks_up_peers:
            self._address_count += 1
        server.address = f"sim://{server.name}:{self._address_count}"
        self._servers_by_address[server.address] = server

    def server_living_at(self, address: str) -> Server | None:
        return self._servers_by_address.get(address)

    def server_at(self, link: bytes) -> Server | None:
        """Return the serving server that has this connection to the broker, or None if the connection is an old one."""
        server = self.servers[link.decode().partition("/")[0]]
        return server if server.link == link and server.node is not None else None

    # Network.

    def cut(self, source: str, target: str) -> None:
        if self.journal is not None and (source, target) not in self._cuts:
            self.journal.cut(source, target, on=True)
        self._cuts.add((source, target))

    def heal(self) -> None:
        if self.journal is not None:
            for source, target in sorted(self._cuts):
                self.journal.cut(source, target, on=False)
        self._cuts.clear()

    def is_cut(self, source: str, target: str) -> bool:
        """Whether all messages from `source` to `target` are dropped."""
        return (source, target) in self._cuts

    def send_peer(self, source: str, target: str, message: PeerMessage) -> None:
        self.carry(source, target, message, partial(self.servers[target].receive, message))

    def send_broker(self, source: str, message: BackendMessage) -> None:
        if self.broker is not None:
            arrive = partial(self.broker.on_message, self.servers[source].link, message)
            self.carry(source, BROKER, message, arrive)

    def send_server(self, link: bytes, message: BackendMessage) -> None:
        """Send a message from the broker to the server whose connection has the id `link`."""
        self.carry(BROKER, link.decode().partition("/")[0], message, partial(self._deliver_to_server, link, message))

    def _deliver_to_server(self, link: bytes, message: BackendMessage) -> None:
        server = self.server_at(link)
        if server is not None:
            server.receive(message)

    def append_stream(self, after: int, batches: tuple[Batch, ...]) -> None:
        """Append the sender's batches to the stream that holds the log, and notify every server. `after` is the number
        of messages that the sender has read. If the stream has more, do nothing."""
        if after == len(self.stream):
            self.stream.append(batches)
            for server in self.servers.values():
                self.carry_reliably(partial(server.receive, StreamChanged()))

    def ask_reference(self, source: str, request: Request) -> None:
        if self.reference is not None:
            self.carry(source, REFERENCE, request, partial(self.reference.on_request, source, self._encode(request)))

    def ask_member(self, source: str, address: str, request: Request) -> None:
        """Send the request of a new server to the server at an address, if there is one."""
        if member := self.server_living_at(address):
            direct_request = DirectRequest((NEW_SERVER, source.encode()), self._encode(request))
            self.carry(source, member.name, request, partial(member.receive, direct_request))

    def answer_new_server(self, source: str, target: str, body: bytes) -> None:
        _service, data = read_reply(body)
        reply = MembersReply(data)
        self.carry(source, target, reply, partial(self.servers[target].receive, reply))

    def _encode(self, request: Request) -> bytes:
        fields = {key: getattr(request, key) for key in request.__struct_fields__}
        return write_request(str(request.__struct_config__.tag), fields, 1, self.world.now)

    def answer_server(self, name: str, answer: RankReply | ListReply) -> None:
        self.carry(REFERENCE, name, answer, partial(self.servers[name].receive, answer))

    # Clients.

    def join(self, name: str, client: Client, source: str = "") -> None:
        """Register a client. It receives the replies that are addressed to `name`. `source`: the address of its
        computer, or `TEACHER`."""
        self._clients[name.encode()] = client
        self._sources[name.encode()] = source

    def source_of(self, route: Route) -> str:
        return self._sources.get(route[0].partition(b"/")[0], "")

    def request(self, route: Route, raw: bytes) -> None:
        """Send a client's request to the broker."""
        assert self.broker is not None
        self.carry_reliably(partial(self.broker.on_request, (self._routing_id(route[0]), *route[1:]), raw))

    def request_at(self, address: str, route: Route, raw: bytes) -> None:
        """Send a client's request directly to the server at an address, if there is one."""
        if server := self.server_living_at(address):
            request = DirectRequest((self._routing_id(route[0]), *route[1:]), raw, self.source_of(route))
            self.carry_reliably(partial(server.receive, request))

    def answer(self, route: Route, body: bytes) -> None:
        """Send a reply to a client. The reply is lost if the connection is broken."""
        self.carry_reliably(partial(self._answer_client, route, body))

    def _answer_client(self, route: Route, body: bytes) -> None:
        name = route[0].partition(b"/")[0]
        client = self._clients.get(name)
        if client is not None and route[0] == self._routing_id(name):
            client.on_answer((name, *route[1:]), body)

    def _routing_id(self, client: bytes) -> bytes:
        """Return the id of a client's current connection: `c0`, or `c0/2` after two breaks. A reply to an older id is
        lost."""
        break_count = self._break_counts[client]
        return client + f"/{break_count}".encode() if break_count else client

    def break_connection(self, random: Random) -> None:
        """Break the connection of a random client, which then reconnects."""
        name = random.choice(sorted(self._clients))
        self._break_counts[name] += 1
        self._clients[name].on_broken()

    def crash_broker(self) -> None:
        """Stop the broker immediately, which breaks the connection of every client."""
        assert self.broker is not None
        self.broker.crash()
        for client in self._clients.values():
            client.on_broken()
