"""The stage of a puzzle: only the messages that matter wait for the player.

Theory of operation. Entries, promises, and the client's requests and replies wait until the player delivers or drops
them. *Routine* messages, such as heartbeats and pre-votes, arrive by themselves. They are lost while another message
waits on their way, so a player who holds a message back also holds back the heartbeats behind it. A retransmission of a
waiting message is lost too. A real network may do all of this, so every game is a possible run of the servers.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial

import msgspec

from coreto.core.effects import Halt, Persist, Publish, Route
from coreto.core.interfaces import DamageError
from coreto.core.settings import DEFAULTS
from coreto.journal.events import Event
from coreto.simulator.checkers import Checkers
from coreto.simulator.cluster import CLUSTER, Asked, Server, Synced
from coreto.simulator.puzzles.board import Content, Note, log_of, role_of, tiles_in
from coreto.simulator.script_stage import FLOW_ROUNDS_MAX, ONE_BATCH, Stage
from coreto.simulator.script_text import kind_of
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.log import Epoch
from coreto.wire.peer import (
    Append,
    AppendAccepted,
    AppendRejected,
    Entries,
    Fetch,
    Forward,
    ForwardReply,
    Prepare,
    Promise,
    StaleEpoch,
)
from coreto.wire.publication import SERVERS_TOPIC, read_publication

CLIENT, CHANNEL = "ana", "geral"
TEXTS = ("pizza", "samba", "sushi", "tango")
"""What the client writes, in this order. The words are the same in both languages."""
STEP_SECONDS = 0.05
"""Virtual seconds between two deliveries of routine messages while time runs."""
WAIT_SECONDS_MAX = 8.0
"""Time runs for at most this long in one move; longer than any time-out of an election."""
CALM_SECONDS = 1.2 * DEFAULTS.quorum_timeout
"""If no election can begin, any other time-out of a server expires within this time."""
_ROUTE = b"player"


class Letter(msgspec.Struct, eq=False):
    """A message that waits for the player."""

    number: int
    slot: int
    content: Content
    arrive: Callable[[], None]


class Write(msgspec.Struct):
    """A chat message of the client."""

    server: str
    sent_at: float = 0.0
    state: str = "waiting"
    confirmed_in: Epoch | None = None
    """The epoch of the coordinator that gave the ✓."""


class _Lenient(Checkers):
    """Without a rule, an invariant breaks some moves before a user could notice, and the game must go on."""

    def _fail(self, invariant: str, text: str) -> None:
        pass


class PuzzleStage(Stage):
    """Servers with an elected coordinator and a channel, and one client."""

    def __init__(self, count: int, flags: Collection[str], *, is_checked: bool) -> None:
        """`flags`: see docs/design/scripts.md. `is_checked`: whether a broken invariant raises `ViolationError`."""
        batch_bytes = ONE_BATCH if "small" in flags else DEFAULTS.batch_bytes
        super().__init__(msgspec.structs.replace(DEFAULTS, preempt=False, spare_delay=0.0, batch_bytes=batch_bytes))
        self.checkers_type = Checkers if is_checked else _Lenient
        self._flags = flags
        self.letters: list[Letter] = []
        self.writes: dict[str, Write] = {}
        self.notes: list[Note] = []
        self._routine: list[Callable[[], None]] = []
        self._posted = 0
        names = [f"s{number}" for number in range(1, count + 1)]
        self.add_cluster(CLUSTER, names, {name: rank for rank, name in enumerate(names, 1)})
        self.start()
        self.run(2 * DEFAULTS.call_round)
        self.clients.ask(CLIENT, "login", {"user": CLIENT}, names[-1])
        self.clients.ask(CLIENT, "channel", {"user": CLIENT, "channel": CHANNEL}, names[-1])
        self.run(DEFAULTS.heartbeat)

    # Messages between servers.

    def carry(self, source: str, target: str, message: msgspec.Struct, arrive: Callable[[], None]) -> None:
        if not self._is_open(source, target):
            return
        if content := self._content(source, target, message):
            self._post(content, arrive)
        elif isinstance(message, AppendRejected):
            self.notes.append(Note("mismatch", source, target))
            self._routine.append(arrive)
        elif not any((one.content.source, one.content.target) == (source, target) for one in self.letters):
            self._routine.append(arrive)

    def _content(self, source: str, target: str, message: msgspec.Struct) -> Content | None:
        """Return None for a routine message."""
        content = partial(Content, source, target, kind_of(message))
        match message:
            case Append() | Entries() if message.batches:
                return content(message.epoch.counter, tiles_in(message.batches))
            case AppendAccepted() if self._is_news(message, self.servers[target]):
                held = tuple(tile for tile in log_of(self.servers[target]) if tile.index <= message.match)
                return content(message.epoch.counter, held[-1:])
            case Promise():
                return content(message.epoch.counter, log_of(self.servers[source])[-1:])
            case Prepare() | Fetch():
                return content(message.epoch.counter)
            case StaleEpoch():
                return content(message.promised.counter)
            case Forward() | ForwardReply():
                return content()
        return None

    def _is_news(self, ack: AppendAccepted, target: Server) -> bool:
        coordinator_state = target.node.replica.coordinator_state if target.node else None
        if coordinator_state is None or coordinator_state.epoch != ack.epoch:
            return False
        return ack.match > max(coordinator_state.commit_index, coordinator_state.match_index(ack.sender))

    def _is_open(self, source: str, target: str) -> bool:
        return not self.is_cut(source, target) and (target == CLIENT or self.servers[target].is_up)

    def _post(self, content: Content, arrive: Callable[[], None]) -> None:
        if all(letter.content != content for letter in self.letters):
            self._posted += 1
            slot = min({*range(len(self.letters) + 1)} - {letter.slot for letter in self.letters})
            self.letters.append(Letter(self._posted, slot, content, arrive))

    def show(self, name: str, what: str | Persist | Synced | Halt | DamageError | Event) -> None:
        if isinstance(what, Halt):
            self.notes.append(Note("halted", name, what.reason.code))

    # The client.

    def write(self, server: str) -> None:
        text = TEXTS[len(self.writes)]
        self.writes[text] = Write(server)
        self._send(text, "request")

    def _send(self, text: str, kind: str) -> None:
        write = self.writes[text]
        write.sent_at = self.world.now
        data = {"user": CLIENT, "channel": CHANNEL, "message": text, "id": text}
        asked = Asked((_ROUTE, text.encode()), write_request("publish", data, 1, self.world.now))
        if self._is_open(CLIENT, write.server):
            self._post(
                Content(CLIENT, write.server, kind, text=text), partial(self.servers[write.server].receive, asked)
            )

    def _unanswered(self) -> list[str]:
        """Return the texts that the client will send again."""
        return [text for text, write in self.writes.items() if "retries" in self._flags and not write.confirmed_in]

    def answer(self, route: Route, body: bytes) -> None:
        if route[0] != _ROUTE:
            return
        text, reply = route[1].decode(), read_reply(body)[1]
        epoch = None if reply.get("status") == "erro" else Epoch(reply["epoch"], reply["epoch_id"])
        self._reply(self.writes[text].server, text, epoch)

    def publish(self, source: str, publication: Publish) -> None:
        """As in the chat, a message also gets its ✓ when it appears in the channel."""
        node = self.servers[source].node
        if node is not None and publication.topic != SERVERS_TOPIC.encode():
            text = read_publication(publication.topic, publication.body).message
            if text in self.writes and not self.writes[text].confirmed_in:
                self._reply(source, text, node.replica.epoch)

    def _reply(self, source: str, text: str, epoch: Epoch | None) -> None:
        write, state = self.writes[text], "confirmed" if epoch else "failed"

        def arrive() -> None:
            if not write.confirmed_in:
                write.state, write.confirmed_in = state, epoch
                self.notes.append(Note(state, CLIENT, text))

        self._post(Content(source, CLIENT, state, text=text), arrive)

    # Disks and time.

    def is_writing(self, server: Server) -> bool:
        """Whether the disk of this server waits for the player."""
        node = server.node
        if "slow-disks" not in self._flags or node is None or not server.has_unsynced:
            return False
        return any(tile.text and tile.index > node.log.durable_index for tile in log_of(server))

    def finish_writing(self, server: Server) -> None:
        while server.has_unsynced:
            server.sync()

    def run_routine(self) -> None:
        """Deliver the routine messages, and finish the writes that do not wait for the player."""
        for _ in range(FLOW_ROUNDS_MAX):
            self.greet()
            due = [
                one for one in self.servers.values() if one.has_unsynced and not (one.paused or self.is_writing(one))
            ]
            arrivals, self._routine = [*(server.sync for server in due), *self._routine], []
            if not arrivals:
                self.letters = [one for one in self.letters if self._is_open(one.content.source, one.content.target)]
                return
            for arrive in arrivals:
                arrive()
        raise AssertionError("the routine messages of this moment cause each other without end")

    def flow(self) -> None:
        self.run_routine()
        while self.letters:
            self.letters.pop(0).arrive()
            self.run_routine()

    def wait(self) -> None:
        """Let time run until a disk finishes, a message that matters is sent, or a server changes its role."""
        if writing := list(filter(self.is_writing, self.servers.values())):
            for server in writing:
                self.finish_writing(server)
            return
        began, before = self.world.now, self._progress()
        while self._progress() == before:
            waited = self.world.now - began
            if waited >= WAIT_SECONDS_MAX or (waited >= CALM_SECONDS and not self._expects_timeout()):
                self.notes.append(Note("held" if self.letters else "calm" if self.coordinators() else "no_majority"))
                return
            self.world.run_until(self.world.now + STEP_SECONDS)
            for text in self._unanswered():
                if self.world.now >= self.writes[text].sent_at + DEFAULTS.client_attempt:
                    self._send(text, "retry")
            self.run_routine()

    def _progress(self) -> tuple[int, list[str]]:
        return self._posted, [role_of(server.node) for server in self.servers.values()]

    def _expects_timeout(self) -> bool:
        """Whether the client will retry, a server may step down, or a majority may hold an election."""
        nodes = {name: server.node for name, server in self.servers.items() if server.node is not None}
        deaf = [name for name, node in nodes.items() if not node.replica.has_live_coordinator(self.world.now)]
        may_elect = any(2 * sum(not self.is_cut(one, other) for other in deaf) > len(self.servers) for one in deaf)
        is_unheard = any(
            node.replica.role.value != "follower"
            and not (
                node.replica.coordinator_state
                and node.replica.coordinator_state.check_quorum.active_within(CALM_SECONDS / 2, self.world.now)
            )
            for node in nodes.values()
        )
        return may_elect or is_unheard or bool(self._unanswered())
