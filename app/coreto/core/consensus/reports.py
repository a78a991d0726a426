"""Creates the journal events about a server's elections and log entries."""

from __future__ import annotations

from collections.abc import Callable

from coreto.core.consensus.context import Context
from coreto.journal.election_events import (
    Announced,
    CallEnded,
    CallStarted,
    FirstAcknowledged,
    HandoverChanged,
    Promised,
    PromiseRefused,
    RoleChanged,
    Suspected,
)
from coreto.journal.event import Event
from coreto.journal.traffic_events import Applied, AppliedEntry
from coreto.wire.log import EPOCH_ZERO, Command, Entry, Epoch, Noop
from coreto.wire.peer import Prepare


class Reports:
    """Creates the events of one server."""

    def __init__(self, context: Context) -> None:
        self._name = context.identity.name
        self._log = context.log
        self._outbox = context.outbox
        self._acknowledged = EPOCH_ZERO
        """The latest epoch for which `acknowledged` reported a write."""
        self._waiting: FirstAcknowledged | None = None
        self.is_detailed = False
        """Whether to report every applied entry."""
        self.is_watched = False
        """Whether somebody may be watching. If so, a busy follower does not put off applying entries."""
        self._first = 0
        self._entries: list[AppliedEntry] = []

    def _report(self, kind: type[Event], **fields: object) -> None:
        make: Callable[..., Event] = kind
        self._outbox.report(make(role="server", name=self._name, **fields))

    def suspected(self, replica: str, reason: str, seconds: float = 0.0) -> None:
        self._report(Suspected, suspect=self._log.name_of(replica), reason=reason, seconds=seconds)

    def pre_vote_started(self, number: int, reason: str) -> None:
        self._report(CallStarted, round=number, reason=reason)

    def pre_vote_ended(
        self, number: int, outcome: str, answered: list[str], denied: list[str], higher: list[str]
    ) -> None:
        """Report the end of our election round. Voters are identified by replica id."""
        voters = {"answered": answered, "denied": denied, "higher": higher}
        named = {sort: tuple(map(self._log.name_of, replicas)) for sort, replicas in voters.items()}
        self._report(CallEnded, round=number, outcome=outcome, **named)

    def promised(self, message: Prepare) -> None:
        self._report(Promised, **self._asked(message), handover=message.handover)

    def promise_refused(self, message: Prepare, reason: str) -> None:
        self._report(PromiseRefused, **self._asked(message), reason=reason)

    def _asked(self, message: Prepare) -> dict[str, object]:
        counter, replica = message.epoch
        return {"candidate": self._log.name_of(message.sender), "epoch": counter, "epoch_id": replica}

    def role_changed(
        self, state: str, epoch: Epoch, reason: str, *, coordinator: str = "", backers: list[str], index: int = 0
    ) -> None:
        """Report that our state changed. Other servers are identified by replica id."""
        names: dict[str, object] = {
            "coordinator": self._log.name_of(coordinator),
            "backers": tuple(map(self._log.name_of, backers)),
        }
        names |= {"epoch": epoch.counter, "epoch_id": epoch.replica}
        self._report(RoleChanged, state=state, reason=reason, index=index, **names)

    def announced(self, rank: int, epoch: int) -> None:
        self._report(Announced, rank=rank, epoch=epoch)

    def handover(self, asker: str, epoch: Epoch, step: str, seconds: float = 0.0) -> None:
        """Report that a handover to `asker` has reached this `step`."""
        asked_by = self._log.name_of(asker)
        self._report(HandoverChanged, asker=asked_by, epoch=epoch.counter, step=step, seconds=seconds)

    def acknowledged(self, epoch: Epoch, index: int) -> None:
        """Report the first write that we acknowledge in an epoch."""
        if epoch != self._acknowledged:
            self._acknowledged = epoch
            self._waiting = FirstAcknowledged(role="server", name=self._name, epoch=epoch.counter, index=index)

    # In detail.

    def applied(self, index: int, digest: int, entry: Entry) -> None:
        """Report that an entry was applied; `digest` is the hash of the resulting state."""
        if not self._entries:
            self._first = index
        body = entry.body
        kind, topic = (body.kind, body.target) if isinstance(body, Command) else (_kind(entry), "")
        self._entries.append(AppliedEntry(digest, entry.lamport, kind, topic))

    def flush(self) -> None:
        if self._waiting is not None:
            self._outbox.report(self._waiting)
            self._waiting = None
        if self._entries:
            entries, self._entries = tuple(self._entries), []
            self._outbox.report(Applied(role="server", name=self._name, first=self._first, entries=entries))


def _kind(entry: Entry) -> str:
    return "noop" if isinstance(entry.body, Noop) else "config"
