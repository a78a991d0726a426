"""What the journal of a tapped system says about its messages."""

import json

import pytest

from coreto.journal.events import RoleEnded, Sent
from coreto.projects.tap.tap import Tap
from coreto.web.timeline.chapters import CHAPTERS_MAX, describe_recording
from tests.support.captures import pcap
from tests.support.own_system import AHEAD_SECONDS, OwnSystem, journal_of, system_with_lost_copy


def readings(events):
    return [event for event in events if isinstance(event, Sent) and event.reading]


def missing(system, server):
    """Return the places of the posts that did not reach a server."""
    events = readings(journal_of(system))
    got = {post for event in events if event.peer == server for post in event.reading.posts}
    posts = [event.message for event in events if event.reading.text]
    assert posts
    return [place for place, post in enumerate(posts) if post not in got]


def test_clock_reading_comes_from_the_time_field_and_not_the_reply_timestamp():
    asked, told = [event for event in readings(journal_of(system_with_lost_copy())) if event.act == "time"][:2]
    assert (asked.lane, told.lane, told.request) == ("alfa", "beta", asked.message)
    assert told.reading.time - asked.reading.time == pytest.approx(AHEAD_SECONDS, abs=0.005)


def test_error_reply_to_a_time_request_yields_no_clock_reading():
    system = system_with_lost_copy()
    system.ask_peer("beta", {"op": "clock"}, {"status": "error"})
    last = readings(journal_of(system))[-1]
    assert (last.act, last.reading.refused, last.reading.time) == ("time", True, None)


@pytest.mark.parametrize("lost", [0, 3, 5])
def test_unreplicated_message_is_identified_among_messages_with_identical_text(lost):
    system = OwnSystem()
    for number in range(6):
        system.post("ana", "alfa", "oi", is_copied=number != lost)
    assert (missing(system, "alfa"), missing(system, "beta")) == ([], [lost])


@pytest.mark.parametrize("pack", [list, json.dumps])
def test_messages_in_a_history_reply_count_as_replicated(pack):
    system, texts = OwnSystem(), ["oi", "um", "oi", "dois"]
    for text in texts:
        system.post("ana", "alfa", text, is_copied=False)
    history = pack([{"room": "geral", "text": text} for text in texts[:3]])
    system.ask_peer("beta", {"op": "snapshot"}, {"state": history})
    assert missing(system, "beta") == [3]


def test_log_line_does_not_delay_later_packets():
    events, system = [], OwnSystem()
    tap = Tap(events.append, names={"10.0.0.11": "alfa"})
    tap.logged("alfa", "printed later", system.wire.now + 60)
    tap.feed(pcap(system.wire.packets))
    times = [event.time for event in events if isinstance(event, Sent)]
    assert times == sorted(times)
    assert times[-1] <= system.wire.now


def test_recording_has_chapters_for_elections_findings_and_kills():
    events = journal_of(system_with_lost_copy())
    end = events[-1].time
    events.append(RoleEnded(role="cluster", lane="cluster", name="alfa", reason="killed", time=end + 1))
    about = describe_recording(events, "", 1)
    starts = [(chapter.words["en"].split()[:2], chapter.tab) for chapter in about.chapters]
    assert starts == [
        (["beta", "announces"], "election"),
        (["alfa", "got"], "overview"),
        (["alfa", "announces"], "election"),
        (["alfa", "is"], "election"),
        (["the", "end"], "overview"),
    ]
    assert about.opening == 3
    events += [RoleEnded(role="cluster", name="ana", reason="killed", time=end + 2 + late) for late in range(99)]
    assert len(describe_recording(events, "", 1).chapters) == CHAPTERS_MAX
