"""The broker: who gets which request, and with which key (replication.md §7)."""

import pytest

from coreto.core.broker.served_cluster import REPLACE_AFTER
from coreto.core.broker.session import REGISTER_INTERVAL
from coreto.core.framing import ITEMS_PER_FRAME
from coreto.core.settings import DEFAULTS
from coreto.journal.events import BrokerOpened, ClusterRefused
from coreto.wire.broker_messages import AnswerItem, Answers, SessionRegistered
from coreto.wire.envelope import read, write
from coreto.wire.log import RequestKey
from coreto.wire.services import Shape
from tests.core.broker.dispatching import READ, SESSION_ID, WRITE, Broker, client, opened_broker
from tests.support.machines import request


@pytest.fixture
def broker():
    return opened_broker("a", "b", "c")


# Addressed work.


def test_writes_go_to_the_server_that_claims_the_newest_epoch(broker):
    broker.ready("b", leads=True, counter=7)
    broker.request(WRITE)
    assert broker.copies() == [("b", 1)]


def test_server_that_claims_an_older_epoch_gets_no_writes(broker):
    broker.ready("c", leads=True, counter=7)
    broker.ready("a", leads=True, counter=1)
    broker.request(WRITE)
    assert broker.copies() == [("c", 1)]


def test_write_goes_to_any_server_if_there_is_no_coordinator(broker):
    broker.ready("a")
    broker.request(WRITE)
    assert len(broker.copies()) == 1


def test_reads_are_distributed_over_all_servers(broker):
    for _ in range(6):
        broker.request(READ)
    assert sorted({link for link, _ in broker.copies()}) == ["a", "b", "c"]


def test_membership_changes_go_to_the_coordinator(broker):
    for _ in range(3):
        broker.request(request("promote", name="d"))
    assert {link for link, _ in broker.copies()} == {"a"}


def test_restarted_broker_sends_requests_after_one_heartbeat():
    broker = Broker()
    broker.request(request("users", level="linear"))
    assert broker.copies() == []
    broker.ready("a", leads=True)
    assert broker.copies() == [("a", -1)]


def test_broker_frames_carry_a_sequence_number_and_the_target_servers_incarnation(broker):
    for _ in range(3):
        broker.request(READ)
    broker.ready("a", leads=True, incarnation=2)
    for _ in range(3):
        broker.request(READ)
    assert [frame.number for frame in broker.frames] == list(range(1, len(broker.frames) + 1))
    assert {frame.incarnation for frame in broker.frames[:3]} == {1}
    assert {frame.incarnation for frame in broker.frames[3:]} == {1, 2}


def test_broker_batches_simultaneous_requests_into_frames(broker):
    for number in range(ITEMS_PER_FRAME + 1):
        broker.machine.on_request(client(str(number)), WRITE, broker.now)
    broker.flush()
    assert [len(frame.items) for frame in broker.frames] == [ITEMS_PER_FRAME, 1]


def test_broker_forwards_a_request_unchanged(broker):
    raw = request("login", user="ana", extra=[1, 2])
    broker.request(raw)
    assert broker.work["a"][0].incoming == read(raw)


# The start.


def test_no_write_is_sent_before_the_broker_is_registered():
    broker = Broker()
    broker.ready("a", leads=True)
    broker.request(WRITE)
    assert broker.copies() == []
    broker.register_session()
    assert broker.copies() == [("a", 1)]
    assert [report.event for report in broker.reports] == [BrokerOpened(role="broker", start=SESSION_ID)]


def test_no_session_read_is_sent_before_the_broker_is_registered():
    """The client may have received newer data from the broker before this one."""
    broker = Broker()
    broker.ready("a", leads=True)
    broker.request(READ)
    assert broker.copies() == []
    broker.register_session()
    assert broker.copies() == [("a", -1)]


def test_session_read_is_refused_if_the_broker_is_not_registered_in_time():
    broker = Broker()
    broker.ready("a")
    broker.request(READ)
    broker.wait(DEFAULTS.broker_budget + 0.1, "b")
    assert broker.take_reply_codes() == [("x", "no_coordinator")]
    assert broker.copies() == []


@pytest.mark.parametrize(
    "raw",
    [
        request("users", level="linear"),
        request("users", level="local"),
        request("members"),
    ],
)
def test_only_writes_and_session_reads_wait_until_the_broker_is_registered(raw):
    broker = Broker()
    broker.ready("a", leads=True)
    broker.request(raw)
    assert broker.copies() == [("a", -1)]


def test_broker_repeats_its_registration_until_a_server_answers():
    broker = Broker()
    broker.wait(REGISTER_INTERVAL * 3, "a")
    assert len(broker.registrations) >= 3
    assert len({nonce for _, nonce in broker.registrations}) == 1, "a slow answer to the first question counts"


