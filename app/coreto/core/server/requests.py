"""The open requests of a server. Each gets exactly one reply (replication.md §7, §8).

Theory of operation. A request arrives through the broker, from a peer that forwards it, or directly at the server's own
port. The coordinator proposes a write. A follower forwards the write to the coordinator. If no coordinator is known,
the server keeps the write for a while. A read is answered as soon as enough of the log is applied.

Replies must be true. A write gets `ok` or `refused` only after its log entry was applied. `no_quorum`,
`no_coordinator`, `overloaded` and `bad_request` are *definite* refusals: this copy of the request is not in the log and
never will be. Once a write may be in the log, the only possible replies are `ok`, `refused` and `unknown`.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum
from typing import Any

import msgspec

from coreto.core.chat.chat import AppliedEntry, Chat
from coreto.core.chat.commands import command_for
from coreto.core.chat.moderation import Moderation
from coreto.core.chat.reads import answer_read, decision_details, is_past_the_end
from coreto.core.chat.receiver_warning import warn_about_receiver
from coreto.core.chat.replies import error_data, outcome_data, refusal_data
from coreto.core.chat.word_index import Indexer
from coreto.core.consensus.context import Context
from coreto.core.consensus.outbox import Origin, PeerOrigin
from coreto.core.deadlines import Deadlines
from coreto.core.interfaces import SharedLog
from coreto.core.server.teacher_decisions import DECISION_KINDS, TeacherDecisions
from coreto.core.server.uncertain_writes import UncertainWrites
from coreto.core.settings import BATCH_ENTRIES_MAX, REQUESTS_HELD_MAX
from coreto.wire.log import EPOCH_ZERO, Command, Epoch, ModerateCommand, RequestKey
from coreto.wire.peer import Forward, ForwardReply
from coreto.wire.refusal import RefusalError
from coreto.wire.services import TEACHER, DirectText, Incoming, Moderate, Refused

DEFINITE_REFUSALS = frozenset({"no_quorum", "no_coordinator", "overloaded", "bad_request"})
"""Codes of definite refusals: the refused copy is certainly not in the log."""

INCARNATION_SHIFT = 32
"""Bits for the number of requests between two restarts."""

LOST_SESSION = "lost_start"
"""Code for a broker whose run number is no longer in the log. The broker must request a new one."""

FINAL_CODES = frozenset({"ok", "refused"})
"""For a write, these codes mean that its log entry was applied."""


class RequestState(Enum):
    """The state of an open request."""

    HELD = "held"
    PROPOSED = "proposed"
    FORWARDED = "forwarded"
    READING = "reading"


class PendingRequest(msgspec.Struct, eq=False):
    """One open request."""

    number: int
    origin: Origin
    incoming: Incoming
    key: RequestKey | None
    deadline: float
    min_index: int
    state: RequestState = RequestState.HELD
    command: Command | None = None
    sent_to: str = ""
    sent_in: Epoch = EPOCH_ZERO
    """The epoch in which the request was forwarded."""
    attempt: int = 0
    """The number of the latest FORWARD of this request."""
    refused_by: tuple[str, Epoch] | None = None
    """The coordinator that refused the request, and the epoch. In this epoch, the request is not sent to this
    coordinator again."""
    hold_until: float = 0.0
    """When to stop waiting for a coordinator, or 0 before the first wait."""
    doubtful: bool = False
    """Whether the request may be in the log, because a FORWARD was not answered."""
    due: float = 0.0
    """When the timer of the request expires."""
    question: int = 0
    """For a linear read or a forbidden write: the number that `SharedLog.start_read_index` returned."""
    asked_in: Epoch = EPOCH_ZERO
    """For a forbidden write: the epoch in which the majority was asked."""


class RequestTable:
    """The table of open requests."""

    def __init__(self, context: Context, shared: SharedLog, chat: Chat, indexer: Indexer) -> None:
        self._name = context.identity.name
        self._shared = shared
        self._log = context.log
        self._chat = chat
        self._indexer = indexer
        self._outbox = context.outbox
        self._settings = context.settings
        self._catalogue = context.catalogue
        self._moderation = Moderation(chat.tables)
        self._decisions = TeacherDecisions(shared, context.log, chat)
        self._open: dict[int, PendingRequest] = {}
        self._held: dict[int, PendingRequest] = {}
        self._reading: dict[int, PendingRequest] = {}
        self._forwarded: dict[int, PendingRequest] = {}
        self._proposed: dict[int, PendingRequest] = {}
        self._to_propose: list[PendingRequest] = []
        self._deadlines: Deadlines[int] = Deadlines(self._open.__contains__)
        self._count = context.identity.incarnation << INCARNATION_SHIFT
        """The latest request number. A restart does not reuse numbers, because a RESULT may arrive late."""
        self._doubts = UncertainWrites()
        self._own_start = 0
        """The start number for writes without a deduplication key, or 0 until this server has proposed one."""
        self._own_n = 0

    # Input.

    def take(
        self,
        origin: Origin,
        incoming: Incoming,
        key: RequestKey | None,
        left: float,
        min_index: int,
        now: float,
    ) -> None:
        """Accept a request to write or read chat data. The request must be answered within `left` seconds."""
        self._count += 1
        wanted = max(min_index, incoming.min_index)
        item = PendingRequest(self._count, origin, incoming, key, now + left, wanted)
        if isinstance(incoming.request, Refused):
            self._finish(item, "bad_request", refusal_data(incoming.request, self._catalogue))
        elif len(self._open) >= REQUESTS_HELD_MAX:
            self._fail(item, "overloaded")
        elif incoming.is_write:
            self._open[item.number] = item
            self._write(item, now)
        else:
            self._open[item.number] = item
            self._read(item, now)

    def on_result(self, message: ForwardReply, now: float) -> None:
        """Handle the coordinator's answer to a FORWARD."""
        item = self._forwarded.get(message.number)
        if item is None or item.sent_to != message.sender:
            return
        if (
            message.code not in DEFINITE_REFUSALS
            or not item.incoming.is_write
            or (message.code in ("bad_request", "overloaded") and not item.doubtful)
        ):
            self._finish(item, message.code, message.body, message.index)
        else:
            item.refused_by = (item.sent_to, item.sent_in)
            self._end_doubt(item)
            self._hold(item, now)

    def answer(self, executed: Iterable[AppliedEntry]) -> int:
        """Answer the requests whose entries were applied. Return the log index of the first successful write, or 0 if
        there is none."""
        first = 0
        for index, _entry, outcome in executed:
            item = self._proposed.pop(index, None)
            if item is None or item.number not in self._open:
                continue
            assert item.command is not None
            if outcome is None:
                self._fail_ignored(item, item.command.key.session_id)
                continue
            # A name may have been protected or freed since the attempt that stored a message.
            is_retried_message = outcome.position != index and item.command.kind == "message"
            command = self._command_at(outcome.position) if is_retried_message else item.command
            data = outcome_data(outcome, command, self._catalogue)
            if isinstance(command, ModerateCommand) and outcome.code == "ok":
                data |= decision_details(command, outcome.position, self._chat)
            self._finish(item, outcome.code, data, outcome.position)
            if outcome.code == "ok":
                first = first or index
        return first

    def _command_at(self, index: int) -> Command:
        command = self._log.entries_in_batch_of(index)[index].body
        assert isinstance(command, Command), index
        return command

    def _fail_ignored(self, item: PendingRequest, start: int) -> None:
        """Answer a write with an error, because its log entry was ignored."""
        known = self._chat.tables.get("starts", (start,)) is not None
        if not known and self._own_start == start:
            self._own_start = 0
        self._fail(item, "unknown" if known else LOST_SESSION)

    # Once in each iteration.

    def resume(self, now: float) -> None:
        """Continue the requests that are waiting for a coordinator, for a majority, or for entries to be applied."""
        if (self._proposed or self._to_propose or self._own_start) and not self._shared.is_coordinating:
            self._lose_proposals()
        if self._held and (self._shared.accepts_commands or self._coordinator()):
            for item in [item for item in self._held.values() if self._may_move_on(item)]:
                self._write(item, now)
        if self._held and self._shared.lacks_quorum(now):
            for item in list(self._held.values()):
                self._give_up(item, "no_quorum")
        if self._reading:
            for item in list(self._reading.values()):
                self._try_read(item)
        if self._forwarded:
            self._doubt_lost_forwards(now)

    @property
    def are_open(self) -> bool:
        """Whether any request has not been answered yet."""
        return bool(self._open)

    @property
    def has_proposals(self) -> bool:
        """Whether `propose` would do anything."""
        return bool(self._to_propose)

    def propose(self, now: float) -> None:
        if not self._to_propose:
            return
        items, self._to_propose = self._to_propose, []
        self._decisions.has_queued_decision = False
        for at in range(0, len(items), BATCH_ENTRIES_MAX):
            self._propose_batch(items[at : at + BATCH_ENTRIES_MAX], now)

    def tick(self, now: float) -> None:
        """Answer the requests whose time limit has passed."""
        for number in self._deadlines.pop_expired(now):
            item = self._open.get(number)
            if item is None or item.due > now:
                continue
            if item.state is RequestState.READING and now < item.deadline:
                self._forward_read(item, now)
            elif item.state is RequestState.HELD or not item.incoming.is_write:
                self._give_up(item, "no_coordinator")
            else:
                self._fail(item, "unknown")

    def deadline(self) -> float:
        return self._deadlines.earliest()

    def _set_due(self, item: PendingRequest, moment: float) -> None:
        item.due = moment
        self._deadlines.add(moment, item.number)

    # Writes.

    def _write(self, item: PendingRequest, now: float) -> None:
        self._held.pop(item.number, None)
        if self._shared.accepts_commands:
            if self._shared.lacks_quorum(now):
                self._give_up(item, "no_quorum")
            else:
                self._admit(item, now)
        elif self._shared.is_coordinating:
            self._hold(item, now)
        elif isinstance(item.origin, PeerOrigin):
            self._fail(item, "no_coordinator")
        elif self._coordinator() and self._may_move_on(item) and not (item.doubtful and item.key is None):
            self._forward(item, now)
        else:
            self._hold(item, now)

    def _admit(self, item: PendingRequest, now: float) -> None:
        """Propose a write, unless a decision of the teacher forbids it, or its name is somebody else's."""
        if isinstance(item.incoming.request, Moderate):
            if item.incoming.source == TEACHER:
                self._accept(item)
            else:
                self._refuse(item, RefusalError("teacher_only"))
        elif self._decisions.are_applied():
            self._judge(item, now)
        else:
            self._hold(item, now)

    def _judge(self, item: PendingRequest, now: float) -> None:
        try:
            self._chat.owners.check(item.incoming)
            if isinstance(request := item.incoming.request, DirectText) and request.warn:
                warn_about_receiver(request, item.incoming.source, self._chat, self._log)
            if self._moderation.has_decisions:
                self._moderation.check(item.incoming, _identify(item), now)
        except RefusalError as refusal:
            if self._chat.has_outcome(
                command_for(item.incoming, item.key or RequestKey(0, 0, 0), self._chat, self._log)
            ):
                self._accept(item)  # the log answers a retry with the outcome of the earlier attempt
            elif self._may_refuse(item, now):
                self._refuse(item, refusal)
            else:
                self._hold(item, now)
        else:
            self._accept(item)

    def _may_refuse(self, item: PendingRequest, now: float) -> bool:
        """Whether our state is current, as for a linear read. Otherwise another coordinator may have opened the class,
        or an entry that we have not applied may be an earlier attempt of this write."""
        if not self._shared.is_established:
            return False
        if item.asked_in != self._shared.epoch:
            item.asked_in, item.min_index = self._shared.epoch, self._log.last.index
            item.question = self._shared.start_read_index(now)
        if self._chat.applied < item.min_index or not self._shared.is_read_confirmed(item.question):
            return False
        return _identify(item) not in map(_identify, (*self._proposed.values(), *self._to_propose))

    def _accept(self, item: PendingRequest) -> None:
        if item.incoming.service in DECISION_KINDS:
            self._decisions.has_queued_decision = True
        item.state = RequestState.PROPOSED
        self._set_due(item, item.deadline)
        self._to_propose.append(item)

    def _refuse(self, item: PendingRequest, refusal: RefusalError) -> None:
        # For the broker it is like a malformed request: this copy is not in the log, and it sends no other.
        self._finish(item, "bad_request", error_data("refused", refusal.rule, self._catalogue, **refusal.fields))

    def _hold(self, item: PendingRequest, now: float) -> None:
        if item.doubtful and item.key is None:
            self._fail(item, "unknown")
            return
        item.state = RequestState.HELD
        item.sent_to = ""
        self._forwarded.pop(item.attempt, None)
        self._held[item.number] = item
        left = item.deadline - now
        item.hold_until = item.hold_until or now + min(self._settings.hold_max, left - self._settings.hold_reserve)
        if item.due != item.hold_until:
            self._set_due(item, item.hold_until)

    def _forward(self, item: PendingRequest, now: float) -> None:
        self._count += 1
        item.state, item.attempt = RequestState.FORWARDED, self._count
        self._forwarded[item.attempt] = item
        self._doubts.add(item.key if item.incoming.is_write else None, now)
        item.sent_to, item.sent_in = self._coordinator(), self._shared.epoch
        left = int((item.deadline - now) * 1000)
        self._set_due(item, item.deadline)
        self._outbox.send(
            item.sent_to,
            Forward(
                epoch=item.sent_in,
                number=item.attempt,
                key=item.key,
                incoming=item.incoming,
                left_ms=left,
                min_index=item.min_index,
            ),
        )

    def _doubt_lost_forwards(self, now: float) -> None:
        current = self._coordinator(), self._shared.epoch
        lost = [item for item in self._forwarded.values() if (item.sent_to, item.sent_in) != current]
        for item in lost:
            if item.incoming.is_write:
                item.doubtful = True
                self._hold(item, now)
            else:
                self._fail(item, "no_coordinator")

    def _lose_proposals(self) -> None:
        """Answer all proposed requests with an error, because we are no longer the coordinator."""
        for item in self._to_propose:
            if item.number in self._open:
                self._give_up(item, "no_coordinator")
        self._to_propose = []
        self._decisions.has_queued_decision = False
        for item in self._proposed.values():
            if item.number in self._open:
                self._fail(item, "unknown")
        self._proposed = {}
        self._own_start = 0

    def _propose_batch(self, items: list[PendingRequest], now: float) -> None:
        commands: list[Command] = []
        places: list[tuple[int, PendingRequest]] = []
        first = self._log.last.index + 1
        for item in items:
            if item.number not in self._open:
                continue
            if item.key is None:
                item.key = self._own_key(first, commands)
            item.command = command_for(item.incoming, item.key, self._chat, self._log)
            index = first + len(commands)
            if item.command.kind in DECISION_KINDS:
                self._decisions.proposed(index)
            self._doubts.add(item.key, now)
            places.append((index, item))
            commands.append(item.command)
        if commands:
            self._shared.propose(now, commands)
            self._proposed.update(places)

    def _own_key(self, first: int, commands: list[Command]) -> RequestKey:
        """Create a deduplication key for a write that arrived without one."""
        if not self._own_start:
            self._own_start = first + len(commands)
            commands.append(Command("open", RequestKey(0, 0, 0), text=self._name))
        self._own_n += 1
        # The write is proposed only once, which a `floor` above `n` says.
        return RequestKey(self._own_start, self._own_n, self._own_n + 1)

    # Reads.

    def _read(self, item: PendingRequest, now: float) -> None:
        item.state = RequestState.READING
        self._reading[item.number] = item
        if item.incoming.level == "session" and is_past_the_end(item.incoming.request, self._chat):
            # Either we are behind, or the channel was created again. Only the coordinator knows which.
            item.incoming = msgspec.structs.replace(item.incoming, level="linear")
        if item.incoming.level == "linear" and not self._start_linear(item, now):
            return
        self._try_read(item)
        if item.number in self._open:
            self._set_due(item, min(now + self._settings.read_wait, item.deadline))

    def _start_linear(self, item: PendingRequest, now: float) -> bool:
        if not self._shared.is_established:
            self._forward_read(item, now)
            return False
        item.min_index = max(item.min_index, self._shared.commit_index)
        item.question = self._shared.start_read_index(now)
        return True

    def _try_read(self, item: PendingRequest) -> None:
        if item.incoming.level != "local" and self._chat.applied < item.min_index:
            return
        if item.incoming.level == "linear":
            if not self._shared.is_established:
                self._give_up(item, "no_coordinator")
                return
            if not self._shared.is_read_confirmed(item.question):
                return
        data = answer_read(item.incoming, self._chat, self._log, self._indexer, self._catalogue)
        self._finish(item, "ok", {**data, "index": self._chat.applied}, self._chat.applied)

    def _forward_read(self, item: PendingRequest, now: float) -> None:
        self._reading.pop(item.number, None)
        if isinstance(item.origin, PeerOrigin) or not self._coordinator():
            self._give_up(item, "no_quorum" if self._shared.lacks_quorum(now) else "no_coordinator")
        else:
            self._forward(item, now)

    # Writes in doubt.

    def _end_doubt(self, item: PendingRequest) -> None:
        """Record that a refused write cannot be committed any more. Do nothing if another copy of it may still be
        committed."""
        moving = (RequestState.PROPOSED, RequestState.FORWARDED)
        others = (o for o in self._open.values() if o is not item and o.key == item.key and o.state in moving)
        if not item.doubtful and not any(others):
            self._doubts.discard(item.key)

    def _may_move_on(self, item: PendingRequest) -> bool:
        """Whether there is a coordinator, possibly this server, that has not refused this request."""
        if self._shared.accepts_commands:
            return True
        return item.refused_by != (self._coordinator(), self._shared.epoch)

    # Output.

    def _coordinator(self) -> str:
        """Return the replica id of the coordinator that we follow, or an empty string if we follow none."""
        return "" if self._shared.is_coordinating else self._shared.coordinator

    def _give_up(self, item: PendingRequest, code: str) -> None:
        self._fail(item, "unknown" if item.doubtful else code)

    def _fail(self, item: PendingRequest, code: str) -> None:
        """Answer a request with an error."""
        if code in DEFINITE_REFUSALS and item.incoming.is_write and self._doubts.may_commit(item.key):
            code = "unknown"  # another copy of the write may still be committed
        shown = "unknown" if code == LOST_SESSION else code
        self._finish(item, code, error_data(shown, shown, self._catalogue))

    def _finish(self, item: PendingRequest, code: str, data: dict[str, Any] | bytes, index: int = 0) -> None:
        """Answer a request with `data`. If `data` is bytes, it is a complete reply from the coordinator, and is sent
        unchanged."""
        self._forget(item)
        if code in FINAL_CODES:
            self._doubts.discard(item.key)
        if isinstance(data, dict):
            epoch = self._shared.epoch
            data |= {"server": self._name, "epoch": epoch.counter, "epoch_id": epoch.replica}
        self._outbox.answer(item.origin, item.incoming, data, code, index)

    def _forget(self, item: PendingRequest) -> None:
        self._open.pop(item.number, None)
        if self._held or self._reading or self._forwarded:
            self._held.pop(item.number, None)
            self._reading.pop(item.number, None)
            self._forwarded.pop(item.attempt, None)


def _identify(item: PendingRequest) -> object:
    """Return a value that is equal for all attempts of one write. An id alone is not enough: a client can send any
    request with it."""
    if item.incoming.id:
        return item.incoming.id, item.incoming.request
    return item.key[:2] if item.key else item.number
