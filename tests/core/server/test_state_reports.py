"""What a server reports about its log, for the web interface."""

import pytest

from coreto.core.server.state_reports import ENTRIES_MAX, REPORT_BURST
from coreto.journal.events import Applied, Sent
from coreto.journal.traffic_events import CLIENTS, LogChanged
from tests.support.tabs import scripted


def reports_of(name, events):
    return [event for event in events if isinstance(event, LogChanged) and event.name == name]


def test_state_report_shows_a_new_entry_before_it_is_durable_and_omits_its_text():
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


def test_state_report_shows_the_new_entries_after_a_log_suffix_is_overwritten():
    cut_off = ["partition s3 | s1 s2", "propose s3 lost", "run 4", "heal", "run 1"]
    first, last = (reports_of("s3", scripted(3, *commands)[0]) for commands in (cut_off[:3], cut_off))
    before, after = ([one.entries for one in reports if one.entries][-1] for reports in (first, last))
    assert before[-1].user == "lost"
    assert [entry.user for entry in after if entry.user] == []
    assert after[-1].epoch == 2


def test_busy_server_throttles_state_reports_but_always_reports_its_final_state():
    writes = [command for number in range(150) for command in (f"propose s1 user{number}", "run 0.001")]
    events, stage = scripted(1, *writes, "run 1")
    reports = reports_of("s1", events)
    assert len(reports) < 1.3 * REPORT_BURST
    assert reports[-1].commit == reports[-1].last == stage.servers["s1"].node.log.last.index > 150
    assert max(len(report.entries) for report in reports) == ENTRIES_MAX


def test_state_report_shows_a_membership_change_as_a_config_entry():
    events, _ = scripted(3, "remove s1", "run 1")
    entries = [report.entries for report in reports_of("s3", events) if report.entries][-1]
    assert (entries[-1].kind, entries[-1].user) == ("config", "")


@pytest.mark.parametrize("delay", [[], ["hold s3 s1"]], ids=["in step", "one follower late"])
def test_state_report_marks_a_retry_as_a_duplicate_only_if_the_original_succeeded(delay):
    write = ["publish ana geral oi id same", "run 0.1"]
    attempts = [*write, "channel ana geral", "run 0.1", *write, *write]
    events, _ = scripted(3, "login ana", "run 0.2", *delay, *attempts, "release", "run 1")
    for name in ("s1", "s2", "s3"):
        report = [report for report in reports_of(name, events) if report.entries][-1]
        assert [entry.kind for entry in report.entries[-4:]] == ["publish", "channel", "publish", "repeat"]
        assert report.entries[-1].topic == str(report.last - 1)


def test_journal_has_the_commit_before_a_reply_that_bypasses_the_broker():
    events, _ = scripted(3, "login ana at s3", "run 0.2")
    own_events = [event for event in events if event.lane == "s3"]
    (reply,) = [event for event in own_events if isinstance(event, Sent) and event.peer == CLIENTS]
    commit = [event for event in own_events if isinstance(event, Applied)][-1]
    assert own_events.index(commit) < own_events.index(reply)
