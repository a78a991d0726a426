"""An older journal is read as today's events."""

import msgspec
import pytest

from coreto.journal import file
from coreto.journal.events import ClockReading, ClockRound, RoleChanged, Suspected
from coreto.journal.file import VERSION, Header, open_journal
from coreto.journal.traffic_events import Applied, AppliedEntry, LogChanged


@pytest.fixture(params=["in memory", "on disk"])
def read(request, tmp_path, monkeypatch):
    """Write events as a journal of some version, and read it."""
    if request.param == "on disk":
        monkeypatch.setattr(file, "IN_MEMORY_BYTES_MAX", 0)

    def write_and_read(version, events):
        header = Header(journal="coreto", version=version, program="", command="up", started=0.0)
        path = tmp_path / "journal.jsonl"
        path.write_bytes(msgspec.json.Encoder().encode_lines([header, *events]))
        return list(open_journal(path)[1])

    return write_and_read


def clock_round(own_error, **fields):
    clocks = (ClockReading("s3", 0.0, 0.0, own_error, 2.0), ClockReading("s1", 4.0, 0.002, 0.002, -2.0))
    return ClockRound(role="server", name="s3", epoch=1, round=1, agreed=True, clocks=clocks, **fields)


def applied(first, time):
    entries = (AppliedEntry(0, first, "publish", "geral"),)
    return Applied(role="server", lane="s1", name="s1", first=first, entries=entries, time=time)


@pytest.mark.parametrize(("version", "expected"), [(1, [5, 0, 5, 6]), (3, [5, 4, 5, 6])])
def test_decreasing_lamport_timestamp_is_removed_only_from_version_1(read, version, expected):
    events = [
        Suspected(role="server", lane="s1", id="s1:a:1", clock=clock, name="s1", suspect="s2", reason="silence")
        for clock in (5, 4, 5, 6)
    ]
    assert [event.clock for event in read(version, events)] == expected


def test_log_of_version_1_is_rebuilt_from_the_applied_entries(read):
    elected = RoleChanged(role="server", name="s2", state="coordinator", epoch=4, index=8, reason="elected")
    events = read(1, [elected, applied(7, 1.0), applied(8, 2.0)])
    reports = [event for event in events if isinstance(event, LogChanged)]
    assert [(report.commit, report.entries[-1].epoch, report.entries[-1].owner) for report in reports] == [
        (7, 0, ""),
        (8, 4, "s2"),
    ]


def test_round_of_version_1_gets_the_coordinators_clock_before_its_correction(read):
    (event,) = read(1, [clock_round(0.0, app=102.0)])
    assert event.reading == 100.0


@pytest.mark.parametrize(
    ("version", "own_error", "error"), [(5, 0.0, 0.002 + 1 / 64), (5, 1e-9, 0.002), (VERSION, 0.0, 0.002)]
)
def test_clock_resolution_is_added_only_if_the_coordinator_left_it_out(read, version, own_error, error):
    (event,) = read(version, [clock_round(own_error, reading=1.0)])
    assert event.clocks[1].error == error
