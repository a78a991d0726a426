"""Each clause of each invariant in replication.md §13 has a check that can fail.

These tests tamper with a correct run. Other files provoke the remaining clauses: test_scripts.py (I1, I2, I4, I7),
test_churn.py (I11), test_mutants.py (I18), test_snapshots.py (I19), test_joining.py (I21), test_lasting_faults.py (the
latency of L5) and test_best_coordinator.py (L7, L8).
"""

from contextlib import contextmanager
from types import SimpleNamespace

import msgspec
import pytest
from msgspec.structs import replace

from coreto.core.effects import Persist, TruncateFrom
from coreto.simulator.cluster.chat_model import ChatModel
from coreto.simulator.cluster.checkers import ViolationError
from coreto.simulator.random_runs.run import Simulation
from coreto.simulator.random_runs.slow_links import SlowLinkCheck
from coreto.simulator.scripts.script import Run, parse
from coreto.wire.log import EPOCH_ZERO, POSITION_ZERO, Noop, make_batch
from coreto.wire.peer import Promise
from coreto.wire.publication import write_publication
from tests.simulator.cluster.lasting_faults import LastingFaults
from tests.simulator.random_runs.profiles import QUIET
from tests.support.machines import entry, epoch


@contextmanager
def violates(invariant, text):
    with pytest.raises(ViolationError, match=f"^{invariant} .*{text}"):
        yield


def play(commands):
    run = Run()
    for item in parse("\n".join(line.strip() for line in commands.replace(";", "\n").splitlines())):
        if item.command:
            run.execute(item.command)
    return run.stage


# Logs and disks.


@pytest.fixture
def stage():
    """Three servers that have committed three entries in the epoch 1.s3."""
    return play("stage 3; run 0.1; propose s3 x; run 0.1; expect s1 commit 3")


def append_noop(disk, noop_epoch, lamport=1):
    disk.sync(Persist(1, (make_batch(4, noop_epoch, [entry(Noop(), lamport)], disk.batches[-1].chain),)))


def test_invariant_checker_detects_different_entries_with_the_same_index_and_epoch(stage):
    append_noop(stage.servers["s1"].disk, epoch(1, "s3"), lamport=100)
    with violates("I3", "another log"):
        append_noop(stage.servers["s2"].disk, epoch(1, "s3"), lamport=101)


def test_invariant_checker_detects_truncation_of_a_committed_entry(stage):
    with violates("I5", "loses 3"):
        stage.servers["s1"].disk.sync(Persist(1, (TruncateFrom(3),)))


def test_delayed_append_may_overwrite_a_committed_entry_on_a_server_outside_the_quorum():
    stage = play("""
        # Only s1 and s2 store x.
        stage 5 silent strict; elect s1; run 0.05; propose s1 x; sync s1; deliver s1 s2; sync s2
        crash s1; drop; restart s1; disconnect s3 s1; disconnect s4 s1
        # s5 wins epoch 2 without x, and its noop is delayed on the way to s2.
        hold all s1; hold all s2; hold s5 all append; elect s5; run 0.01; crash s5; drop s5 s1; drop s5 s3; drop s5 s4
        # s1, s3 and s4 commit x in epoch 3.
        release; hold all s2; elect s1; run 0.01; elect s1; run 0.01; expect s1 commit 4; expect s2 log noop open x
        # s2 knows nothing of epoch 3, so it must accept the noop.
        deliver s5 s2 append; sync s2; expect s2 log noop noop
        release; run 0.5; expect s2 log noop open x noop
    """)
    assert stage.servers["s2"].node.replica.commit_index == 4


def test_invariant_checker_detects_a_decreasing_commit_index(stage):
    stage.servers["s1"].node.replica.commit_index = 1
    with violates("I5", "went back"):
        stage.tick(0.5)


def test_invariant_checker_detects_a_decreasing_promised_epoch(stage):
    with violates("I6", "promised less"):
        stage.servers["s1"].disk.sync(Persist(1, meta=(("promised", tuple(EPOCH_ZERO)),)))


def test_invariant_checker_detects_diverging_state_hashes(stage):
    stage.servers["s1"].node.chat.digest ^= 1
    with violates("I12", "another state"):
        stage.tick(0.5)


def test_invariant_checker_detects_a_decreasing_epoch_in_the_log(stage):
    with violates("I13", "epoch decreases"):
        append_noop(stage.servers["s1"].disk, epoch(1, "s2"))


def test_invariant_checker_detects_a_decreasing_lamport_timestamp_in_the_log(stage):
    stage.servers["s3"].node.log.append(epoch(1, "s3"), [entry(Noop(), 1)])
    with violates("I13", "Lamport"):
        stage.run(0.5)


