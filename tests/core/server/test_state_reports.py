"""What a server reports about its log, for the page."""

from coreto.core.server.state_reports import ENTRIES_MAX, REPORT_BURST
from coreto.journal.traffic_events import LogChanged
from tests.support.lenses import scripted


def reports_of(name, events):
    return [event for event in events if isinstance(event, LogChanged) and event.name == name]


def test_entry_is_reported_before_it_is_on_disk_and_without_its_text():
    events, _ = scripted(
        3, "login ana", "run 0.2", "channel ana geral", "run 0.2", "publish ana geral segredo", "run 1"
    )
    added, stored, committed = reports_of("s3", events)[-3:]
    assert [(added.last - one.durable, added.last - one.commit) for one in (added, stored, committed)] == [
        (1, 1),
        (0, 1),
        (0, 0),
    ]
    entry = added.entries[-1]
    assert (entry.epoch, entry.owner, entry.kind, entry.user, entry.topic) == (1, "s3", "publish", "ana", "geral")
    assert "segredo" not in repr(events)


def test_entries_that_another_coordinator_replaces_are_reported_again():
    cut_off = ["partition s3 | s1 s2", "propose s3 lost", "run 4", "heal", "run 1"]
    first, last = (reports_of("s3", scripted(3, *commands)[0]) for commands in (cut_off[:3], cut_off))
    before, after = ([one.entries for one in reports if one.entries][-1] for reports in (first, last))
    assert before[-1].user == "lost"
    assert [entry.user for entry in after if entry.user] == []
    assert after[-1].epoch == 2


def test_busy_server_skips_reports_and_still_reports_the_end_of_its_log():
    writes = [command for number in range(150) for command in (f"propose s1 user{number}", "run 0.001")]
    events, stage = scripted(1, *writes, "run 1")
    reports = reports_of("s1", events)
    assert len(reports) < 1.3 * REPORT_BURST
    assert reports[-1].commit == reports[-1].last == stage.servers["s1"].node.log.last.index > 150
    assert max(len(report.entries) for report in reports) == ENTRIES_MAX


def test_change_of_the_voters_is_reported_as_an_entry_without_a_user():
    events, _ = scripted(3, "remove s1", "run 1")
    entries = [report.entries for report in reports_of("s3", events) if report.entries][-1]
    assert (entries[-1].kind, entries[-1].user) == ("config", "")
