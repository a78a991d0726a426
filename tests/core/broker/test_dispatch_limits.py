"""The broker: its limits, and what clients have seen (replication.md §7 and §8)."""

import pytest

from coreto.core.broker.dispatch import (
    BLOCKED_READS_MAX,
    PENDING_READS_MAX,
    PENDING_WRITES_MAX,
)
from coreto.core.broker.rate_limit import BURST, REFUSAL_DELAY_MIN
from coreto.core.broker.served_cluster import REPLACE_AFTER
from coreto.core.framing import ITEMS_PER_FRAME
from coreto.core.server.requests import LOST_SESSION
from coreto.core.settings import Settings
from coreto.wire.broker_messages import write_backend
from coreto.wire.envelope import read
from coreto.wire.limits import FRAME_BYTES_PEER, NAME_CHARACTERS, TEXT_BYTES
from tests.core.broker.dispatching import READ, SESSION_ID, WRITE, Broker, client, opened_broker
from tests.support.machines import request

LONGEST = "🙂" * NAME_CHARACTERS


@pytest.fixture
def broker():
    return opened_broker("a", "b", "c")


# Limits.


def test_number_of_open_writes_is_limited(broker):
    for _ in range(PENDING_WRITES_MAX):
        broker.request(WRITE)
    assert broker.take_reply_codes() == []
    broker.request(WRITE, "late")
    assert broker.take_reply_codes() == [("late", "overloaded")]
    broker.answer("a", 1, "ok", 9)
    broker.request(WRITE, "later")
    assert broker.take_reply_codes() == [("x", "ok")]


