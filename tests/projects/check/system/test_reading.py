"""Guesses decide nothing, and a person can correct them."""

import json

import msgspec
import pytest

from coreto.cli import main
from coreto.projects.check.classes.class_check import read_class
from coreto.projects.check.classes.decisions import DecisionsError, RowCorrection, add_decisions, read_row_corrections
from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.reports import pages, tables
from coreto.projects.check.reports.formats import read_weights
from coreto.projects.check.reports.gradebook import Gradebook, Outputs
from coreto.projects.check.system.record import FILE, encode_record
from coreto.projects.check.system.report import judge
from coreto.projects.tap.corrections import Corrections
from tests.projects.check.classes import HOSTILE
from tests.projects.check.system.false_guesses import false_guesses
from tests.projects.check.system.measure.seeds import planted, recording_of, report_of
from tests.projects.check.system.misread import misread_class, misread_record, misread_report
from tests.support.repetitions import repetitions
from tests.support.variants import marked, nightly_unless_repeated


def guesses(report):
    return [row for row in report.reading if row.basis == "guessed"]


@pytest.mark.parametrize(
    "seed", marked([35, 44, 138, *range(repetitions(1))], nightly_unless_repeated("a further seed"), only=["44", "0"])
)
def test_misinterpreted_traffic_leaves_rules_undecided_until_it_is_corrected(seed):
    trials = list(false_guesses(seed))
    assert trials
    assert [trial for trial in trials if trial.decided or trial.unrestored] == []


@pytest.fixture
def check(tmp_path, capsys):
    (tmp_path / FILE).write_bytes(encode_record(misread_record()))

    def run(lines, *flags):
        (tmp_path / "check.toml").write_text(lines, "utf-8")
        status = main(["check", "system", str(tmp_path), "--lang", "en", *flags])
        return status, "".join(capsys.readouterr())

    return run


def test_suggested_correction_fixes_a_misread_message_without_changing_the_recording(check, tmp_path):
    status, text = check("")
    offered = text[text.index("      [tap]\n") :].partition("\n\n")[0]
    assert (status, '= "copy"  # announcement' in offered) == (3, True)
    status, text = check(offered.replace('= "copy"', '= "announcement"'), "--json")
    assert status == 0
    assert [row["meaning"] for row in json.loads(text)["reading"] if row["basis"] == "group"] == ["announcement"]
    assert check("")[0] == 3


@pytest.mark.parametrize(
    "lines",
    [
        '[tap]\nkinds."peer/clock" = "tiem"',
        '[tap]\nkinds."peer/clokc" = "time"',
        '\nkinds."peer/clock" = "time"',
        pytest.param('[tap]\nlamport = "clcok"', marks=pytest.mark.nightly("a second name that is not in the record")),
        '[Tap]\nkinds."peer/clock" = "time"',
        '[client]\nkinds."peer/clock" = "time"\nlamport = "9"',
    ],
)
def test_invalid_correction_gives_a_one_sentence_error_with_its_line(check, lines):
    status, text = check(lines)
    assert (status, "check.toml:2: " in text, len(text.splitlines())) == (2, True, 1)


def test_undecided_failover_verdict_shows_the_surviving_servers_messages_and_logs():
    for verdict in (one for one in misread_report().verdicts if one.rule in ("P28", "P29")):
        assert verdict.cause.startswith(("server-2 ", "The coordinator, server-2, "))
        assert {one.sender for one in verdict.messages} == {line.split()[0] for line in verdict.lines} == {"server-1"}


def test_corrections_submitted_by_students_are_flagged_for_the_teacher():
    record = msgspec.structs.replace(misread_record(), corrections=Corrections(election_topic="chefe"))
    group = GroupResults("g1", system=judge(record))
    assert (
        'The group corrected how Coreto interprets its messages and containers: election_topic = "chefe"'
        in tables.remarks(group)
    )


def test_correction_that_changes_which_faults_to_inject_requires_a_new_run():
    record = msgspec.structs.replace(misread_record(), actions=misread_record().actions[:1])
    rows = {row.key: "announcement" if "topic" in row.key else row.meaning for row in guesses(judge(record))}
    causes = {one.rule: one.cause for one in judge(record, teacher=Corrections.of_rows(rows)).verdicts}
    assert "a verdict needs a new run" in causes["P29"]


def test_teachers_correction_persists_and_keeps_older_decisions(tmp_path):
    outputs = Outputs(folder=misread_class(tmp_path), weights=read_weights(None))
    older = '# mine\nformat = 1\n[[decision]]\ngroup = "g1"\nrule = "P2"\nresult = "wrong"\n'
    (tmp_path / "decisions.toml").write_text(older, "utf-8")
    book = Gradebook(read_class(tmp_path), outputs)
    key = guesses(book.groups[0].system)[-1].key
    book.correct("g1", key, "copy")
    assert book.groups[0].results()["P29"] != "ok"
    book.correct("g1", key, "announcement")
    assert book.groups[0].results()["P29"] == "ok", "the second correction replaces the first"
    results = Gradebook(read_class(tmp_path), outputs).groups[0].results()
    assert (results["P2"], results["P29"]) == ("wrong", "ok")
    assert book.path.read_text("utf-8").startswith(older.replace("= 1", "= 2"))
    (tmp_path / "g1" / FILE).unlink()
    assert "were not applied" in Gradebook(read_class(tmp_path), outputs).groups[0].notes[-1]


@pytest.mark.parametrize(
    ("group", "row", "words"),
    [
        ("g1", "kinds/peer/clokc", "no such row"),
        pytest.param(
            "gone", "kinds/peer/clock", "no system check for a group", marks=pytest.mark.nightly("a further mismatch")
        ),
    ],
)
def test_teacher_correction_that_matches_nothing_is_reported_until_it_is_removed(tmp_path, group, row, words):
    book = Gradebook(read_class(misread_class(tmp_path)), Outputs(folder=tmp_path, weights=read_weights(None)))
    add_decisions(book.path, [RowCorrection("g1", "kinds/peer/clock", "time"), RowCorrection(group, row, "time")])
    book.read()
    (sentence,) = book.unused()
    assert ("decisions.toml:9: " in sentence, words in sentence) == (True, True)
    add_decisions(book.path, [RowCorrection(group, row)])
    book.read()
    assert list(book.unused()) == []


def test_saved_correction_round_trips_any_name_and_an_invalid_value_reports_its_line(tmp_path):
    path, name = tmp_path / "decisions.toml", 'peer/“a”  "\n\x7f\xa0é😀'
    add_decisions(path, [RowCorrection("g1", f"kinds/{name}", "")])
    assert read_row_corrections(path)["g1"].kinds == {name: ""}
    path.write_text(path.read_text("utf-8").replace('meaning = ""', 'meaning = "tiem"'), "utf-8")
    with pytest.raises(DecisionsError, match=r"decisions\.toml:7: "):
        read_row_corrections(path)


def test_text_from_a_submission_is_html_escaped_in_its_report():
    class Markup:
        class Codec:
            def words(self):
                return {"op": "type"}, {"login": HOSTILE, "ok": HOSTILE}

    page = pages.group_page(GroupResults("g1", system=report_of(recording_of(planted(Markup, 1)))))
    assert ("&lt;img" in page, "<img" in page) == (True, False)
