"""Frames: what a browser is told of ten thousand messages a second."""

import gc
import tracemalloc

import pytest

from coreto.journal.election_events import RoleChanged
from coreto.journal.events import ClockRound
from coreto.journal.traffic_events import Applied, AppliedEntry, Item, LogChanged, LoggedEntry, Received, Sent
from coreto.web.hosting.process_pipes import EventQueue
from coreto.web.timeline.frames import LOST_SECONDS, REPORT_SECONDS, SAMPLES_MAX, FrameBuilder, frames_of_journal
from coreto.web.timeline.server_states import REPEAT_SECONDS
from tests.support.tabs import CHAT_SCRIPT, scripted


def sent(number, *, to="s2", time=1.0, **more):
    fields = {"kind": "append", "last": number, **more}
    return Sent(role="server", lane="s1", peer=to, message=f"m{number}", time=time, clock=number, **fields)


def received(number, *, time=1.0):
    return Received(role="server", lane="s2", peer="s1", kind="append", message=f"m{number}", time=time, clock=number)


@pytest.fixture
def frames():
    """s2 has reported something, so what is sent to it can be lost."""
    made = FrameBuilder()
    made.frame([received(0)], 1.0)
    return made


def test_frame_contains_the_number_of_messages_and_only_a_few_examples(frames):
    frame = frames.frame([sent(number) for number in range(1, 1001)], 1.1)
    assert [(way.source, way.target, way.kind, way.count, len(way.samples)) for way in frame.ways] == [
        ("s1", "s2", "append", 1000, SAMPLES_MAX)
    ]
    assert frame.clocks == {"s1": 1000}


def test_every_request_inside_a_message_is_counted(frames):
    items = tuple(Item(str(number)) for number in range(7))
    assert frames.frame([sent(1, items=items)], 1.1).ways[0].count == 7


def test_message_that_is_not_received_in_time_counts_as_lost(frames):
    frames.frame([sent(1), sent(2), received(2)], 1.1)
    assert frames.frame([], 1.0 + LOST_SECONDS - 0.1).ways == []
    (way,) = frames.frame([], 1.0 + LOST_SECONDS).ways
    assert (way.target, way.lost, way.count) == ("s2", 1, 0)


def test_message_with_a_late_send_event_does_not_count_as_lost(frames):
    """A server on another machine reports a little later than the receiver."""
    frames.frame([received(1, time=1.05)], 1.1)
    (way,) = frames.frame([sent(1, time=1.0)], 1.2).ways
    assert way.delay == pytest.approx(0.05)
    assert frames.frame([], 1.0 + 2 * LOST_SECONDS).ways == []


def test_received_messages_without_a_send_event_do_not_fill_the_memory(frames):
    gc.collect()
    tracemalloc.start()
    try:
        sizes = []
        for second in range(1, int(6 * REPORT_SECONDS)):
            frames.frame([received(1000 * second + number, time=second) for number in range(100)], second)
            sizes.append(tracemalloc.get_traced_memory()[0])
    finally:
        tracemalloc.stop()
    assert sizes[-1] < 1.5 * sizes[int(2 * REPORT_SECONDS)]


def test_message_does_not_count_as_lost_if_its_receiver_reports_no_events(frames):
    frames.frame([sent(1, to="proxy")], 1.1)
    assert frames.frame([], 1.0 + 2 * LOST_SECONDS).ways == []


def test_timeline_frame_describes_each_event_in_both_languages(frames):
    event = RoleChanged(role="server", lane="s1", name="s1", state="coordinator", epoch=3, reason="noop_committed")
    (told,) = frames.frame([event], 1.1).told
    assert told.event["epoch"] == 3
    assert told.words["pt"] != told.words["en"]


def test_frame_contains_the_index_of_the_last_entry_applied_by_a_server(frames):
    entries = tuple(AppliedEntry(0, 0, "publish") for _ in range(3))
    event = Applied(role="server", lane="s1", name="s1", first=5, entries=entries)
    assert frames.frame([event], 1.1).applied == {"s1": 7}


