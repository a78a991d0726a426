"""Under one or two faults, a handover makes the chat no worse and loses no publication (replication.md L7, L8)."""

import pytest

from coreto.core.server.proxy_outage import ProxyOutage
from coreto.core.settings import Settings
from coreto.simulator.cluster.checkers import ViolationError
from coreto.wire.services import TEACHER
from tests.simulator.cluster.best_coordinator import FAULT_KINDS, Fault, ObservedRun, check_choice
from tests.support.variants import marked


def faults_in(text):
    return [Fault(*words.split()) for words in text.split(",")]


@pytest.mark.parametrize(
    ("faults", "coordinator"),
    [
        ("broker s2, disk s3", "s1"),
        ("links s3, kill s1", "s2"),
        ("stalls s3, kill s1", "s2"),
        ("loss s3, jitter s2", "s1"),
        ("broker s3, proxy s2", "s1"),
        ("disk s3, kill s1, proxy s2", "s3"),
    ],
)
def test_least_impaired_server_becomes_coordinator(faults, coordinator):
    assert check_choice(0, 3, faults_in(faults)) == coordinator


PAIRS = [
    f"{first} s3, {second} {server}"
    for first in FAULT_KINDS
    for second in FAULT_KINDS
    for server in ("s1", "s2")
    if first != "kill"
]


@pytest.mark.parametrize("faults", marked(PAIRS, pytest.mark.nightly("a further pair"), but=["proxy s3, broker s2"]))
def test_cluster_settles_on_a_fast_coordinator_under_any_two_faults(faults):
    assert check_choice(1, 3, faults_in(faults))


def test_simulator_detects_a_coordinator_much_slower_than_the_best_candidate():
    with pytest.raises(ViolationError, match=r"L7.* with s3, but"):
        check_choice(0, 3, [Fault("loss", "s3")], Settings(preempt=False))


def test_simulator_detects_a_coordinator_slower_than_its_predecessor(monkeypatch):
    monkeypatch.setattr("tests.simulator.cluster.best_coordinator.ObservedRun.measure_wait", lambda _run: 0.4)
    monkeypatch.setattr("tests.simulator.cluster.best_coordinator._wait_under", lambda *_: 0.2)
    with pytest.raises(ViolationError, match=r"L7.* but 0.20 s with s3"):
        check_choice(0, 3, [Fault("disk", "s3")])


def test_simulator_detects_acknowledged_messages_that_were_never_published(monkeypatch):
    monkeypatch.setattr(ProxyOutage, "before_publishing", lambda _self, _now: None)
    with pytest.raises(ViolationError, match="L8"):
        check_choice(0, 3, [Fault("proxy", "s3")])


@pytest.mark.parametrize(("ending", "coordinator"), [("handover", "s2"), ("crash", "s2"), ("repair", "s3")])
def test_messages_written_without_the_proxy_arrive_once_and_in_order(ending, coordinator):
    run = ObservedRun(0, 3)
    run.write(1)
    run.inject("proxy", "s3")
    run.write(4)
    if ending == "crash":
        run.inject("kill", "s3")
    elif ending == "repair":
        run.cluster.without_proxy.clear()
    run.write(6)
    assert (run.coordinator, run.unpublished()) == (coordinator, [])
    assert run.publications == sorted(set(run.publications), key=int)


def test_messages_lost_on_a_dead_connection_are_republished():
    run = ObservedRun(0, 3)
    run.write(2)
    taps, run.cluster.proxy_taps = run.cluster.proxy_taps, []
    run.write(5)
    run.cluster.proxy_taps = taps
    run.inject("proxy", "s3")
    outage = run.cluster.servers["s3"].node.fitness_monitor.proxy_outage
    outage.on_link(run.cluster.scheduler.now, is_up=False, unnoticed_seconds=6)
    run.write(10)
    assert (run.coordinator, run.unpublished()) == ("s2", [])


def test_message_hidden_before_the_handover_stays_hidden():
    run = ObservedRun(0, 3)
    run.inject("proxy", "s3")
    run.write(3)
    *others, hidden = run.unpublished()
    hide = {"action": "hide", "number": run.cluster.servers["s3"].node.log.last.index}
    run.cluster.join("ana", run.client, TEACHER)
    run.client.ask("moderate", hide)
    run.wait(8)
    assert run.publications[: len(others)] == others
    assert hidden not in run.publications


def test_messages_missed_while_the_proxy_was_down_are_not_republished():
    run = ObservedRun(0, 3)
    run.cluster.has_proxy = False
    missed = run.write(5)
    run.cluster.has_proxy = True
    run.write(3)
    assert len(run.unpublished()) == len(missed)
