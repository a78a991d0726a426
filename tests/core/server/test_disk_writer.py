"""The writes of a server: one at a time, and derived rows together after a while."""

import pytest

from coreto.core.application_clock import ApplicationClock
from coreto.core.chat.chat import Chat
from coreto.core.chat.tables import Tables
from coreto.core.consensus.context import Context
from coreto.core.consensus.election import Election
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.consensus.outbox import Outbox, ServerIdentity
from coreto.core.consensus.peer_memory import PeerMemory
from coreto.core.consensus.replica import Replica
from coreto.core.effects import Persist
from coreto.core.lamport import Lamport
from coreto.core.server.disk_writer import FORCED_FLUSH_FACTOR, DiskWriter
from coreto.core.server.snapshot_receiver import SnapshotReceiver
from coreto.core.settings import DEFAULTS
from coreto.simulator.cluster.disk import Disk
from coreto.texts import Catalogue
from coreto.wire.log import EPOCH_ZERO, Noop
from coreto.wire.peer import AppendAccepted
from tests.support.machines import MidpointRandom, config_of, entry, epoch

MANY, LONGEST = DEFAULTS.flush_entries, DEFAULTS.flush_after
CHECKSUM = 1
"""The row with the checksum of the table that changes."""


class Desk:
    """A writer, with its writes."""

    def __init__(self, *, is_streamed=False):
        disk = Disk("a", "r-a", "c1", config_of("a"))
        identity, lamport, clock = ServerIdentity("a", "r-a", "c1", 1), Lamport(), ApplicationClock(0.0)
        self.outbox = Outbox(identity, lamport, clock)
        self.chat = Chat(Tables(disk, 0, 0))
        log = ReplicatedLog(disk, config_of("a"))
        context = Context(identity, DEFAULTS, Catalogue("en"), log, lamport, clock, self.outbox)
        replica = Replica(context, Election(context, MidpointRandom()), EPOCH_ZERO, 0, 0.0)
        self.writer = DiskWriter(
            context, self.chat, PeerMemory(()), SnapshotReceiver(context, replica, self.chat), is_streamed=is_streamed
        )

    def apply(self, count=1):
        """Apply this many entries, each of which changes a row."""
        for _ in range(count):
            self.chat.apply(self.chat.applied + 1, entry(Noop()))
            self.chat.tables.put("messages", ("geral", self.chat.applied), (self.chat.applied,))

    def write(self, now, *, dirty=False):
        """Return the requested write, if there is one."""
        if dirty:
            self.outbox.set_persistent("rank", (1,))
        self.writer.write(now, self.chat.applied, self.chat.applied)
        found = [effect for effect in self.outbox.take(now) if isinstance(effect, Persist)]
        return found[0] if found else None


@pytest.fixture
def desk():
    return Desk()


def test_small_batch_of_table_changes_is_not_flushed_immediately(desk):
    desk.apply()
    assert desk.write(0.0) is None
    persist = desk.write(0.5, dirty=True)
    assert persist.tables == ()
    assert dict(persist.meta) == {"rank": (1,)}, "commit and published may lag"


def test_medium_batch_of_table_changes_is_flushed_with_the_next_disk_write(desk):
    desk.apply(MANY)
    assert desk.write(0.0) is None
    persist = desk.write(0.0, dirty=True)
    assert len(persist.tables) == MANY + CHECKSUM
    assert dict(persist.meta) == {
        "rank": (1,),
        "checkpoint": (MANY, desk.chat.digest),
        "commit": (MANY,),
        "published": (MANY,),
    }


def test_large_batch_of_table_changes_forces_an_immediate_flush(desk):
    desk.apply(MANY * FORCED_FLUSH_FACTOR)
    assert len(desk.write(0.0).tables) == MANY * FORCED_FLUSH_FACTOR + CHECKSUM


def test_derived_rows_are_written_to_disk_after_the_maximum_delay(desk):
    desk.apply()
    assert desk.write(5.0) is None
    assert desk.writer.deadline() == 5.0 + LONGEST
    desk.apply()
    assert desk.write(5.0 + LONGEST / 2) is None
    assert len(desk.write(5.0 + LONGEST).tables) == 2 + CHECKSUM


def test_wait_before_writing_derived_rows_restarts_after_each_write(desk):
    desk.apply()
    desk.write(0.0)
    persist = desk.write(LONGEST)
    desk.apply()
    assert desk.write(LONGEST) is None
    assert desk.writer.deadline() == float("inf"), "the disk is busy"
    desk.writer.persisted(persist.number)
    assert desk.write(LONGEST * 1.5) is None
    assert desk.writer.deadline() == LONGEST * 2
    assert desk.write(LONGEST * 2) is not None


def test_stream_entries_are_flushed_early_if_an_outgoing_ack_waits_for_them():
    desk = Desk(is_streamed=True)
    assert desk.write(0.0, dirty=True) is None
    assert desk.writer.deadline() == LONGEST
    desk.outbox.send_after_persist("r-b", AppendAccepted(epoch=epoch(1), match=1, seq=1))
    first = desk.write(0.1)
    assert dict(first.meta)["rank"] == (1,)
    desk.outbox.end_iteration(has_unwritten_changes=False)
    desk.writer.persisted(first.number)
    assert desk.write(0.2, dirty=True) is None
    assert desk.write(0.2 + LONGEST) is not None


def test_only_one_disk_write_runs_at_a_time(desk):
    first = desk.write(0.0, dirty=True)
    assert desk.write(0.0, dirty=True) is None
    desk.writer.persisted(first.number)
    assert desk.write(0.0) is not None


def test_disk_write_advances_the_checkpoint_even_if_it_contains_no_derived_rows(desk):
    desk.chat.apply(1, entry(Noop()))
    assert desk.write(LONGEST) is None
    assert dict(desk.write(0.0, dirty=True).meta)["checkpoint"] == (1, 0)
    assert desk.writer.deadline() == float("inf")
