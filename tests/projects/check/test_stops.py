"""What a report says first: what stopped, and when."""

import msgspec
import pytest

from coreto.cli import main
from coreto.projects.check.system.record import TapInput, encode_record
from coreto.projects.check.system.report import judge
from tests.projects.check.system.simulation import recorded, reported

pytestmark = pytest.mark.processes


def with_exit(record, name, time):
    entries = [
        *record.entries,
        TapInput("logged", time, name, "KeyError: 'x'"),
        TapInput("exited", time, name, number=1),
    ]
    return msgspec.structs.replace(record, entries=entries)


def test_kills_and_stops_by_the_checker_do_not_count_as_system_stops():
    assert reported("", part=2).stops == ()


def test_exit_is_reported_with_its_last_lines_and_the_preceding_kill():
    record = recorded("", part=3)
    kill = next(act for act in record.actions if act.kind == "kill")
    (stop,) = judge(with_exit(record, "b1", kill.time + 0.01)).stops
    assert stop.text == f"b1 exited with status 1. The checker had just killed {kill.name}."
    assert stop.lines[-1] == "KeyError: 'x'"


def test_silent_bot_is_reported_as_stopped_unless_the_recording_was_cut_short():
    record = recorded("", part=2)
    later = TapInput("tick", max(entry.time for entry in record.entries) + 60)
    record = msgspec.structs.replace(record, entries=[*record.entries, later], actions=[])
    assert sorted(stop.name for stop in judge(record).stops) == ["b1", "b2"]
    assert judge(msgspec.structs.replace(record, is_cut_short=True)).stops == ()


def test_report_shows_inferred_setup_then_crashes_then_failures_then_passes(tmp_path, capsys):
    record = recorded("bot-deaf-clock", part=3)
    kill = next(act for act in record.actions if act.kind == "kill")
    (tmp_path / "system.record").write_bytes(encode_record(with_exit(record, "b1", kill.time + 0.01)))
    assert main(["check", "system", str(tmp_path), "--lang", "en"]) == 1
    text, page = capsys.readouterr().out, (tmp_path / "report.html").read_text("utf-8")
    assert text.startswith("What Coreto understood\n")
    assert text.index("b1 | KeyError: 'x'") < text.index("✗ P23") < text.index("Tap:") < text.index("✓ P2 ")
    card = page.partition('id="P23"')[2].partition("</details>")[0]
    assert ("<svg" in card, "► " in card, "Tap:" in card) == (True, True, True)
    assert page.index("What Coreto understood") < page.index("What stopped, and when") < page.index("What to fix")
