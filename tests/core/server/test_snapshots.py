"""A server that is far behind gets the derived tables as a snapshot (replication.md §10, N1 to N5)."""

from zlib import crc32

import msgspec
import pytest

from coreto.core.chat.tables import LOCAL, TABLES
from coreto.core.effects import Reload
from coreto.core.server import snapshot_receiver, snapshot_sender
from coreto.core.settings import DEFAULTS
from coreto.journal.events import SnapshotChanged
from coreto.wire.peer import Append, SnapshotPart, SnapshotRefused, SnapshotRequest, SnapshotSent
from coreto.wire.snapshot import TableRows
from tests.support.explanations import local_history
from tests.support.machines import Server, Time, from_peer, request

SETTINGS = msgspec.structs.replace(DEFAULTS, snapshot_behind=20, snapshot_part_bytes=200, flush_entries=3)
MESSAGES = 60


class Pair:
    """The only voter `a` with a long log, and the newcomer `b`. `alter` may change or drop a message on its way."""

    def __init__(self, messages=MESSAGES):
        time = Time()
        self.a = Server("a", ("a",), time, rank=1, settings=SETTINGS)
        self.a.wait(0.2)
        self.a.ask(request("login", user="ana"))
        self.a.ask(request("channel", channel="geral"))
        self.written = 0
        self.write(messages)
        self.b = Server("b", ("a",), time, rank=2, settings=SETTINGS)
        self.alter = lambda message: message
        self.events = []

    def write(self, count):
        for _ in range(count):
            self.written += 1
            asked = request("publish", user="ana", channel="geral", message=f"m{self.written}", id=f"i{self.written}")
            assert self.a.ask(asked)["status"] == "OK"

    def step(self):
        for source, target in ((self.a, self.b), (self.b, self.a)):
            letters, source.letters = source.letters, []
            target.receive(*filter(None, (self.alter(letter.message) for letter in letters)))
        self.a.time.now += 0.02
        self.events += [event for event in self.b.events if isinstance(event, SnapshotChanged)]
        self.b.events.clear()
        if Reload() in self.b.others:
            self.b.start()

    def run_until(self, condition, each=lambda: None):
        for _ in range(3000):
            if condition():
                return
            each()
            self.step()
        pytest.fail(f"only {self.steps}")

    @property
    def steps(self):
        return [event.reason or event.step for event in self.events if event.step != "progress"]

    def finish(self):
        """Run until `b` has everything on its disk, and compare its tables and its log with those of `a`."""
        self.run_until(
            lambda: all(s.node.chat.tables.checkpoint == self.a.node.log.last.index for s in (self.a, self.b))
        )
        assert self.b.node.chat.digest == self.a.node.chat.digest
        assert self.b.entries() == self.a.entries()
        for table in TABLES.keys() - set(LOCAL):
            assert self.b.disk.tables[table].rows == self.a.disk.tables[table].rows, table


def test_newcomer_skips_entries_covered_by_the_snapshot_and_keeps_its_identity():
    pair = Pair()
    pair.run_until(lambda: "begun" in pair.steps)
    node = pair.b.node
    pair.finish()
    assert (pair.steps, node.chat.applied) == (["begun", "installed"], 0)
    assert pair.b.node.identity.replica == "r-b"
    assert pair.b.disk.meta["rank"] == (2,)
    assert [event.step for event in local_history(pair.events, "b", is_running=True)] == ["begun", "installed"]


def test_slightly_lagging_server_uses_the_log_instead_of_a_snapshot():
    pair = Pair(messages=10)
    pair.finish()
    assert pair.steps == []


def test_writes_during_a_transfer_are_included_in_the_snapshot():
    pair = Pair()
    pair.run_until(lambda: "installed" in pair.steps, each=lambda: pair.write(1))
    assert pair.events[-1].index > pair.events[0].index + 10
    pair.finish()


def test_large_snapshot_page_is_sent_in_size_limited_chunks():
    pair, sizes = Pair(), []
    pair.a.ask(request("change_channel", user="ana", channel="geral", topic="t" * 150))
    pair.alter = lambda message: sizes.append(message) or message
    pair.run_until(lambda: "installed" in pair.steps, each=lambda: pair.write(6 * (len(sizes) < 30)))
    parts = [message for message in sizes if isinstance(message, SnapshotPart)]
    assert not all(part.ends_page for part in parts)
    assert max(len(part.body) for part in parts) <= 2 * SETTINGS.snapshot_part_bytes
    pair.finish()


def once(number, change):
    """Return an `alter` that changes the first part with this number; -1 means the last part."""
    done = []

    def alter(message):
        if (
            isinstance(message, SnapshotPart)
            and not done
            and (message.number == number or (number < 0 and message.end))
        ):
            done.append(message)
            return change(message)
        return message

    return alter