def test_answer_to_the_registration_of_another_broker_is_ignored():
    broker = Broker()
    broker.ready("a", leads=True)
    broker.machine.on_session_registered(b"a", SessionRegistered(nonce="other.1", session_id=9), broker.now)
    broker.request(WRITE)
    assert broker.copies() == []


def test_registration_answer_from_the_former_cluster_is_ignored():
    """The answer arrives after the broker has moved to a different cluster."""
    broker = Broker()
    broker.ready("a", leads=True)
    broker.now += REPLACE_AFTER
    broker.ready("d", leads=True, counter=9, cluster="c2")
    late = SessionRegistered(nonce=broker.registrations[0][1], session_id=1_000_000)
    broker.machine.on_session_registered(b"a", late, broker.now)
    broker.request(WRITE)
    broker.request(READ)
    assert broker.copies() == []
    broker.register_session()
    assert [(item.key, item.min_index) for item in broker.work["d"]] == [
        (RequestKey(SESSION_ID, 1, 1), SESSION_ID),
        (None, SESSION_ID),
    ]


def test_second_answer_to_the_registration_of_the_broker_is_ignored(broker):
    broker.register_session(99)
    broker.request(WRITE)
    assert broker.work["a"][0].key == RequestKey(SESSION_ID, 1, 1)


def test_broker_registers_again_in_a_different_cluster(broker):
    broker.now += REPLACE_AFTER
    broker.ready("d", leads=True, counter=9, cluster="c2")
    broker.request(WRITE)
    assert broker.copies() == []
    broker.register_session(77)
    assert broker.work["d"][0].key == RequestKey(77, 1, 1)


def test_servers_of_another_cluster_get_no_requests_and_must_stop(broker):
    """M7. Its newer epoch does not matter."""
    for _ in range(30):
        broker.wait(0.1, "a", "b")
        broker.ready("d", leads=True, counter=9, cluster="c2")
    broker.request(WRITE)
    broker.request(READ)
    assert {name for name, _ in broker.copies()} <= {"a", "b"}
    assert set(broker.stopped) == {"d"}
    refused = [report.event for report in broker.reports if isinstance(report.event, ClusterRefused)]
    assert [(event.sender, event.other) for event in refused] == [("d", "c2")], "reported once"


def test_restarted_broker_routes_to_its_previous_cluster_rather_than_a_new_one():
    """M7. Its heartbeat arrives first."""
    broker = Broker()
    broker.ready("d", leads=True, counter=9, cluster="c2", was_served=False)
    broker.request(WRITE)
    broker.ready("a", leads=True)
    broker.register_session()
    assert broker.copies() == [("a", 1)]


# Keys.


def test_writes_are_numbered_and_carry_the_number_of_the_oldest_unanswered_write(broker):
    for _ in range(3):
        broker.request(WRITE)
    broker.answer("a", 2, "ok", 9)
    broker.request(WRITE)
    broker.answer("a", 1, "ok", 9)
    broker.request(WRITE)
    keys = [item.key for item in broker.work["a"]]
    assert keys == [RequestKey(SESSION_ID, n, floor) for n, floor in ((1, 1), (2, 1), (3, 1), (4, 1), (5, 3))]


def test_timed_out_write_no_longer_counts_as_the_oldest_unanswered_write(broker):
    broker.request(WRITE)
    broker.wait(4.6, "a", "b", "c")
    broker.copies()
    broker.request(WRITE)
    assert broker.work["a"][0].key == RequestKey(SESSION_ID, 2, 2)


def test_broker_resends_a_write_with_the_same_sequence_number(broker):
    broker.request(WRITE)
    broker.answer("a", 1, "unknown")
    numbers = {item.key.seq for items in broker.work.values() for item in items if item.key}
    assert numbers == {1}
    assert sum(map(len, broker.work.values())) == 2


def test_broker_forwards_reads_without_a_deduplication_key(broker):
    broker.request(READ)
    assert [item.key for items in broker.work.values() for item in items] == [None]


@pytest.mark.parametrize("raw", [request("login", user=""), request("history"), b"no request"])
def test_broker_refuses_a_request_that_breaks_a_rule(raw):
    broker = Broker()
    broker.request(raw)
    assert broker.take_reply_codes() == [("x", "bad_request")]


def test_answers_to_an_earlier_run_of_the_broker_are_ignored(broker):
    """The next run of the broker uses the same numbers for other requests."""
    broker.request(READ)
    body = write(Shape(), "users", {"users": []}, 1, 0.0)
    stale = Answers(broker="another life", items=(AnswerItem(-1, "ok", 9, body),))
    broker.machine.on_answers(b"a", stale, broker.now)
    broker.flush()
    assert broker.take_reply_codes() == []
    broker.answer("a", -1, "ok", 9)
    assert broker.take_reply_codes() == [("x", "ok")]
