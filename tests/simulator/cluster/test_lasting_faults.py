"""One slow or badly connected server does not slow the class (replication.md §6.6). `lasting_seeds` runs more seeds."""

import pytest

from coreto.core.settings import Settings
from coreto.simulator.cluster.checkers import ViolationError
from coreto.simulator.random_runs.random_cluster import SLOW_PARTS
from coreto.wire.peer import Ping
from tests.simulator.cluster.lasting_faults import PROMPT_SECONDS, LastingFaults
from tests.support.variants import marked

FURTHER = pytest.mark.nightly("a further seed or fault")
SOON = Settings(stable=1.0, min_tenure=1.0)
CALM_CASES = (
    "hiccups",
    "small difference",
    "all equally slow",
    "slow broker",
    "dead proxy",
    "dead broker",
    "all equally erratic",
    "full load",
)


def causes(run, witness="s1"):
    status = run.cluster.servers[witness].node.status(run.cluster.scheduler.now)
    return {name: handicap["cause"] for name, handicap in status.get("handicaps", {}).items()}


def watch_messages(run, change=lambda _source, _target, message: message):
    kinds, send = set(), run.cluster.send_peer

    def send_changed(source, target, message):
        kinds.add(type(message))
        send(source, target, change(source, target, message))

    run.cluster.send_peer = send_changed
    return kinds


@pytest.mark.parametrize("seed", marked([2, 3, 4, 7, 8, 55, 68], FURTHER, but=["2", "8"]))
def test_slow_server_stops_coordinating_until_it_recovers(seed):
    run = LastingFaults(seed, 5 if seed % 2 else 3, SOON)
    run.check_slow_server(lasting_seconds=35)
    assert run.changes >= 2


@pytest.mark.parametrize("case", marked(CALM_CASES, FURTHER, but=["hiccups", "all equally slow", "full load"]))
def test_harmless_conditions_cause_no_handover(case):
    run = LastingFaults(0, 3)
    run.check_calm(case)
    assert run.coordinator == "s3"


def test_simulator_reports_slow_writes_if_handovers_are_disabled():
    run = LastingFaults(2, 3, Settings(preempt=False))
    with pytest.raises(ViolationError, match=r"L5.*a write takes"):
        run.check_slow_server()
    assert (run.changes, causes(run)) == (0, {"s3": "disk"})


@pytest.mark.parametrize("part", SLOW_PARTS)
def test_single_slow_write_triggers_a_handover_with_the_correct_cause(part):
    run = LastingFaults(0, 3)
    run.cluster.slow_down("s3", part, 0.6)
    run.write(0.1)
    run.wait(10)
    assert (run.coordinator, run.changes, causes(run)) == ("s2", 1, {"s3": part})


@pytest.mark.parametrize("part", ["proxy", "processor"])
def test_unfitness_reports_clear_within_three_seconds_after_the_fault_ends(part):
    run = LastingFaults(0, 3)
    run.cluster.without_proxy = {"s3"} if part == "proxy" else set()
    run.cluster.slow_down("s3", "processor", 0.3 if part == "processor" else 0.0)
    run.wait(9)
    assert causes(run) == {"s3": part}
    run.cluster.without_proxy = set()
    run.cluster.slow_down("s3", "processor", 0.0)
    run.wait(3)
    assert [causes(run, witness) for witness in run.cluster.servers] == [{}, {}, {}]
    assert run.coordinator == "s2"


def test_one_slow_sync_before_an_idle_period_causes_no_handover():
    run = LastingFaults(0, 3)
    run.cluster.slow_down("s3", "disk", 0.6)
    run.write(0.1)
    run.wait(2)
    run.cluster.slow_down("s3", "disk", 0.0)
    run.wait(10)
    assert run.changes == 0


def test_handover_skips_every_server_cut_off_from_the_proxy():
    run = LastingFaults(0, 3)
    run.cluster.without_proxy = {"s2", "s3"}
    run.wait(9)
    assert (run.coordinator, run.changes, causes(run)) == ("s1", 1, {"s2": "proxy", "s3": "proxy"})


def test_slow_link_to_the_broker_causes_a_handover():
    run = LastingFaults(0, 3)
    send = run.cluster.send_broker
    after = run.cluster.scheduler.after
    run.cluster.send_broker = lambda source, message: after(0.4 * (source == "s3"), lambda: send(source, message))
    run.write(11)
    assert run.latency(1) < PROMPT_SECONDS
    assert causes(run) == {"s3": "links"}


