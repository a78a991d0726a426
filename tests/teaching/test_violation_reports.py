"""A violation causes a sentence on the screen, an event, and a file with the events before it."""

import pytest

from coreto.journal.event import Event
from coreto.journal.events import BrokerOpened, RoleChanged, Violated
from coreto.journal.file import VERSION, Header, read_journal
from coreto.journal.sink import EventRing
from coreto.teaching.monitor_runner import DUMPS_MAX, MonitoringSink

HEADER = Header(journal="coreto", version=VERSION, program="1.0", command="up", started=12.5)


def established(name, epoch):
    return RoleChanged(
        role="server", lane=name, name=name, state="coordinator", epoch=epoch, epoch_id="x", reason="established",
        index=1, id=f"{name}:{epoch}",
    )  # fmt: skip


class Watching:
    """A `MonitoringSink` with the events of no real cluster."""

    def __init__(self, folder):
        self.seen: list[Event] = []
        self.notices: list[str] = []
        self.ring = EventRing()
        self.watch = MonitoringSink(self.seen.append, HEADER, self.notices.append, self.ring, folder)

    def happen(self, *events):
        for event in events:
            self.ring.record(event)
            self.watch.record(event)


@pytest.fixture
def watched(tmp_path):
    (tmp_path / "data").mkdir()
    return Watching(tmp_path / "data")


def test_events_that_break_no_rule_are_passed_on_without_a_warning(watched, tmp_path):
    watched.happen(BrokerOpened(role="broker", start=2), established("s1", 1))
    assert len(watched.seen) == 2
    assert watched.notices == []
    assert not list((tmp_path / "data").glob("violation*"))


def test_violation_is_shown_on_screen_and_saved_in_the_journal_and_in_a_dump(watched, tmp_path):
    first, second = established("s1", 1), established("s2", 1)
    watched.happen(first, second)
    violation = watched.seen[-1]
    assert isinstance(violation, Violated)
    assert (violation.rule, violation.message, violation.cause) == ("epoch", "s2:1", "s2:1")
    header, events = read_journal(tmp_path / "data" / "violation-1.jsonl")
    assert header == HEADER
    assert set(map(type, events)) == {RoleChanged, Violated}
    assert {first, second, violation} == set(events)
    assert "s2:1" in watched.notices[0]
    assert "violation-1.jsonl" in watched.notices[1]


def test_number_of_violation_dumps_is_limited(watched, tmp_path):
    for epoch in range(1, DUMPS_MAX * 3):
        watched.happen(established("s1", epoch), established("s2", epoch))
    assert len(list((tmp_path / "data").glob("violation*"))) <= DUMPS_MAX


def test_violation_dump_that_cannot_be_written_is_reported(watched, tmp_path):
    (tmp_path / "data").rmdir()
    watched.happen(established("s1", 1), established("s2", 1))
    assert any("violation-1.jsonl" in sentence for sentence in watched.notices)