def test_invariant_checker_detects_a_server_discarding_intact_tables(stage):
    with violates("I20", "intact"):
        stage.checkers_by_cluster[0].discarding(
            stage.servers["s1"].disk, SimpleNamespace(reason="damaged", table="users")
        )


def test_simulated_disk_copy_keeps_the_current_voter_set():
    stage = play("stage 3; run 0.1; remove s1; run 0.1; copy s2")
    assert [voter.name for voter in stage.disk_copies["s2"].config().voters] == ["s2", "s3"]


# The step checks that no mutant of the search reaches first.


def test_invariant_checker_detects_a_follower_committing_ahead_of_the_coordinator():
    stage = play("stage 3 strict; run 0.1; propose s3 x; deliver s3 s1")
    stage.servers["s1"].node.replica.commit_index = 3
    with violates("A6", "commits 3"):
        stage.tick(0.5)


def test_invariant_checker_detects_a_promise_that_omits_stored_entries():
    stage = play("stage 3 strict; run 0.1; disconnect s1 s3; elect s2; sync s2; deliver s2 s1 prepare; sync s1")
    promise = Promise(epoch=epoch(2, "s2"), last=POSITION_ZERO, commit=0)
    with violates("P2", "has stored"):
        stage.checkers_by_cluster[0].sent(stage.servers["s1"].node, promise)


def test_invariant_checker_detects_a_new_coordinator_missing_a_committed_entry():
    with violates("I4", "the coordinator of .* lacks"):
        play("""
            stage 3 strict; run 0.1; propose s3 x; sync s3; drop
            disconnect s1 s3; elect s2; sync s2; deliver s2 s1 prepare; sync s1; deliver s1 s2 promise
            forge s1 s3 ack epoch=1.s3 match=3 nonce=1; deliver s1 s3 ack
        """)


def test_invariant_checker_detects_a_stale_linearizable_read(monkeypatch):
    monkeypatch.setattr("coreto.core.consensus.replica.Replica.is_read_confirmed", lambda *_: True)
    with violates("I9", "2 was committed"):
        play("""
            stage 3 strict; run 0.1; partition s3 | s1 s2; disconnect s1 s3; elect s2; run 0.01
            read ana geral level linear at s3
        """)


def test_restarted_follower_gets_no_entries_until_its_hello_is_delivered():
    start = "stage 3 strict; run 0.1; crash s1; hold s1 all hello; restart s1; propose s3 x; run 0.01"
    assert play(start).servers["s1"].disk.last.index == 1
    assert play(f"{start}; deliver s1 s3 hello; run 0.2").servers["s1"].disk.last.index == 3


# What clients saw.


@pytest.fixture(scope="module")
def finished():
    """A short run without faults, which passes every check."""
    simulation = Simulation(1, 3, profile=replace(QUIET, has_teacher=False, has_names=False, bandwidth=0))
    scheduler = simulation.cluster.scheduler
    simulation.cluster.start()
    scheduler.after(2.0, simulation._set_up)
    scheduler.run_until(6.0)
    for client in simulation._clients():
        client.stopped = True
    scheduler.run_until(13.0)
    simulation._judge(simulation.plain[0])
    return simulation


def last_success(simulation, service):
    successes = [each for each in simulation.operations() if (each.service, each.code) == (service, "ok")]
    return max(successes, key=lambda operation: operation.began)


@pytest.mark.parametrize(("code", "effects"), [("unknown", 2), ("ok", 0), ("no_quorum", 1)])
def test_invariant_checker_detects_a_write_applied_the_wrong_number_of_times(finished, monkeypatch, code, effects):
    write = replace(last_success(finished, "publish"), code=code)
    rows = [row for row in finished._stored_messages() if row.message == write.data["message"]]
    monkeypatch.setattr(finished, "operations", lambda: [write])
    monkeypatch.setattr(finished, "_stored_messages", lambda: rows * effects)
    with violates("I8", f"has {effects} effects"):
        finished._judge_effects()


@pytest.mark.parametrize("is_direct", [False, True])
def test_invariant_checker_detects_a_read_that_misses_an_acknowledged_write(finished, monkeypatch, is_direct):
    read = last_success(finished, "history")
    monkeypatch.setattr(read, "is_direct", is_direct)
    monkeypatch.setitem(read.answer, "index", 1)
    with violates("I9", "older state"):
        finished._judge_reads()


def test_invariant_checker_detects_publication_of_an_uncommitted_message(finished, stage):
    publication = finished.subscribers[0].delivered[-1]
    with violates("I10", "not committed"):
        stage.checkers_by_cluster[0].published(*write_publication(publication))


