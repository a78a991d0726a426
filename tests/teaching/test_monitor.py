"""Each rule of the monitor reports a violation if the protocol runs without the corresponding rule."""

import threading
from pathlib import Path

import msgspec
import pytest

from coreto.client.client import Client
from coreto.core.application_clock import ApplicationClock
from coreto.core.chat.chat import Chat
from coreto.core.consensus import replica
from coreto.core.consensus.check_quorum import CheckQuorum
from coreto.core.consensus.replica import Replica
from coreto.core.consensus.replication import CoordinatorState
from coreto.core.lamport import Lamport
from coreto.core.settings import DEFAULTS
from coreto.faults.links import Heal, Inject, Partition
from coreto.faults.roles import Kill, Restart, Skew
from coreto.journal.entry_lookup import events_about_entries
from coreto.views.monitor import SENTENCES, describe_violation
from coreto.views.why import why_order
from coreto.web.chat.message_path import message_path
from coreto.wire.log import Command, Epoch
from tests.support.waiting import wait_until
from tests.teaching.conftest import Watched, watched

pytestmark = pytest.mark.processes

SECONDS = 30.0
OFTEN = msgspec.structs.replace(DEFAULTS, sync_idle=0.3, sync_pause=0.3)


def wait_broken(cluster: Watched, rule: str) -> str:
    wait_until(cluster.broken(rule), f"the monitor tells that {rule} is broken", SECONDS)
    first = next(violation for violation in cluster.violations if violation.rule == rule)
    sentence = describe_violation(first)
    assert first.message
    assert first.message in sentence
    return sentence


def test_correct_cluster_violates_no_monitor_rule():
    with watched(OFTEN) as cluster:
        for number in range(30):
            cluster.publish(f"m{number}")
            if number == 10:
                cluster.control.ask(Kill("s3"))
            if number == 20:
                cluster.control.ask(Restart("s3"))
                cluster.control.ask(Skew("s1", 3.0))
        assert cluster.violations == []


def test_ignoring_received_lamport_timestamps_is_reported_as_a_violation(monkeypatch):
    monkeypatch.setattr(Lamport, "receive", lambda self, value: None)
    with watched() as cluster:
        wait_broken(cluster, "lamport")


def test_lamport_clock_that_decreases_is_reported_as_a_violation(monkeypatch):
    def take_over(self, value):
        self.value = self.heard = value or self.value

    monkeypatch.setattr(Lamport, "receive", take_over)
    with watched() as cluster:
        wait_broken(cluster, "rising")


def test_two_coordinators_in_one_epoch_are_reported_as_a_violation(monkeypatch):
    """C1: an epoch is unique because it contains a counter that only increases and its candidate's id."""

    def promise(self, epoch):
        self.promised = epoch
        self._outbox.set_persistent("promised", tuple(epoch))

    monkeypatch.setattr(replica, "Epoch", lambda counter, candidate: Epoch(7, "everybody"))
    monkeypatch.setattr(Replica, "promise", promise)
    with watched() as cluster:
        cluster.control.ask(Kill(cluster.client.ask("election")["coordinator"]))
        wait_broken(cluster, "epoch")


def test_write_at_the_port_of_a_follower_violates_no_rule_and_can_be_explained():
    with watched() as cluster:
        cluster.publish("first")
        listed = cluster.client.ask("election")["coordinator"]
        follower = next(row for row in cluster.cluster.info()["servers"] if row["name"] != listed)
        with Client(follower["address"], through="broker") as client:
            for number in range(10):
                index = client.login(f"u{number}")["index"]
        direct = f"{follower['name']} acknowledges the entry directly to the client, without the broker"
        events = cluster.cluster.latest_events
        wait_until(
            lambda: direct in [words for _event, words in why_order(events_about_entries(events(), [index]), index)[1]],
            direct,
        )
        assert "confirmed" in [
            step["kind"] for step in message_path(events_about_entries(events(), [index]), index)["steps"]
        ]
        assert cluster.violations == []


@pytest.mark.parametrize("has_broker", [True, False])
def test_acknowledging_without_a_majority_is_reported_as_a_violation(monkeypatch, has_broker):
    """C1, D2: an entry is committed when a majority holds it."""

    def count(self):
        self.commit_index = max(self.commit_index, self._log.durable_index)

    with watched() as cluster:
        monkeypatch.setattr(CoordinatorState, "advance_commit_index", count)
        coordinator = cluster.client.ask("election")["coordinator"]
        (own,) = (row["address"] for row in cluster.cluster.info()["servers"] if row["name"] == coordinator)
        with monkeypatch.context() as patch:  # however late the write comes, it meets this coordinator
            patch.setattr(CheckQuorum, "has_quorum", lambda _self, _now: True)
            cluster.control.ask(Inject(Partition.read("s1 | s2 | s3")))
            with Client(cluster.cluster.broker if has_broker else own, through="broker") as client:
                client.publish("ana", "geral", "lost")
            cluster.control.ask(Kill(coordinator))
        cluster.control.ask(Heal())
        assert coordinator in wait_broken(cluster, "acknowledged")


def test_different_logs_are_reported_as_a_violation(monkeypatch):
    """One server applies an entry differently."""
    apply = Chat.apply

    def garbled(self, index, entry):
        body = entry.body
        if threading.current_thread().name == "coreto-s1" and isinstance(body, Command) and body.text == "b":
            entry = msgspec.structs.replace(entry, body=msgspec.structs.replace(body, target="elsewhere"))
        return apply(self, index, entry)

    monkeypatch.setattr(Chat, "apply", garbled)
    with watched() as cluster:
        cluster.publish("a")
        assert cluster.violations == []
        cluster.publish("b")
        assert "s1" in wait_broken(cluster, "order")


def test_uncorrected_clocks_are_reported_as_a_violation(monkeypatch):
    monkeypatch.setattr(ApplicationClock, "correct", lambda self, now, seconds: "step")
    with watched(OFTEN) as cluster:
        cluster.control.ask(Skew("s1", 5.0))
        assert "s1" in wait_broken(cluster, "offset")


@pytest.mark.parametrize("rule", SENTENCES)
def test_every_monitor_rule_has_a_test_that_violates_it(rule):
    assert f'wait_broken(cluster, "{rule}")' in Path(__file__).read_text("utf-8")
