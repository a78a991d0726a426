"""Creates the journal events about a server's elections and log entries.

The prompt's `/why` and the web interface explain an election from these events. Nothing in the protocol depends on
them. The values of `reason`, `outcome` and `step` are codes; see the events in `journal.election_events`.
"""

from collections.abc import Callable, Sequence

from coreto.core.consensus.context import Context
from coreto.journal.election_events import (
    Announced,
    FirstAcknowledged,
    FitnessChanged,
    HandoverChanged,
    PreVoteEnded,
    PreVoteStarted,
    Promised,
    PromiseRefused,
    RoleChanged,
    Suspected,
)
from coreto.journal.event import Event
from coreto.journal.traffic_events import Applied, AppliedEntry
from coreto.wire.log import EPOCH_ZERO, Command, Entry, Epoch, Noop
from coreto.wire.peer import Prepare
from coreto.wire.vitals import UnfitReason


class Reports:
    """Creates one server's journal events. The methods take replica ids, and convert them to server names."""

    def __init__(self, context: Context) -> None:
        self._name = context.identity.name
        self._log = context.log
        self._outbox = context.outbox
        self.is_detailed = False
        """Whether to report every applied entry. `recording.traffic` sets this."""
        self.is_watched = False
        """Whether somebody may be watching the events live. A busy follower usually applies entries a few milliseconds
        late, to save work. While it is watched, it applies them at once. The real driver sets this; the simulator
        doesn't, because a seed must give the same run with and without a journal."""
        self._acknowledged_epoch = EPOCH_ZERO
        """The latest epoch for which `acknowledged` reported a write."""
        self._first_acknowledged: FirstAcknowledged | None = None
        self._applied_entries: list[AppliedEntry] = []
        self._first_applied_index = 0

    # Elections.

    def suspected(self, replica: str, reason: str, seconds: float = 0.0) -> None:
        self._report(Suspected, suspect=self._log.name_of(replica), reason=reason, seconds=seconds)

    def pre_vote_started(self, round_number: int, reason: str) -> None:
        self._report(PreVoteStarted, round=round_number, reason=reason)

    def pre_vote_ended(
        self,
        round_number: int,
        outcome: str,
        *,
        replied: list[str],
        rejected: list[str],
        higher_ranks: list[str],
        unfit: Sequence[str] = (),
    ) -> None:
        self._report(
            PreVoteEnded,
            round=round_number,
            outcome=outcome,
            answered=self._names_of(replied),
            denied=self._names_of(rejected),
            higher=self._names_of(higher_ranks),
            unfit=self._names_of(unfit),
        )

    def promised(self, prepare: Prepare) -> None:
        self._report(Promised, **self._candidate_fields(prepare), handover=prepare.handover)

    def promise_refused(self, prepare: Prepare, reason: str) -> None:
        self._report(PromiseRefused, **self._candidate_fields(prepare), reason=reason)

    def role_changed(
        self,
        role: str,
        epoch: Epoch,
        reason: str,
        *,
        coordinator: str = "",
        promised_by: Sequence[str] = (),
        index: int = 0,
    ) -> None:
        """Report our new role. `index` is that of our noop, if we have one."""
        self._report(
            RoleChanged,
            state=role,
            reason=reason,
            index=index,
            coordinator=self._log.name_of(coordinator),
            backers=self._names_of(promised_by),
            epoch=epoch.counter,
            epoch_id=epoch.replica,
        )

    def announced(self, rank: int, epoch: int) -> None:
        self._report(Announced, rank=rank, epoch=epoch)

    def handover(self, target: str, epoch: Epoch, step: str, seconds: float = 0.0) -> None:
        """Report that a handover to `target` has reached this `step`."""
        self._report(HandoverChanged, asker=self._log.name_of(target), epoch=epoch.counter, step=step, seconds=seconds)

    def fitness_changed(self, reason: UnfitReason) -> None:
        self._report(FitnessChanged, handicap=reason.cause, seconds=reason.seconds, best_seconds=reason.best_seconds)

    # Log entries. These events wait for `flush`.

    def acknowledged(self, epoch: Epoch, index: int) -> None:
        """Report a write that we acknowledge, if it is the first in this epoch."""
        if epoch != self._acknowledged_epoch:
            self._acknowledged_epoch = epoch
            self._first_acknowledged = FirstAcknowledged(
                role="server", name=self._name, epoch=epoch.counter, index=index
            )

    def applied(self, index: int, digest: int, entry: Entry) -> None:
        """Report that an entry was applied; `digest` is the hash of the resulting state."""
        if not self._applied_entries:
            self._first_applied_index = index
        body = entry.body
        if isinstance(body, Command):
            applied_entry = AppliedEntry(digest, entry.lamport, body.kind, body.target)
        else:
            applied_entry = AppliedEntry(digest, entry.lamport, "noop" if isinstance(body, Noop) else "config", "")
        self._applied_entries.append(applied_entry)

    def flush(self) -> None:
        """Send the events about the entries that were applied since the last call."""
        if self._first_acknowledged is not None:
            self._outbox.report(self._first_acknowledged)
            self._first_acknowledged = None
        if self._applied_entries:
            entries = tuple(self._applied_entries)
            self._applied_entries = []
            self._outbox.report(
                Applied(role="server", name=self._name, first=self._first_applied_index, entries=entries)
            )

    def _report(self, event_type: Callable[..., Event], **fields: object) -> None:
        self._outbox.report(event_type(role="server", name=self._name, **fields))

    def _names_of(self, replicas: Sequence[str]) -> tuple[str, ...]:
        return tuple(self._log.name_of(replica) for replica in replicas)

    def _candidate_fields(self, prepare: Prepare) -> dict[str, object]:
        epoch = prepare.epoch
        return {"candidate": self._log.name_of(prepare.sender), "epoch": epoch.counter, "epoch_id": epoch.replica}
