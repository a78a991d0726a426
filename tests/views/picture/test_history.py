"""The order of events respects every lane and every arrow, even with wrong clocks; and its vector clocks."""

from hypothesis import given, settings
from hypothesis import strategies as st

from coreto.journal.traffic_events import Received, Sent
from coreto.views.picture.causal_order import History, causal_order, with_textbook_clocks
from coreto.views.picture.exports import with_vector_clocks
from tests.support.journals import journals, received, sent


def make_history(events):
    return History.of(causal_order(events))


def before(one, other):
    """Whether a vector clock is before another."""
    return one != other and all(count <= other.get(lane, 0) for lane, count in one.items())


@settings(deadline=None, max_examples=40)
@given(journals())
def test_lanes_keep_their_order_and_no_arrow_goes_backwards(events):
    history = make_history(events)
    for lane in {event.lane for event in events}:
        assert [event for event in history.events if event.lane == lane] == [e for e in events if e.lane == lane]
    for arrival, departure in history.send_position.items():
        assert departure < arrival
        there, here = history.events[departure], history.events[arrival]
        assert isinstance(there, Sent)
        assert isinstance(here, Received)
        assert there.message == here.message


def test_message_arrives_after_it_was_sent_even_if_a_clock_is_wrong():
    early = received("s2", "s1", "append", "m", 1.0)
    late = sent("s1", "s2", "append", "m", 1.001)
    after = sent("s2", "s1", "ack", "n", 1.0005)
    history = make_history([early, after, late])
    assert history.events == (late, early, after)
    assert history.send_position == {1: 0}


def test_received_message_with_a_reused_id_is_matched_with_the_latest_sent_message():
    first, second = sent("s1", "s2", "rank", "m", 1.0), sent("s1", "s2", "rank", "m", 2.0)
    history = make_history(
        [first, received("s2", "s1", "rank", "m", 1.5), second, received("s2", "s1", "rank", "m", 2.5)]
    )
    assert history.send_position == {1: 0, 3: 2}


def test_lanes_that_wait_for_each_other_lose_no_event():
    """Two runs may have used the same message ids."""
    events = [
        received("s1", "s2", "rank", "m", 1.0),
        received("s2", "s1", "rank", "n", 2.0),
        sent("s1", "s2", "rank", "n", 3.0),
        sent("s2", "s1", "rank", "m", 4.0),
    ]
    history = make_history(events)
    assert history.events == (events[0], events[2], events[1], events[3])
    assert history.send_position == {2: 1}


@settings(deadline=None, max_examples=40)
@given(journals())
def test_vector_clock_counts_the_events_of_its_lane_and_increases_from_sender_to_receiver(events):
    history = make_history(events)
    clocks = [clock.copy() for _event, clock in with_vector_clocks(causal_order(events))]
    counts: dict[str, int] = {}
    for event, clock in zip(history.events, clocks, strict=True):
        counts[event.lane] = counts.get(event.lane, 0) + 1
        assert clock[event.lane] == counts[event.lane]
    for arrival, departure in history.send_position.items():
        assert before(clocks[departure], clocks[arrival])


@settings(deadline=None, max_examples=40)
@given(journals(), st.data())
def test_subset_of_a_diagram_omits_arrows_that_start_or_end_outside_it(events, data):
    history = make_history(events)
    places = sorted(data.draw(st.sets(st.integers(0, len(events) - 1))))
    part = History.of(step for place, step in enumerate(causal_order(events)) if place in places)
    assert part.events == tuple(history.events[place] for place in places)
    whole = {(places[arrival], places[departure]) for arrival, departure in part.send_position.items()}
    assert whole == {pair for pair in history.send_position.items() if set(pair) <= set(places)}


@settings(deadline=None, max_examples=40)
@given(journals())
def test_textbook_lamport_clock_increases_with_every_event(events):
    """Lamport 1978, the clock condition: a before b, so C(a) < C(b)."""
    history = History.of(with_textbook_clocks(causal_order(events)))
    last: dict[str, int] = {}
    for event in history.events:
        if event.clock:
            assert event.clock > last.get(event.lane, 0)
            last[event.lane] = event.clock
    for arrival, departure in history.send_position.items():
        assert history.events[departure].clock < history.events[arrival].clock
