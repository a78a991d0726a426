"""A server joins a long chat over a slow link, or from a server with a wrong state (replication.md §10)."""

from collections import Counter

import msgspec
import pytest

from coreto.core.consensus import state_hashes
from coreto.core.server import applier
from coreto.core.server.snapshot_sender import Transfer
from coreto.core.settings import DEFAULTS
from coreto.journal.events import SnapshotChanged
from coreto.simulator.cluster.checkers import Checkers, ViolationError
from coreto.simulator.cluster.fault_profile import Profile
from coreto.simulator.cluster.server_inputs import DirectRequest
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.wire.peer import SnapshotPart
from tests.support.machines import request

SETTINGS = msgspec.structs.replace(DEFAULTS, snapshot_behind=300, batch_bytes=2000, snapshot_part_bytes=8000)
MESSAGES = 400
SLOW = 10_000.0
"""Bytes per second: a part takes about a second."""


class Lab(SeededCluster):
    """Three servers. s3 coordinates, and s1 is down and far behind."""

    def __init__(self):
        super().__init__(1, 3, profile=Profile(delay_low=0.001, delay_high=0.001, settings=SETTINGS))
        self.s1, self.s2, self.s3 = self.servers.values()
        self.parts, self.steps, self.written = Counter(), [], 0
        self.start()
        self.wait(2)
        self.ask("login", user="ana")
        self.ask("channel", channel="geral")
        self.wait(1)
        self.s1.crash()
        self.write(MESSAGES)

    def ask(self, service, **data):
        self.s3.receive(DirectRequest((b"ana",), request(service, **data)))

    def write(self, count):
        for number in range(self.written, self.written + count):
            self.ask("publish", user="ana", channel="geral", message=f"m{number}", id=f"i{number}")
            self.wait(0.0005)
        self.written += count
        self.wait(1.5)

    def wait(self, seconds):
        self.scheduler.run_until(self.scheduler.now + seconds)

    def slow_down(self):
        self.profile = msgspec.structs.replace(self.profile, bandwidth=SLOW)

    def slow_down_in_a_snapshot(self):
        self.s1.start()
        for _ in range(2000):
            self.wait(0 if self.steps else 0.001)
        self.slow_down()
        self.wait(10)

    def send_peer(self, source, target, message):
        if isinstance(message, SnapshotPart):
            self.parts[message.number] += 1
        super().send_peer(source, target, message)

    def show(self, name, what):
        if isinstance(what, SnapshotChanged) and what.step != "progress":
            self.steps.append((what.step, what.source))


def messages_of(server):
    return server.node.chat.tables.scan("messages", (), limit=10 * MESSAGES)


def test_server_on_a_slow_link_catches_up_from_the_log_without_a_snapshot():
    lab = Lab()
    lab.slow_down()
    lab.s1.start()
    lab.wait(8)
    assert (len(messages_of(lab.s1)), lab.steps, lab.parts) == (MESSAGES, [], {})


def test_snapshot_chunks_are_not_resent_when_the_link_slows_down():
    lab = Lab()
    lab.slow_down_in_a_snapshot()
    assert (lab.steps, set(lab.parts.values())) == ([("begun", "s3"), ("installed", "s3")], {1})


def test_simulator_detects_needlessly_resent_snapshot_chunks(monkeypatch):
    monkeypatch.setattr(Transfer, "losses", property(lambda self: -1, lambda self, value: None), raising=False)
    with pytest.raises(ViolationError, match="I21"):
        Lab().slow_down_in_a_snapshot()


def test_snapshot_progress_shows_the_name_of_a_recently_promoted_sender():
    lab = Lab()
    lab.add_server().start()
    lab.write(MESSAGES)
    lab.ask("promote", name="s4")
    lab.wait(15)
    lab.steps.clear()
    lab.add_server().start()
    lab.wait(5)
    assert lab.steps == [("begun", "s4"), ("installed", "s4")]


@pytest.mark.parametrize("value", [(1,), None], ids=["changed", "vanished"])
def test_sender_with_a_damaged_row_repairs_itself_instead_of_passing_it_on(value):
    lab = Lab()
    lab.s3.disk.tables["messages"].write(("geral", 7), value)
    lab.checkers.with_damaged_tables.add(lab.s3.disk)
    lab.s1.start()
    lab.wait(3)
    assert lab.steps[0] == ("begun", "s3")
    assert messages_of(lab.s1) == messages_of(lab.s2) == messages_of(lab.s3)


@pytest.mark.parametrize("wrong", ["s2", "s3"], ids=["the third server", "the source"])
def test_only_the_server_with_corrupt_state_halts_after_a_snapshot_transfer(monkeypatch, wrong):
    monkeypatch.setattr(state_hashes, "HASH_INTERVAL", MESSAGES + 50)
    monkeypatch.setattr(Checkers, "installed", lambda self, disk: None)
    monkeypatch.setattr(Checkers, "started", started_without_comparing)
    lab = Lab()
    lab.servers[wrong].garble()
    lab.s1.start()
    lab.wait(2)
    assert lab.steps[-1] == ("installed", "s3")
    lab.write(60)
    assert [name for name, server in lab.servers.items() if not server.is_up] == [wrong]


def started_without_comparing(checkers, node, started=Checkers.started):
    started(checkers, node)
    checkers.garbled(node.identity.name)


def test_installed_snapshot_is_unverified_until_peers_confirm_its_state_hash(monkeypatch):
    monkeypatch.setattr(state_hashes, "HASH_INTERVAL", 50)
    lab = Lab()
    lab.s1.start()
    lab.wait(2)
    assert lab.s1.node.replica.is_unverified
    lab.write(60)
    assert not lab.s1.disk.start().is_unverified


def test_server_does_not_run_for_election_while_rebuilding_its_tables(monkeypatch):
    lab = Lab()
    lab.s1.start()
    lab.wait(2)
    monkeypatch.setattr(applier, "APPLY_MAX", 0)  # the rebuilding does not end
    lab.s3.crash()
    lab.s3.disk.discard_tables()
    lab.s3.start()
    lab.wait(3)
    assert lab.s3.node.coordinator_name() == "s2"
