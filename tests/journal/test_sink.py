"""The ring that keeps the last events."""

from coreto.journal.events import Applied, BrokerOpened, Received, Sent
from coreto.journal.sink import RING_EVENTS_MAX, RING_TRAFFIC_MAX, EventRing, nowhere
from coreto.journal.traffic_events import AppliedEntry, Item


def event(start):
    return BrokerOpened(role="broker", start=start, time=float(start))


def sent(number):
    return Sent(role="server", peer="s2", kind="append", time=float(number))


def test_events_are_returned_in_chronological_order():
    ring = EventRing()
    ring.record(event(1))
    ring.record(event(3))
    ring.record(sent(2))
    assert ring.events() == [event(1), sent(2), event(3)]


def test_full_buffer_drops_the_oldest_events():
    ring = EventRing()
    for start in range(RING_EVENTS_MAX + 3):
        ring.record(event(start))
    kept = ring.events()
    assert len(kept) == RING_EVENTS_MAX
    assert (kept[0], kept[-1]) == (event(3), event(RING_EVENTS_MAX + 2))


def test_many_messages_do_not_displace_other_events():
    ring = EventRing()
    ring.record(event(1))
    for number in range(RING_TRAFFIC_MAX + 1):
        ring.record(sent(number))
    assert ring.state_events() == [event(1)]
    assert len(ring.events()) > RING_TRAFFIC_MAX


def test_stored_messages_are_returned_unchanged():
    events = [
        Sent(role="server", peer="s2", kind="append", first=1, last=9, time=1.0, id="s1:a:1", app=1.5),
        Received(role="broker", peer="c", kind="publish", items=(Item("0a", "publish", 7, 3),), time=2.0, ignored=True),
        Applied(role="server", name="s1", first=4, entries=(AppliedEntry(2**32 - 1, 8, "noop"),), time=3.0),
    ]
    ring = EventRing()
    for one in events:
        ring.record(one)
    assert ring.events() == events


def test_list_of_events_is_returned_as_a_copy():
    ring = EventRing()
    ring.events().append(event(1))
    assert ring.events() == []


def test_null_event_sink_accepts_events_without_error():
    nowhere(event(1))
