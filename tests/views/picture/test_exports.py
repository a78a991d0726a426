"""Exported journals: ShiViz reads them with its own expression, and we read them as journals."""

import json
import re

import pytest

from coreto.journal.file import VERSION, Header, read_journal
from coreto.journal.traffic_events import Received
from coreto.views.event_descriptions import describe_event
from coreto.views.picture.causal_order import History, causal_order
from coreto.views.picture.exports import json_lines, shiviz_log
from tests.support.journals import real

HEADER = Header(journal="coreto", version=VERSION, program="0.1.0", command="up", started=1.0)
EVENTS = 200


@pytest.fixture(scope="module")
def history():
    """Two hundred events of a real run."""
    return History.of(causal_order(real("kill-5.jsonl")[-EVENTS:]))


def write_shiviz(history):
    return "".join(shiviz_log(causal_order(history.events)))


def parsed(log):
    """Return every event, parsed with the expression in the first line, as ShiViz does."""
    expression, separator, rest = log.split("\n", 2)
    assert separator == ""
    pattern = re.compile(expression.replace("(?<", "(?P<"))
    found = list(pattern.finditer(rest))
    left = pattern.sub("", rest).strip()
    assert left == "", f"not understood: {left[:80]}"
    return [(match["host"], json.loads(match["clock"]), match["event"]) for match in found]


def test_shiviz_parser_regex_matches_every_exported_event(history):
    events = parsed(write_shiviz(history))
    assert len(events) == EVENTS
    assert [host for host, _clock, _event in events] == [event.lane for event in history.events]
    assert all(event for _host, _clock, event in events)


def test_clock_of_each_host_starts_at_one_and_increases_by_one(history):
    counts: dict[str, int] = {}
    for host, clock, _event in parsed(write_shiviz(history)):
        counts[host] = counts.get(host, 0) + 1
        assert clock[host] == counts[host]


def test_vector_clock_of_a_host_never_decreases(history):
    last: dict[str, dict[str, int]] = {}
    for host, clock, _event in parsed(write_shiviz(history)):
        assert all(clock.get(other, 0) >= count for other, count in last.get(host, {}).items())
        last[host] = clock


def test_vector_clock_at_the_receiver_includes_that_of_the_sender(history):
    clocks = [clock for _host, clock, _event in parsed(write_shiviz(history))]
    assert len(history.send_position) > EVENTS / 10
    for arrival, departure in history.send_position.items():
        assert all(clocks[arrival].get(host, 0) >= count for host, count in clocks[departure].items())
        assert clocks[arrival] != clocks[departure]


def test_vector_clock_counts_only_its_own_lane_if_no_message_was_received(history):
    cut = History(tuple(event for event in history.events if not isinstance(event, Received)), {})
    assert all(len(clock) == 1 for _host, clock, _event in parsed(write_shiviz(cut)))


def test_shiviz_log_describes_each_event_in_full(history):
    """Descriptions of messages are cached by some of their fields."""
    assert [text for _host, _clock, text in parsed(write_shiviz(history))] == list(map(describe_event, history.events))


def test_exported_json_lines_can_be_read_as_a_journal(history, tmp_path):
    path = tmp_path / "part.jsonl"
    path.write_text("".join(json_lines(causal_order(history.events), HEADER)), "utf-8")
    header, events = read_journal(path)
    assert header == HEADER
    assert tuple(events) == history.events
    lines = [json.loads(line) for line in path.read_text("utf-8").splitlines()[1:]]
    assert all(line["vector"][line["lane"]] >= 1 for line in lines)
