"""What is kept of a tapped system for its page and for saving."""

import json

from coreto.journal.events import FaultChanged, JournalFull, Logged, Sent
from coreto.recording import spool
from coreto.recording.spool import Spool
from coreto.web.projects import tapped_details
from coreto.web.projects.tapped_details import TappedDetails
from coreto.web.server.routes import RouteCall


def logged(number):
    return Logged(role="server", name="s", text=f"line {number}", time=float(number))


def received(news):
    """The times of the lines that a browser gets until there is nothing new."""
    parts = [part for part in (next(news) for _ask in range(100)) if part]
    return [row[0] for part in parts for row in json.loads(part)["tapped"]["lines"]]


def test_browser_gets_each_container_log_line_once_and_a_late_browser_only_recent_lines(monkeypatch):
    monkeypatch.setattr(tapped_details, "BLOCK_BYTES", 100)
    monkeypatch.setattr(tapped_details, "BYTES_MAX", 1000)
    details, seen = TappedDetails(), []
    early = details.stream_updates(RouteCall("watch", "", {}))
    for number in range(200):
        details.record(logged(number))
        seen += received(early) if number % 7 == 0 else []
    assert seen + received(early) == list(range(200))
    late = received(details.stream_updates(RouteCall("watch", "", {})))
    assert 30 < len(late) < 70
    assert late == list(range(200 - len(late), 200))
    assert list(details.stream_updates(RouteCall("chat", "", {}))) == []


def test_captured_traffic_details_exclude_messages_of_the_built_in_cluster():
    assert TappedDetails([Sent(role="server", peer="s2", kind="append")]).lines() == []


def test_event_spool_keeps_all_state_events_but_only_the_latest_traffic(monkeypatch):
    monkeypatch.setattr(spool, "TRAFFIC_MAX", 3)
    monkeypatch.setattr(spool, "BLOCK_BYTES", 150)
    kept, kill = Spool(), FaultChanged(role="cluster", fault="kill", target="s", time=0.5)
    for event in [kill, *map(logged, range(10))]:
        kept.record(event)
    assert kept.latest() == [kill, *map(logged, (7, 8, 9))]
    kept.record(logged(10))
    assert len(list(kept.lines())) == 12
    kept.close()


def test_full_event_spool_ends_with_a_journal_full_marker():
    kept = Spool(bytes_max=500)
    for number in range(100):
        kept.record(logged(number))
    *lines, last = kept.latest()
    assert lines == [*map(logged, range(len(lines)))]
    assert isinstance(last, JournalFull)
    kept.close()