@pytest.mark.parametrize("kept", [lambda seq: seq != 2, lambda seq: seq < 2], ids=["gap", "missing end"])
def test_invariant_checker_detects_a_subscriber_missing_a_message(finished, monkeypatch, kept):
    subscriber = finished.subscribers[0]
    monkeypatch.setattr(subscriber, "delivered", [each for each in subscriber.delivered if kept(each.seq)])
    with violates("I10", "saw"):
        finished._judge_subscriber(subscriber)
    with violates("I17", "has missed"):
        finished._judge_chat()


def test_invariant_checker_detects_a_message_that_is_delivered_again_under_another_name(finished, monkeypatch):
    subscriber = finished.subscribers[0]
    repeated = msgspec.structs.replace(subscriber.delivered[-1], topic="prova")
    monkeypatch.setattr(subscriber, "delivered", [*subscriber.delivered, repeated])
    with violates("I17", "more than once"):
        finished._judge_chat()


def test_invariant_checker_detects_a_logged_write_from_a_muted_user(finished, monkeypatch):
    monkeypatch.setattr(ChatModel, "forbids", lambda *_: {"muted"})
    with violates("I14", "in spite of"):
        finished._judge_chat()


def test_invariant_checker_detects_a_write_refused_as_muted_when_nobody_was_muted(finished, monkeypatch):
    write = last_success(finished, "publish")
    monkeypatch.setattr(write, "code", "refused")
    monkeypatch.setattr(write, "answer", {"rule": "muted"})
    with violates("I14", "not in force"):
        finished._judge_chat()


def test_invariant_checker_detects_publication_of_a_hidden_message(finished, monkeypatch):
    monkeypatch.setattr(finished, "operations", list)
    monkeypatch.setattr(ChatModel, "text_at", lambda *_: "hidden")
    with violates("I15", "is published"):
        finished._judge_chat()


ROW = {"seq": 1, "index": 1, "message": "invented"}


@pytest.mark.parametrize(
    ("service", "field", "value"),
    [
        ("users", "users", ["invented"]),
        ("channels", "channels", ["invented"]),
        ("channels", "topics", {"geral": "invented"}),
        ("places", "places", [{"place": "invented", "joined": True, "read": 1, "seq": 1}]),
        ("history", "messages", [ROW]),
        ("search", "messages", [ROW]),
    ],
)
def test_invariant_checker_detects_a_reply_that_differs_from_the_chat_model(
    finished, monkeypatch, service, field, value
):
    monkeypatch.setitem(last_success(finished, service).answer, field, value)
    with violates("I16", "invented"):
        finished._judge_chat()


def test_invariant_checker_detects_unnoticed_table_corruption(finished, monkeypatch):
    monkeypatch.setattr(finished.cluster.checkers, "with_damaged_tables", {finished.cluster.servers["s1"].disk})
    with violates("I20", "not noticed"):
        finished._judge_tables()


# Liveness.


def test_liveness_checker_detects_a_cluster_that_does_not_recover_after_faults(finished, monkeypatch):
    client = finished.plain[0]
    coordinator = next(node.replica for node in finished._nodes() if node.replica.is_established)
    for subject, field, value, text in [
        (coordinator, "commit_index", 0, "commits after"),
        (coordinator, "role", None, "coordinators after"),
        (client.operations[0], "code", "unknown", "a new write"),
    ]:
        monkeypatch.setattr(subject, field, value)
        with violates("L1", text):
            finished._judge_liveness(client)


def test_liveness_checker_detects_that_the_highest_ranked_server_never_becomes_coordinator(finished, monkeypatch):
    follower = next(node for node in finished._nodes() if not node.replica.is_established)
    monkeypatch.setattr(follower.election, "rank", 99)
    monkeypatch.setattr("coreto.simulator.random_runs.run.HANDOVER_MAX", 0)
    with violates("L2", "does not coordinate"):
        finished._judge_handover()


def test_liveness_checker_detects_an_election_started_without_a_failure():
    run = LastingFaults(0, 3)
    run.check_no_fault(12)
    run.cluster.servers["s1"].elect()
    with violates("L3", "without a failure"):
        run.check_no_fault(1)


def test_liveness_checker_detects_a_majority_that_does_not_commit_in_time(monkeypatch):
    run = LastingFaults(0, 3)
    monkeypatch.setattr(SlowLinkCheck, "_time_limit", lambda *_: 0.01)
    with violates("L4", "nothing was committed"):
        SlowLinkCheck(run.cluster, bandwidth=1000).run()


def test_liveness_checker_detects_too_many_coordinator_changes():
    run = LastingFaults(2, 3)
    run.cluster.checkers.coordinators += 3
    with violates("L5", "coordinator changes"):
        run.check_slow_server(lasting_seconds=20)


def test_liveness_checker_detects_a_coordinator_change_during_a_harmless_fault():
    run = LastingFaults(0, 3)
    run.cluster.servers["s1"].elect()
    with violates("L6", "coordinator changes"):
        run.check_calm("dead proxy")