def test_timeline_frames_are_created_only_for_times_with_events():
    rounds = [
        ClockRound(role="server", lane="s1", name="s1", epoch=1, round=1, agreed=True, clocks=(), time=time)
        for time in (5.0, 5.05, 60.0)
    ]
    assert [(frame.number, len(frame.told)) for frame in frames_of_journal(rounds)] == [(1, 2), (2, 1)]


def test_client_requests_are_counted_when_the_broker_receives_them(frames):
    asked = Received(role="broker", lane="broker", peer="clients", kind="requests", items=(Item("a"), Item("b")))
    (way,) = frames.frame([asked], 1.1).ways
    assert (way.source, way.target, way.count, len(way.samples)) == ("clients", "broker", 2, 1)


@pytest.mark.parametrize(
    ("services", "kinds"),
    [
        (["history", "status"], ["read", "read", "read_answer"]),
        (["history", "publish"], ["requests", "work", "replies"]),
    ],
)
def test_polls_are_counted_apart_from_writes(frames, services, kinds):
    broker = {"role": "broker", "lane": "broker", "items": tuple(Item("a", service) for service in services)}
    events = [
        Received(peer="clients", kind="requests", **broker),
        Sent(peer="s1", kind="work", **broker),
        Sent(peer="clients", kind="replies", **broker),
    ]
    assert [way.kind for way in frames.frame(events, 1.1).ways] == kinds


def test_received_message_is_shown_with_its_travel_time(frames):
    (way,) = frames.frame([sent(1, time=1.0), received(1, time=1.025)], 1.1).ways
    assert way.delay == pytest.approx(0.025)


def test_heartbeats_are_counted_apart_from_entries_and_are_not_listed_as_deliveries(frames):
    acks = [sent(number, kind="ack", last=7) for number in (3, 4)]
    frame = frames.frame([sent(1), sent(2, last=0), *acks, *map(received, (1, 2, 3, 4))], 1.1)
    assert [way.kind for way in frame.ways] == ["append", "beat", "ack", "beat_ack"]
    assert [delivery.kind for delivery in frame.deliveries] == ["append", "ack"]


def test_captured_message_forwarded_by_a_proxy_is_attributed_to_its_original_sender(frames):
    first = sent(1, to="proxy", kind="publish", pattern="publication", stamp=9)
    second = Sent(role="proxy", lane="proxy", peer="bot", kind="publish", message="m2", time=1.02, stamp=9,
                  pattern="publication", forwarded=True, cause="m1")  # fmt: skip
    *_, last = frames.frame([first, received(1), second, received(2, time=1.02)], 1.1).deliveries
    assert (last.source, last.target, last.sent, last.received, last.stamp) == ("s1", "bot", 1.0, 1.02, 9)


def log_changed(time, **more):
    return LogChanged(role="server", lane="s1", name="s1", last=1, time=time, **more)


def test_log_state_reports_are_resent_periodically_for_newly_connected_browsers():
    queue, frames = EventQueue(), FrameBuilder(repeats=True)
    listed, latest = log_changed(1.0, entries=(LoggedEntry(1, "s1", 5, "noop"),)), log_changed(3.0, commit=1)
    for event in (listed, log_changed(2.0, durable=1), sent(1), latest):
        queue.record(event)
    assert frames.frame(queue.take()[1], 10.0).reports == [listed, latest]
    assert frames.frame([], 10.1).reports == []
    assert frames.frame([], 10.0 + REPEAT_SECONDS).reports == [listed, latest]


def test_frames_do_not_reveal_direct_message_participants():
    frames = frames_of_journal(scripted(3, CHAT_SCRIPT)[0])
    entries = [
        entry for frame in frames for one in frame.reports if isinstance(one, LogChanged) for entry in one.entries
    ]
    named = {(entry.kind, entry.user, entry.topic) for entry in entries if entry.kind in ("message", "publish")}
    assert named == {("message", "", ""), ("publish", "bia", "geral")}