replace = msgspec.structs.replace
DAMAGE = {
    "a flipped bit": once(3, lambda part: replace(part, body=part.body[:-1] + bytes([part.body[-1] ^ 1]))),
    "tables of another log": once(-1, lambda part: replace(part, end=replace(part.end, chain=part.end.chain ^ 1))),
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_damaged_snapshot_is_not_installed(damage):
    pair = Pair()
    pair.alter = DAMAGE[damage]
    pair.finish()
    assert pair.steps == ["begun", "damaged"]


def test_lost_snapshot_chunk_is_requested_again():
    pair = Pair()
    pair.alter = once(3, lambda part: None)
    pair.finish()
    assert pair.steps == ["begun", "installed"]


def test_receiver_falls_back_to_the_log_if_the_sender_restarts():
    pair = Pair()
    pair.run_until(lambda: pair.b.node.snapshot.received_bytes)
    pair.a.start()
    pair.finish()
    assert pair.steps == ["begun", "refused"]


def test_partial_snapshot_is_discarded_when_the_receiver_restarts():
    pair = Pair()
    pair.run_until(lambda: pair.b.node.snapshot.received_bytes > 500)
    assert pair.b.disk._staged
    pair.b.start()
    assert not pair.b.disk._staged
    pair.finish()


def test_transfer_from_a_silent_sender_is_abandoned(monkeypatch):
    monkeypatch.setattr(snapshot_receiver, "PROGRESS_TIMEOUT", 1.0)
    pair = Pair()
    pair.alter = lambda message: None if isinstance(message, SnapshotPart) else message
    pair.finish()
    assert pair.steps == ["begun", "silence"]


def test_snapshot_transfer_is_aborted_if_the_receiver_cannot_keep_up_with_writes(monkeypatch):
    monkeypatch.setattr(snapshot_sender, "CHANGES_MAX", 10)
    pair = Pair()
    pair.run_until(lambda: pair.b.node.snapshot.received_bytes)
    pair.write(20)
    assert pair.a.node.chat.tables._tracked == []
    pair.finish()
    assert pair.steps[:2] == ["begun", "refused"]


def test_number_of_concurrent_snapshot_transfers_is_limited():
    sender = Pair().a
    names = [f"n{number}" for number in range(snapshot_sender.TRANSFERS_MAX + 1)]
    sender.receive(*(from_peer(name, SnapshotRequest(transfer=(1, 1), number=0)) for name in names))
    assert [name for name, _part in sender.take_sent(SnapshotPart)] == names[:-1]
    assert [name for name, _refusal in sender.take_sent(SnapshotRefused)] == names[-1:]


@pytest.mark.parametrize(
    "page",
    [b"\xc1", [TableRows("unknown", [])], [TableRows("topics", [(1,)])], [TableRows("topics", [], [(1, 2, 3)])]],
    ids=["no page", "unknown table", "short row", "long key"],
)
def test_snapshot_page_with_an_invalid_schema_is_not_stored(page):
    body = page if isinstance(page, bytes) else msgspec.msgpack.encode(page)
    pair = Pair()
    pair.alter = once(0, lambda part: replace(part, body=body, checksum=crc32(body), ends_page=True))
    pair.run_until(lambda: len(pair.steps) == 2)
    assert (pair.steps, pair.events[-1].bytes) == (["begun", "damaged"], 0)
    pair.finish()


def test_late_messages_about_a_transfer_that_has_ended_are_ignored():
    pair = Pair()
    pair.finish()
    pair.b.receive(from_peer("a", SnapshotSent(transfer=(1, 1), number=0, losses=0)))
    pair.b.receive(from_peer("a", SnapshotRefused(transfer=(1, 1))))
    pair.finish()
    assert pair.steps == ["begun", "installed"]


@pytest.mark.parametrize(("transfer", "number"), [((1, 1), 1), ((1, 2), 0)], ids=["earlier transfer", "earlier part"])
def test_outdated_snapshot_request_gets_no_answer(transfer, number):
    sender = Pair().a
    for part in (0, 1):
        sender.receive(from_peer("b", SnapshotRequest(transfer=(1, 2), number=part)))
    sender.letters.clear()
    sender.receive(from_peer("b", SnapshotRequest(transfer=transfer, number=number)))
    assert sender.letters == []


def test_complete_snapshot_is_abandoned_if_the_log_never_arrives(monkeypatch):
    monkeypatch.setattr(snapshot_receiver, "PROGRESS_TIMEOUT", 1.0)
    pair = Pair()
    pair.run_until(lambda: "begun" in pair.steps)
    pair.alter = lambda message: replace(message, batches=(), commit=0) if isinstance(message, Append) else message
    pair.write(1)
    pair.run_until(lambda: len(pair.steps) == 2)
    assert pair.steps == ["begun", "silence"]
