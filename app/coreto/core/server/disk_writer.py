"""Decides what a server writes to disk, and when (replication.md §3 and §10).

Theory of operation. There is one disk write at a time. Changes that arrive meanwhile go into the next one. The log and
urgent values (for example a promise) are part of every write. Rows of derived tables can wait, because the server can
derive them again after a restart. They are written when many entries have been applied, or after `flush_after` seconds
at the latest.

If the log is kept in NATS JetStream, the server can read it again from there. Then a change is urgent only if a message
has to wait until the change is on disk.
"""

from __future__ import annotations

from math import inf

from coreto.core.chat.chat import Chat
from coreto.core.consensus.context import Context
from coreto.core.consensus.peer_memory import PeerMemory
from coreto.core.effects import Persist, TableWrite
from coreto.core.server.snapshot_receiver import SnapshotReceiver

FORCED_FLUSH_FACTOR = 16
"""Once `flush_entries` times this many entries have been applied, rows of derived tables are written even if nothing
else is."""


class DiskWriter:
    """Creates the `Persist` effects of one server."""

    def __init__(
        self, context: Context, chat: Chat, memory: PeerMemory, snapshot: SnapshotReceiver, *, is_streamed: bool
    ) -> None:
        self._snapshot = snapshot
        self._log = context.log
        self._is_streamed = is_streamed
        self._chat = chat
        self._tables = chat.tables
        self._peer_memory = memory
        self._outbox = context.outbox
        self._flush_entries = context.settings.flush_entries
        self._flush_after = context.settings.flush_after
        self._oldest_change_at = inf
        """The time of the oldest unwritten change, or infinity if there is none."""
        self._is_writing = False

    def write(self, now: float, commit: int, published: int) -> bool:
        """Begin a disk write if one is due and none is under way. Return whether changes are left for another one.

        `commit`, `published`: the indexes to store with the rows of the tables.
        """
        unwritten_entries = 0  # applied, but their rows are not on disk
        if self._tables.has_changes:
            unwritten_entries = max(1, self._chat.applied - self._tables.checkpoint)
        is_dirty = self._log.has_writes or self._outbox.has_persistent_values or self._snapshot.write is not None
        if unwritten_entries or is_dirty:
            self._oldest_change_at = min(self._oldest_change_at, now)
        else:
            self._oldest_change_at = inf
        is_overdue = now >= self._oldest_change_at + self._flush_after
        is_urgent = is_dirty and (not self._is_streamed or self._outbox.awaits_disk)
        is_due = is_urgent or is_overdue or unwritten_entries >= self._flush_entries * FORCED_FLUSH_FACTOR
        if self._is_writing or not is_due:
            return is_dirty

        self._is_writing = True
        number = self._outbox.next_write_number
        rows: tuple[TableWrite, ...] = ()
        rows_can_wait = 0 < unwritten_entries < self._flush_entries and not is_overdue
        if not rows_can_wait:
            rows = self._take_checkpoint(number, commit, published)
        snapshot = self._snapshot.take_pending_write(number, now)
        self._outbox.persist(Persist(number, self._log.take_writes(number), tables=rows, snapshot=snapshot))
        return False

    def _take_checkpoint(self, number: int, commit: int, published: int) -> tuple[TableWrite, ...]:
        """Return the changed rows for disk write `number`, and add to it the values that are stored with them."""
        self._oldest_change_at = inf
        rows = self._tables.take_writes(number, self._chat.applied, self._chat.digest)
        self._outbox.set_persistent("checkpoint", (self._tables.checkpoint, self._tables.digest))
        self._outbox.set_persistent("commit", (commit,))
        self._outbox.set_persistent("published", (published,))
        for key, value in self._peer_memory.take_changes():
            self._outbox.set_persistent(key, value)
        return rows

    @property
    def has_urgent_changes(self) -> bool:
        """Whether the log or an urgent value has changed since the latest disk write began, or a message waits."""
        outbox = self._outbox
        return (
            self._log.has_writes
            or outbox.has_persistent_values
            or outbox.awaits_disk
            or self._snapshot.write is not None
        )

    def hurry(self) -> None:
        """Write the rows of derived tables as soon as possible, because they take much memory."""
        self._oldest_change_at = -inf

    def deadline(self) -> float:
        """Return the time at which `write` must be called next, or infinity while a disk write is under way."""
        return inf if self._is_writing else self._oldest_change_at + self._flush_after

    def persisted(self, number: int) -> None:
        self._is_writing = False
        self._log.persisted(number)
        self._tables.persisted(number)
        self._outbox.persisted(number)
