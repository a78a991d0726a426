"""The page of a large journal has all of it, or says what is missing."""

import json
import re

import pytest

from coreto.cli import main
from coreto.cli.viewing.journal_output import header
from coreto.journal.events import ClockSet, Received
from coreto.journal.file import JournalFile, open_journal, read_journal
from coreto.journal.traffic_events import TimerSet
from coreto.views.picture import series
from coreto.web.timeline import replay
from tests.journal.examples import JOURNAL, as_if_large


def exported(path, capsys, *flags):
    assert main(["export", "page", str(path), "--lang", "en", *flags]) == 0
    printed = capsys.readouterr()
    lines = json.loads(re.search(r'id="recording">(.*?)</script>', printed.out, re.DOTALL)[1])
    return [line for line in lines if "ways" in line], printed.err


def test_journal_split_into_many_blocks_is_exported_and_served_completely(monkeypatch, capsys):
    expected, said = exported(JOURNAL, capsys)
    as_if_large(monkeypatch)
    monkeypatch.setattr(replay, "BLOCK_BYTES", 5000)
    monkeypatch.setattr("coreto.web.timeline.replay.retimed", lambda events: events)
    assert exported(JOURNAL, capsys) == (expected, said) == (expected, "")
    lines = []
    for block in replay.RecordedFeed(open_journal(JOURNAL)[1]).read():
        lines += map(json.loads, block.splitlines())
        if lines and not block:
            break
    assert [line["number"] for line in lines[1:]] == list(range(1, lines[0]["recording"]["frames"] + 1))
    assert sum(len(line["told"]) for line in lines[1:]) == sum(len(frame["told"]) for frame in expected)


def test_oversized_journal_is_trimmed_with_a_warning_but_keeps_state_events(tmp_path, monkeypatch, capsys):
    path, begun = tmp_path / "long.jsonl", 1.8e9
    journal = JournalFile(path, header("up"), pytest.fail)
    journal.record(TimerSet(role="server", lane="s1", name="s1", timer="heartbeat", seconds=1.0, time=begun))
    journal.record(ClockSet(role="server", lane="s1", name="s1", seconds=1.0, time=begun + 1))
    for step in range(10, 410):
        journal.record(Received(role="broker", lane="broker", peer="clients", kind="requests", time=begun + step / 8))
    journal.close()
    as_if_large(monkeypatch)
    monkeypatch.setattr(replay, "WHOLE_FRAMES_MAX", 100)
    monkeypatch.setattr("coreto.web.timeline.frames.RETIMED_MAX", 0)
    frames, said = exported(path, capsys)
    assert "--to TIME" in said
    assert (frames[0]["reports"][0]["timer"], frames[1]["told"][0]["event"]["event"]) == ("heartbeat", "clock_set")
    assert 60 < len(frames) - 2 <= 100
    assert [frame["ways"][0][5][0][0] for frame in frames[2:]] == [begun + n / 8 for n in range(412 - len(frames), 410)]
    earlier, said = exported(path, capsys, "--to", "+9s")
    assert (len(earlier), said) == (2 + 63, "")


def test_plots_of_a_large_journal_are_downsampled_without_changing_the_totals(monkeypatch):
    events = read_journal(JOURNAL)[1]

    def plotted():
        readings = series.Readings(events)
        panels = {panel.key: panel for panel in series.series_of(events, series.PANELS, readings).panels}
        commits = sum(value for _time, value in panels["commits"].curves[0].pieces[0])
        ends = [piece[-1][1] for curve in panels["log"].curves for piece in curve.pieces]
        kept = pytest.approx(commits, rel=0.05), ends, panels["latency"], [mark.time for mark in panels["clocks"].marks]
        return len(readings.steps), len(readings.lamport_events), commits, kept

    steps, stamps, commits, exact = plotted()
    monkeypatch.setattr(series, "EXACT_EVENTS_MAX", 0)
    monkeypatch.setattr(series, "MOMENTS_MAX", 50)
    fewer_steps, fewer_stamps, _commits, coarse = plotted()
    assert fewer_steps < steps
    assert fewer_stamps < stamps / 2
    assert coarse == (commits, *exact[1:])