@pytest.mark.parametrize(
    "raw",
    [
        request("publish", user=LONGEST, channel=LONGEST, message="🙂" * (TEXT_BYTES // 4)),
        request("places", user=LONGEST, ignored=[LONGEST] * 1000),
        request("search", user=LONGEST, text="hello", places=[LONGEST] * 400),
    ],
    ids=["publish", "places", "search"],
)
def test_burst_of_the_longest_requests_is_sent_in_frames_that_a_server_accepts(raw):
    broker = opened_broker("a")
    assert read(raw).refusal is None
    for number in range(ITEMS_PER_FRAME):
        broker.machine.on_request(client(str(number)), raw, broker.now)
    broker.flush()
    assert sum(len(frame.items) for frame in broker.frames) == ITEMS_PER_FRAME
    assert max(len(write_backend(frame)) for frame in broker.frames) < FRAME_BYTES_PEER


def test_broker_still_forwards_status_requests_when_blocked_reads_reach_the_limit():
    broker = Broker()
    broker.ready("a", leads=True)
    for number in range(BLOCKED_READS_MAX):
        broker.machine.on_request(client(str(number)), READ, broker.now)
    broker.request(READ, "late")
    assert broker.take_reply_codes() == [("late", "overloaded")]
    broker.request(request("status"))
    assert broker.copies() == [("a", -BLOCKED_READS_MAX - 1)]


def test_number_of_open_reads_is_limited(broker):
    for _ in range(PENDING_READS_MAX):
        broker.machine.on_request(client(), READ, broker.now)
    broker.flush()
    broker.request(READ, "late")
    assert broker.take_reply_codes() == [("late", "overloaded")]


def test_write_too_far_ahead_of_the_oldest_unanswered_write_is_refused(broker, monkeypatch):
    """seq - first_unanswered < SEQ_WINDOW: the servers keep the outcomes of all these writes."""
    seq_window = 2 * PENDING_WRITES_MAX
    monkeypatch.setattr("coreto.core.broker.dispatch.SEQ_WINDOW", seq_window)
    broker.request(WRITE, "slow")
    for n in range(2, seq_window + 1):
        broker.request(WRITE)
        broker.answer("a", n, "ok", 9)
    assert "overloaded" not in {code for _, code in broker.take_reply_codes()}
    broker.request(WRITE, "late")
    assert broker.take_reply_codes() == [("late", "overloaded")]
    broker.answer("a", 1, "ok", 9)
    broker.request(WRITE, "later")
    assert broker.take_reply_codes() == [("slow", "ok")]


@pytest.mark.parametrize("raw", [WRITE, READ])
def test_too_many_requests_from_one_client_are_refused_after_a_delay(raw):
    broker = opened_broker("a", settings=Settings(client_rate=8.0))
    for _ in range(int(BURST) + 1):
        broker.request(raw, "flooding")
    broker.request(raw, "other")
    assert len(broker.work["a"]) == BURST + 1, "the last one of the flooding client went to no server"
    assert broker.take_reply_codes() == []
    broker.wait(REFUSAL_DELAY_MIN + 0.1, "a")
    assert broker.take_reply_codes() == [("flooding", "overloaded")]


# What clients have seen.


def min_indexes(broker):
    work, broker.work = broker.work, {}
    return [item.min_index for items in work.values() for item in items]


def test_read_reflects_everything_any_client_has_seen(broker):
    """§8, session: users may tell each other what they have read, or use another connection."""
    broker.request(WRITE)
    broker.answer("a", 1, "ok", 41)
    min_indexes(broker)
    broker.request(READ)
    broker.request(READ, "another connection")
    assert min_indexes(broker) == [41, 41]


def test_minimum_index_of_reads_never_decreases(broker):
    for number, index in ((-1, 41), (-2, 30)):
        broker.request(READ)
        broker.answer("a", number, "ok", index)
    min_indexes(broker)
    broker.request(READ)
    assert min_indexes(broker) == [41]


def test_read_through_a_new_broker_reflects_every_entry_committed_before_the_broker_registered(broker):
    """The earlier broker may have shown this entry to the client."""
    broker.request(READ)
    assert min_indexes(broker) == [SESSION_ID]


def test_server_that_lags_for_a_heartbeat_gets_no_reads_while_others_keep_up(broker):
    broker.request(WRITE)
    broker.answer("a", 1, "ok", 41)
    for _ in range(2):
        broker.ready("a", leads=True, applied=50)
        broker.ready("b", applied=41)
        broker.ready("c", applied=40)
    broker.copies()
    for _ in range(6):
        broker.request(READ)
    assert {link for link, _ in broker.copies()} == {"a", "b"}


def test_server_that_lags_briefly_still_gets_reads(broker):
    """Under load every heartbeat is slightly older than the latest answer."""
    for index in range(50, 500, 50):
        for name in "abc":
            broker.ready(name, leads=name == "a", applied=index - 10)
        broker.request(WRITE)
        broker.answer("a", index // 50, "ok", index)
    broker.copies()
    for _ in range(6):
        broker.request(READ)
    assert {link for link, _ in broker.copies()} == {"a", "b", "c"}


def test_local_read_does_not_lower_the_minimum_index_of_later_reads():
    """The client may have seen newer data before this local read."""
    broker = Broker()
    broker.ready("a", leads=True)
    broker.request(request("users", level="local"))
    broker.answer("a", -1, "ok", 5)
    broker.register_session(1001)
    min_indexes(broker)
    broker.request(READ)
    assert min_indexes(broker) == [1001]


def test_reads_continue_while_the_broker_registers_again(broker):
    """The index that clients have seen is kept."""
    broker.request(WRITE)
    broker.answer("a", 1, LOST_SESSION)
    min_indexes(broker)
    broker.request(READ)
    assert min_indexes(broker) == [SESSION_ID]


def test_minimum_index_of_reads_is_reset_in_a_different_cluster(broker):
    broker.request(WRITE)
    broker.answer("a", 1, "ok", 41)
    min_indexes(broker)
    broker.now += REPLACE_AFTER
    broker.ready("d", leads=True, counter=9, cluster="c2")
    broker.register_session(SESSION_ID + 1)
    broker.request(READ)
    assert min_indexes(broker) == [SESSION_ID + 1]


# Answers of the broker itself.


def test_message_that_is_not_a_request_is_refused(broker):
    broker.machine.refuse(client(), "parts_many", {"limit": 8}, broker.now)
    broker.flush()
    ((_, data),) = broker.replies
    assert (data["status"], data["code"]) == ("erro", "bad_request")
    assert "8" in data["description"] == data["message"]


def test_status_contains_the_number_of_open_requests(broker):
    broker.request(WRITE)
    broker.request(READ)
    status = broker.machine.status(broker.now)
    assert (status["open_writes"], status["open_reads"], status["start"]) == (1, 1, SESSION_ID)
    assert status["servers"] == ["a", "b", "c"]


def test_idle_broker_schedules_no_timer():
    broker = Broker()
    assert broker.machine.deadline() == float("inf")
    broker.request(READ)
    assert broker.machine.deadline() < float("inf")


@pytest.mark.parametrize("raw", [request("login"), b"\xc1"], ids=["a field is missing", "no message"])
def test_broker_and_server_refusals_have_the_same_keys(broker, raw):
    broker.request(raw)
    ((_client, data),) = broker.replies
    assert (data["code"], data["server"]) == ("bad_request", "a")
    assert data.keys() >= {"epoch", "epoch_id"}
