"""What browsers get of a running cluster, at their own speed, and what is kept of the past."""

import itertools
import json
import tracemalloc

from msgspec.structs import replace

from coreto.core.health.state import ClusterState
from coreto.journal.election_events import RoleChanged
from coreto.journal.events import ClockCorrected, Found, Inferred, RoleEnded
from coreto.web.timeline.feed import BEHIND_MAX, BLOCK_FRAMES, RECENT_FRAMES, Feed
from coreto.web.timeline.frames import Frame, MessageFlow, Sample, with_description
from coreto.web.timeline.measurement import measurement_of
from coreto.web.timeline.message_archive import MessageArchive
from tests.support.journals import BEGUN, sent


def frame(number, *told):
    return Frame(number, BEGUN + number / 10, [MessageFlow("s1", "s2", "append", 1)], {}, {}, list(told))


def decided(epoch):
    return with_description(
        RoleChanged(role="server", lane="s1", name="s1", state="coordinator", epoch=epoch, reason="")
    )


def numbers(lines):
    """Return the numbers of all frames up to the newest."""
    return [json.loads(line)["number"] for part in iter(lines.__next__, b"") for line in part.splitlines()]


def test_slow_browser_skips_only_old_timeline_frames_that_have_no_events():
    feed = Feed()
    feed.add(frame(1))
    lines = feed.read()
    assert numbers(lines) == [1]
    for number in range(2, 102):
        feed.add(frame(number, *([decided(1)] if number == 50 else [])))
    assert numbers(lines) == [50, *range(102 - BEHIND_MAX, 102)]


def test_only_the_teachers_browser_receives_old_timeline_frames_that_have_no_events():
    feed, last = Feed(), RECENT_FRAMES + 5 * BLOCK_FRAMES
    for number in range(1, last + 1):
        feed.add(frame(number, *([decided(1)] if number == 50 else [])))
    assert numbers(feed.read(has_all=True)) == [*range(1, last + 1)]
    assert numbers(feed.read()) == [50, *range(last - RECENT_FRAMES + 1, last + 1)]


def test_older_frames_are_compressed():
    feed, ways = (
        Feed(),
        [MessageFlow(f"s{one}", f"s{two}", "append", 100) for one in range(1, 5) for two in range(1, 5)],
    )
    numbers = itertools.count(1)

    def add(count):
        for number in itertools.islice(numbers, count):
            samples = [Sample(BEGUN + number / 10, number, number, number + 9)]
            feed.add(Frame(number, BEGUN + number / 10, [replace(way, samples=samples) for way in ways], {}, {}, []))
        return tracemalloc.get_traced_memory()[0]

    tracemalloc.start()
    try:
        recent = add(RECENT_FRAMES)
        assert add(10 * BLOCK_FRAMES) < 1.5 * recent
    finally:
        tracemalloc.stop()


def test_new_browser_gets_each_roles_last_event_from_the_discarded_history(monkeypatch):
    """Later events would make the past in the web interface false."""
    monkeypatch.setattr("coreto.web.timeline.feed.BLOCKS_MAX", 2)
    monkeypatch.setattr("coreto.web.timeline.feed.NOTABLE_FRAMES_MAX", 0)
    feed, decisions = Feed(), {1: 1, 2: 2, 150: 3}
    for number in range(1, RECENT_FRAMES + 2 * BLOCK_FRAMES + 1):
        feed.add(frame(number, *([decided(decisions[number])] if number in decisions else [])))
    assert feed.standing() == []
    for number in range(BLOCK_FRAMES):
        feed.add(frame(RECENT_FRAMES + 2 * BLOCK_FRAMES + 1 + number))
    assert [told.event["epoch"] for told in feed.standing()] == [2]
    assert min(numbers(feed.read())) == 150


