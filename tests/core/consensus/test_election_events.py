"""The events of elections: suspicions, rounds and promises, with their reasons."""

from pathlib import Path

import msgspec
import pytest

from coreto.journal.event_sentences import PRE_VOTE_REASONS, REFUSAL_REASONS, ROLE_REASONS
from coreto.journal.events import (
    HandoverChanged,
    PreVoteEnded,
    PreVoteStarted,
    Promised,
    PromiseRefused,
    RoleChanged,
    Suspected,
)
from coreto.wire.log import POSITION_ZERO
from coreto.wire.message_ids import peer_message_id
from coreto.wire.peer import Append, HandoverRequest, Prepare, PreVote, PreVoteReply, Promise
from tests.support.machines import Server, answer_pings, epoch, from_peer

MACHINES = Path(__file__).parents[3] / "app/coreto/core"
VOTERS = ("a", "b", "c")
NOBODY = PreVoteReply(round=1, rank=1, eligible=True, coordinator_is_alive=False, max_epoch_counter=0)


@pytest.fixture
def b():
    """The middle of three, which knows its rank and has called."""
    server = Server("b", VOTERS, rank=2)
    server.turn()
    return server


def events_of(server, kind):
    return [event for event in server.events if isinstance(event, kind)]


def answer(name, **changes):
    return from_peer(name, msgspec.structs.replace(NOBODY, **changes))


def heartbeat(name="c", counter=1):
    return from_peer(
        name, Append(epoch=epoch(counter, name), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    )


def prepare(name="c", counter=1, **more):
    return from_peer(name, Prepare(epoch=epoch(counter, name), commit=0, **more))


@pytest.mark.parametrize(
    ("answers", "outcome", "denied", "higher"),
    [
        ([("a", {}), ("c", {"rank": 1})], "runs", (), ()),
        ([("a", {}), ("c", {"rank": 3})], "yielded", (), ("c",)),
        (
            [("a", {"coordinator_is_alive": True}), ("c", {"rank": 1, "coordinator_is_alive": True})],
            "denied",
            ("a", "c"),
            (),
        ),
    ],
)
def test_end_of_an_election_round_is_reported_with_outcome_and_voters(b, answers, outcome, denied, higher):
    for name, changes in answers:
        b.node.on_peer(answer(name, **changes), b.time.now)
    b.turn()
    (ended,) = events_of(b, PreVoteEnded)
    assert (ended.outcome, ended.denied, ended.higher) == (outcome, denied, higher)
    assert set(ended.answered) == {"a", "c"}


def test_election_round_without_answers_is_reported_as_unanswered(b):
    b.wait(0.5)
    assert events_of(b, PreVoteEnded)[0].outcome == "unreached"


def test_suspected_coordinator_is_reported_with_the_time_since_its_last_message(b):
    b.node.on_peer(heartbeat(), b.time.now)
    b.wait(2.0)
    (suspected,) = events_of(b, Suspected)
    assert (suspected.suspect, suspected.reason) == ("c", "silence")
    assert 0.8 < suspected.seconds < 2.0


def test_event_for_a_suspected_coordinator_names_the_broken_link_as_the_reason(b):
    b.node.on_peer(heartbeat(), b.time.now)
    b.turn()
    b.node.on_disconnected(b.node.replica.coordinator, b.time.now)
    b.turn()
    assert [(event.suspect, event.reason) for event in events_of(b, Suspected)] == [("c", "link_broken")]


def test_promise_is_reported_with_candidate_and_cause(b):
    asked = prepare()
    b.node.on_peer(asked, b.time.now)
    b.turn()
    (promised,) = events_of(b, Promised)
    assert (promised.candidate, promised.epoch, promised.cause) == ("c", 1, peer_message_id(asked))


def test_refused_promise_is_reported_with_its_reason(b):
    b.node.on_peer(heartbeat("c", 2), b.time.now)
    b.node.on_peer(prepare("a", 1), b.time.now)
    b.node.on_peer(prepare("a", 3), b.time.now)
    b.turn()
    assert [event.reason for event in events_of(b, PromiseRefused)] == ["older_epoch", "hears_coordinator"]
    assert events_of(b, Promised) == []


def test_role_change_event_of_a_new_follower_names_its_coordinator(b):
    b.node.on_peer(heartbeat(), b.time.now)
    b.turn()
    changed = events_of(b, RoleChanged)[-1]
    assert (changed.state, changed.coordinator, changed.reason) == ("follower", "c", "heard_coordinator")


def test_elected_server_is_reported_with_its_voters_and_the_index_of_its_noop(b):
    b.node.replica.become_candidate(b.time.now)
    b.turn()
    promise = Promise(epoch=epoch(1, "b"), last=POSITION_ZERO, commit=0)
    b.node.on_peer(from_peer("a", promise), b.time.now)
    b.turn()
    (establishing,) = [event for event in events_of(b, RoleChanged) if event.state == "establishing"]
    assert (establishing.backers, establishing.index) == (("b", "a"), 1)


def test_request_for_a_handover_is_reported():
    server = Server("c", VOTERS, rank=3)
    server.node.replica.promised = epoch(1, "a")
    server.node.on_peer(heartbeat("a"), server.time.now)
    server.turn()
    for _ in range(400):
        server.node.on_peer(heartbeat("a"), server.time.now)
        server.turn(0.1)
        answer_pings(server, "a")
        if server.take_sent(HandoverRequest):
            break
    assert ("c", "asked") in [(event.asker, event.step) for event in events_of(server, HandoverChanged)]


@pytest.mark.parametrize(("stable", "step"), [(0.0, "waits"), (20.0, "waits_longer")])
def test_wait_before_a_handover_to_a_server_of_higher_rank_is_reported_once(stable, step):
    server = Server("c", VOTERS, rank=3)
    server.disk.meta["stable"] = (stable,)
    server.start()
    for _ in range(5):
        server.node.on_peer(heartbeat("a"), server.time.now)
        server.turn(0.1)
    (waits,) = events_of(server, HandoverChanged)
    assert (waits.asker, waits.step, waits.seconds) == ("c", step, stable or server.settings.stable)


def test_election_event_says_that_a_server_of_lower_rank_triggered_the_election():
    server = Server("c", VOTERS, rank=3)
    server.turn()
    server.wait(0.5)
    server.events.clear()
    server.node.on_peer(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)), server.time.now)
    server.turn()
    assert [event.reason for event in events_of(server, PreVoteStarted)] == ["lower_rank"]


def test_every_documented_reason_for_an_election_event_is_used_in_the_code():
    source = "".join(path.read_text("utf-8") for path in MACHINES.rglob("*.py"))
    for code in {*ROLE_REASONS, *PRE_VOTE_REASONS, *REFUSAL_REASONS}:
        assert f'"{code}"' in source, f"nobody says {code}"