def test_unfit_server_yields_to_a_lower_rank_in_an_election():
    run = LastingFaults(0, 3)
    run.cluster.without_proxy = {"s2"}
    run.wait(8)
    run.cluster.servers["s3"].crash()
    run.wait(0.5)
    assert run.coordinator == "s1"


def test_server_restarted_with_a_slow_disk_does_not_take_over_an_idle_chat():
    run = LastingFaults(0, 3, SOON)
    run.cluster.servers["s3"].crash()
    run.wait(2)
    run.cluster.slow_down("s3", "disk", 0.6)
    run.cluster.servers["s3"].start()
    run.wait(15)
    assert (run.coordinator, run.changes) == ("s2", 1)


def test_servers_stop_sending_pings_once_a_brief_slowdown_is_over():
    run = LastingFaults(0, 3)
    kinds = watch_messages(run)
    run.cluster.slow_down("s3", "disk", 0.6)
    run.write(1)
    run.cluster.slow_down("s3", "disk", 0.0)
    run.wait(9)
    assert Ping in kinds
    kinds.clear()
    run.write(2)
    assert Ping not in kinds


def test_broker_sends_nothing_to_the_servers_of_an_idle_healthy_cluster():
    run = LastingFaults(0, 3)
    sent = []
    run.cluster.send_server = lambda _link, message: sent.append(message)
    kinds = watch_messages(run)
    run.wait(10)
    assert (sent, Ping in kinds) == ([], False)


@pytest.mark.parametrize(
    ("part", "names"), [("disk", "s1 s2"), ("disk", "s1 s2 s3"), ("links", "s1 s2 s3"), ("links", "broker")]
)
def test_slowdown_that_a_handover_cannot_fix_is_reported_until_it_ends(part, names):
    run = LastingFaults(0, 3)

    def report_after_slowing(seconds):
        for name in names.split():
            run.cluster.slow_down(name, part, seconds)
        latency = run.latency(11 if seconds else 7)
        return latency, run.cluster.servers["s3"].node.status(run.cluster.scheduler.now)["slow_writes"]

    latency, report = report_after_slowing(0.45)
    assert report["causes"] == dict.fromkeys(names.split(), part)
    assert 0.44 < report["seconds"] < 1.2 * latency  # it leaves out the queue of concurrent writes
    assert (report_after_slowing(0.0)[1], run.changes) == (None, 0)


@pytest.mark.parametrize(("links", "disk"), [(0.1, 0.04), (0.3, 0.1), pytest.param(0.3, 0.0, marks=FURTHER)])
def test_estimated_write_latency_matches_the_measured_latency(links, disk):
    run = LastingFaults(0, 3)
    for name in run.cluster.servers:
        run.cluster.slow_down(name, "links", links)
        run.cluster.slow_down(name, "disk", disk)
    latency = run.latency(10)
    report = run.cluster.servers["s3"].node.status(run.cluster.scheduler.now)["slow_writes"]
    assert report["seconds"] == pytest.approx(latency, rel=0.1)


def test_latency_estimate_for_an_alternative_coordinator_matches_the_measured_latency():
    run = LastingFaults(0, 3)
    for name in ("s2", "s3"):  # s1 shares the broker's machine
        run.cluster.slow_down(name, "links", 0.22)
    run.write(14)
    latency = run.latency()
    status = run.cluster.servers["s1"].node.status(run.cluster.scheduler.now)
    assert status["handicaps"]["s3"]["best_seconds"] == pytest.approx(latency, rel=0.1)
    assert status["slow_writes"]["causes"] == dict.fromkeys(run.cluster.servers, "links")


@pytest.mark.parametrize("part", SLOW_PARTS)
def test_linear_reads_succeed_before_during_and_after_the_handover(part):
    run = LastingFaults(0, 3)
    run.cluster.slow_down("s3", part, 0.7)
    for _ in range(40):
        run.client.ask("history", {"channel": "sala", "level": "linear"})
        run.write(0.1)
    run.wait(3)
    assert (run.changes, {operation.code for operation in run.client.operations}) == (1, {"ok"})


@pytest.mark.parametrize(("part", "seconds"), [("links", 1.0), ("processor", 1.4)])
def test_uniformly_slow_servers_keep_their_coordinator_and_answer_linearizable_reads(part, seconds):
    run = LastingFaults(1, 3)
    for name in run.cluster.servers:
        run.cluster.slow_down(name, part, seconds)
    for _ in range(30):
        run.client.ask("history", {"channel": "sala", "level": "linear"})
        run.write(0.1)
    run.wait(5)
    assert (run.changes, {operation.code for operation in run.client.operations}) == (0, {"ok"})
