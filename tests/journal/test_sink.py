"""The ring that keeps the last events."""

from coreto.journal.events import Applied, BrokerOpened, ClockCorrected, FaultChanged, Received, RoleChanged, Sent
from coreto.journal.sink import EVENTS_OF_A_KIND_MAX, RING_TRAFFIC_MAX, EventRing, nowhere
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
    for start in range(EVENTS_OF_A_KIND_MAX + 3):
        ring.record(event(start))
    kept = ring.events()
    assert len(kept) == EVENTS_OF_A_KIND_MAX
    assert (kept[0], kept[-1]) == (event(3), event(EVENTS_OF_A_KIND_MAX + 2))


def test_many_messages_do_not_displace_other_events():
    ring = EventRing()
    ring.record(event(1))
    for number in range(RING_TRAFFIC_MAX + 1):
        ring.record(sent(number))
    assert ring.state_events() == [event(1)]
    assert len(ring.events()) > RING_TRAFFIC_MAX


def test_no_amount_of_routine_events_displaces_the_latest_election_or_kill():
    rare = [
        FaultChanged(role="cluster", fault="kill", target="s3", time=0.1),
        Sent(role="server", peer="s1", kind="prepare", time=0.2),
        RoleChanged(role="server", name="s2", state="coordinator", epoch=2, reason="established", time=0.3),
    ]
    ring = EventRing(traffic_max=10, traffic_bytes=1)
    for one in rare:
        ring.record(one)
    for time in range(1, 2 * EVENTS_OF_A_KIND_MAX):
        ring.record(ClockCorrected(role="server", name="s1", epoch=2, round=time, seconds=0.0, how="slew", time=time))
        ring.record(FaultChanged(role="cluster", fault="cut", source="s1", target="s2", time=time))
        ring.record(RoleChanged(role="server", name="s1", state="candidate", epoch=3, reason="unopposed", time=time))
        ring.record(sent(time))
    assert ring.events()[:3] == rare
    assert ring.state_events(1)[:2] == [rare[0], rare[2]]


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