def test_new_browser_gets_the_frame_of_an_election_after_any_number_of_clock_rounds(monkeypatch):
    monkeypatch.setattr("coreto.web.timeline.feed.BLOCKS_MAX", 1)
    monkeypatch.setattr("coreto.web.timeline.feed.NOTABLE_FRAMES_MAX", 1)
    corrected = with_description(ClockCorrected(role="server", name="s1", epoch=1, round=1, seconds=0.0, how="slew"))
    feed = Feed()
    for number in range(1, RECENT_FRAMES + 4 * BLOCK_FRAMES + 1):
        feed.add(frame(number, decided(2) if number == 5 else corrected))
    assert sorted(numbers(feed.read()))[:2] == [5, 3 * BLOCK_FRAMES + 1]


def test_new_browser_gets_every_traffic_analysis_finding_that_is_still_valid(monkeypatch):
    monkeypatch.setattr("coreto.web.timeline.feed.BLOCKS_MAX", 1)
    monkeypatch.setattr("coreto.web.timeline.feed.NOTABLE_FRAMES_MAX", 0)
    tap = {"role": "tap", "lane": "tap"}
    findings = [Found(**tap, finding="unresolved", key=key, fields={"host": key, "wanted": "x"}) for key in "abc"]
    guesses = [Inferred(**tap, what="clock", value="relogio"), Inferred(**tap, what="time", value="hora")]
    feed = Feed()
    feed.add(frame(1, *map(with_description, [*findings, *guesses, replace(findings[1], on=False)])))
    for number in range(2, RECENT_FRAMES + 2 * BLOCK_FRAMES + 1):
        feed.add(frame(number))
    kept = [told.event.get("key") or told.event["what"] for told in feed.standing()]
    assert sorted(kept) == ["a", "c", "clock", "time"]


# Messages on disk.


def messages(first, last):
    return [sent("s1", "s2", "append", f"m{number}", number) for number in range(first, last)]


def test_messages_from_a_given_period_are_read_from_disk(tmp_path):
    past = MessageArchive(tmp_path)
    past.add(messages(0, 10))
    past.add(messages(10, 20))
    assert list(past.read(BEGUN + 8, BEGUN + 11)) == messages(8, 12)
    assert list(past.read(BEGUN + 50, BEGUN + 60)) == []
    past.close()


def test_small_frames_are_stored_together_in_one_block(tmp_path):
    past = MessageArchive(tmp_path)
    for second in range(1000):
        past.add(messages(second, second + 1))
    assert len(past._blocks) < 10
    assert list(past.read(BEGUN + 500, BEGUN + 502)) == messages(500, 503)
    past.close()


def test_oldest_messages_are_dropped_when_the_files_are_full(tmp_path):
    past = MessageArchive(tmp_path, file_bytes_max=1000)
    for second in range(100):
        past.add(messages(second, second + 1))
    kept = list(past.read(0, BEGUN + 100))
    assert 5 <= len(kept) <= 30
    assert kept == messages(100 - len(kept), 100)
    past.close()


def test_old_messages_are_not_kept_if_their_folder_is_missing(tmp_path):
    past = MessageArchive(tmp_path / "none")
    past.add(messages(0, 10))
    assert list(past.read(0, BEGUN + 100)) == []


def test_outdated_health_check_is_not_sent_to_browsers():
    feed, measurement = Feed(), measurement_of(ClusterState(), 1.0)
    reader = feed.read()
    position = feed.position
    feed.record(RoleEnded(role="cluster", name="s1", reason="killed"))
    feed.measure(measurement, position)
    feed.collect()
    assert b'"measured"' not in next(reader)
    feed.measure(measurement, feed.position)
    feed.collect()
    assert b'"measured"' in next(reader)


def test_newly_connected_browser_gets_every_health_check_that_changed_the_state():
    feed = Feed()
    for number in range(RECENT_FRAMES + 10):
        feed.measure(measurement_of(ClusterState("electing" if number == 3 else "silent"), float(number)))
        feed.collect()
    blocks = itertools.takewhile(bool, feed.read())
    numbers = [json.loads(line)["number"] for block in blocks for line in block.splitlines()]
    assert numbers[:4] == [1, 4, 5, 11]
