"""The grade of a group, and the file with the teacher's decisions."""

import csv
import json
import os
import shutil
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coreto.cli import main
from coreto.projects.check.classes import decisions
from coreto.projects.check.classes.decisions import Decision, DecisionsError, add_decisions, one_line, read_decisions
from coreto.projects.check.classes.grades import Grade
from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.classes.submissions import identify_hand_in
from coreto.projects.check.rules.rule import Verdict
from coreto.projects.check.system.report import SystemReport
from coreto.texts import toml_file
from tests.projects.check.classes import HOSTILE, RULES, group, saved, small_class

pytestmark = pytest.mark.processes

ENTRY = '[[decision]]\ngroup = "bia"\nrule = "P25"\nresult = "ok"\n'


@pytest.fixture
def out(tmp_path):
    return saved(tmp_path / "out", small_class())


def rows_of(out, *flags):
    status = main(["check", "folder", str(out), "--lang", "en", *flags])
    with (out / "table.csv").open(encoding="utf-8") as file:
        return status, {row["group"]: row for row in csv.DictReader(file)}


def test_group_with_undecided_rules_gets_a_score_range_and_an_unchecked_group_no_score(out, capsys):
    _status, rows = rows_of(out)
    grades = {name: [row[key] for key in ("points", "points_min", "points_max", "open")] for name, row in rows.items()}
    assert grades["ana"] == [str(RULES - 1)] * 3 + [""]
    assert grades["bia"] == ["", str(RULES - 4), str(RULES - 1), "P25 P28 P29"]
    assert grades["void"] == [""] * 4
    assert "Open questions: 4." in capsys.readouterr().out


def test_teacher_decisions_finalise_the_score_and_are_marked_in_every_report_format(out, capsys):
    decisions = [Decision("bia", rule, "wrong") for rule in ("P28", "P29")]
    decisions += [Decision("bia", "P25", "ok", HOSTILE), Decision("ana", "P23", "ok", "a race", "wrong")]
    add_decisions(out / "decisions.toml", decisions)
    _status, rows = rows_of(out)
    assert (rows["bia"]["points"], rows["bia"]["wrong"], rows["bia"]["P25"]) == (str(RULES - 3), "3", "ok")
    assert (rows["ana"]["points"], rows["ana"]["teacher"]) == (str(RULES), "P23 ok: a race")
    assert "✓ P23*" in capsys.readouterr().out
    assert "✓*" in (out / "index.html").read_text("utf-8")
    page = (out / small_class()[1].page).read_text("utf-8")
    assert ("Teacher&#x27;s decision: points awarded." in page, "&lt;img" in page, "<img" in page) == (
        True,
        True,
        False,
    )
    rows_of(out, "--json")
    ana = json.loads(capsys.readouterr().out)["groups"][0]
    assert ana["decisions"] == [{"rule": "P23", "result": "ok", "checked": "wrong", "remark": "a race"}]


def test_teacher_decision_is_kept_but_flagged_if_the_verdict_changes_or_the_group_is_gone(out, capsys):
    decisions = [Decision("ana", "P28", "wrong", checked="no verdict"), Decision("gone", "P1", "ok")]
    add_decisions(out / "decisions.toml", decisions)
    before = (out / "decisions.toml").read_bytes()
    assert rows_of(out)[1]["ana"]["P28"] == "wrong"
    printed = capsys.readouterr().out
    assert ("Review P28." in printed, "gone P1" in printed) == (True, True)
    assert (out / "decisions.toml").read_bytes() == before


def test_rules_that_could_not_run_are_left_to_the_teacher():
    untried = tuple(Verdict(rule=rule, result="no verdict") for rule in ("P1", "P4"))
    unbuilt = GroupResults("g", system=SystemReport(edition="2026", error_text="No image."), untried=untried)
    weights = {"P1": 1.0, "P4": 2.0, "C1": 4.0}
    assert unbuilt.grade(weights) is None
    assert unbuilt.decided({"P1": Decision("g", "P1", "ok")}).grade(weights) == Grade(1, 3, 3, ("P4",))
    half = GroupResults("g", system=group("g").system, untried=(Verdict(rule="C1", result="no verdict"),))
    assert half.grade(weights) == Grade(3, 7, 7, ("C1",))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_adding_a_decision_keeps_manual_edits_and_the_last_one_wins(tmp_path, encoding):
    path = tmp_path / "decisions.toml"
    path.write_text(f"# ver com a coordenação\n{ENTRY.replace('P25', 'p25')}", encoding, newline="\r\n")
    add_decisions(path, [Decision("bia", "P28", "ok"), Decision("bia", "P28", "wrong"), Decision("bia", "P29", "ok")])
    add_decisions(path, [Decision("bia", "P29", "open")])
    assert {rule: one.result for rule, one in read_decisions(path)["bia"].items()} == {"P25": "ok", "P28": "wrong"}
    assert path.read_text("utf-8").startswith("# ver com a coordenação\n")


@settings(max_examples=100, derandomize=True, deadline=None)
@given(st.text(st.characters() | st.sampled_from("C:\\\"'“”#\n`\u00a0"), max_size=12))
def test_decisions_file_round_trips_any_group_name_and_remark(tmp_path_factory, text):
    path = tmp_path_factory.getbasetemp() / "any.toml"
    path.unlink(missing_ok=True)
    add_decisions(path, [Decision(text, "P1", "ok", text)])
    assert read_decisions(path)[one_line(text)]["P1"].remark == one_line(text)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (f"format = 3\n{ENTRY}more = 1", "reads formats up to 2"),
        (ENTRY.replace('"ok"', '"maybe"'), ":4: "),
        (ENTRY.replace("P25", "P99"), "no rule P99"),
        (ENTRY.replace("group", "grupo"), "decisions.toml:"),
        (ENTRY + 'remark = "cut of', ":5: "),
        ("PK\x03\x04", "is a formatted document"),
    ],
)
def test_invalid_decisions_file_gives_a_one_line_error_and_is_never_overwritten(out, capsys, text, cause):
    path = out / "decisions.toml"
    path.write_text(text, "utf-8")
    assert main(["check", "folder", str(out), "--lang", "en"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert cause in line
    with pytest.raises(DecisionsError):
        add_decisions(path, [Decision("ana", "P1", "ok")])
    assert path.read_text("utf-8") == text


def test_invalid_decisions_file_is_reported_before_any_group_is_checked(out, tmp_path, capsys):
    (out / "decisions.toml").write_text("?")
    assert main(["check", "folder", str(tmp_path / "absent"), "--out", str(out)]) == 2
    assert "decisions.toml:1" in capsys.readouterr().err


def test_tampered_results_file_cannot_write_a_report_outside_the_output_folder(out, capsys):
    path = out / "class.json"
    path.write_text(path.read_text("utf-8").replace(small_class()[0].page, "../report.html"), "utf-8")
    assert main(["check", "folder", str(out), "--lang", "en"]) == 2
    assert not (out.parent / "report.html").exists()


@pytest.mark.processes
def test_handwritten_decision_survives_new_files_until_the_verdict_changes_too(tmp_path, capsys):
    (folder := tmp_path / "class/g1").mkdir(parents=True)

    def result_after_handing_in(kind, command):
        (folder / "check.toml").write_text(f'[{kind}]\nrun = "{command}"\n', "utf-8")
        main(["check", "folder", str(tmp_path / "class"), "--out", str(tmp_path / "out"), "--json"])
        (group,) = json.loads(capsys.readouterr().out)["groups"]
        return [decision["result"] for decision in group["decisions"]]

    assert result_after_handing_in("reference", "./missing") == []
    (tmp_path / "out/decisions.toml").write_text('[[decision]]\ngroup = "g1"\nrule = "R1"\nresult = "ok"\n', "utf-8")
    assert result_after_handing_in("reference", "./still-missing") == ["ok"]
    dated = decisions.read_decisions(tmp_path / "out/decisions.toml")["g1"]["R1"]
    assert (dated.checked, bool(dated.digest)) == ("no verdict", True)
    assert result_after_handing_in("server", "./missing") == []


@pytest.mark.processes
def test_new_data_files_are_named_but_only_a_changed_file_reopens_a_decision(tmp_path, capsys):
    (folder := tmp_path / "class/g1").mkdir(parents=True)
    (folder / "check.toml").write_text('[reference]\nrun = "./missing"\n', "utf-8")

    def result_with(name, text, written_at):
        (folder / name).write_text(text, "utf-8")
        os.utime(folder / name, (written_at, written_at))
        main(["check", "folder", str(tmp_path / "class"), "--out", str(tmp_path / "out"), "--json"])
        output = capsys.readouterr()
        assert "don't match" not in output.err
        (group,) = json.loads(output.out)["groups"]
        notes[:] = group["notes"]
        return [decision["result"] for decision in group["decisions"]]

    notes = []
    (folder / "data").mkdir()
    assert result_with("servers.json", "[]", 1000) == []
    decision = '[[decision]]\ngroup = "g1"\nrule = "R1"\nresult = "wrong"\n'
    (tmp_path / "out/decisions.toml").write_text(decision, "utf-8")
    assert result_with("data/users.txt", "", 2000) == result_with("config.json", "{}", 3000) == ["wrong"]
    assert "only data files are new: config.json, data/users.txt." in notes[-1]
    assert result_with("log.txt", "", 3100) == result_with("server_log.txt", "", 3200) == ["wrong"]
    assert result_with("servers.json", '["s1"]', 4000) == []
    assert result_with("server-2.log", "", 5000) == []
    assert not [note for note in notes if "still apply" in note]


@pytest.fixture
def kept_decision(tmp_path):
    """Return the command that checks a class again, into a folder that has only the teacher's decision."""
    (folder := tmp_path / "class/g1").mkdir(parents=True)
    (folder / "check.toml").write_text('[reference]\nrun = "./missing"\n', "utf-8")
    (tmp_path / "out").mkdir()
    decision = '[[decision]]\ngroup = "g1"\nrule = "R1"\nresult = "wrong"\n'
    (tmp_path / "out/decisions.toml").write_text(f'{decision}hand_in = "{identify_hand_in(folder).digest}"\n', "utf-8")
    return "check", "folder", tmp_path / "class", "--out", tmp_path / "out", "--json"


@pytest.mark.parametrize("added_file", ["class/g1/server-1.log", "out/.DS_Store"])
def test_kept_decision_applies_after_the_results_were_deleted(added_file, kept_decision, tmp_path, run_cli):
    (tmp_path / added_file).write_text("started", "utf-8")
    (checked,) = json.loads(run_cli(*kept_decision).stdout)["groups"]
    assert [decision["result"] for decision in checked["decisions"]] == ["wrong"]


@pytest.mark.parametrize("folder", ["class", "."], ids=["beside the groups", "beside their folder"])
def test_kept_decision_inside_the_class_is_not_taken_for_a_group(folder, kept_decision, tmp_path, run_cli):
    shutil.copytree(tmp_path / "class/g1", tmp_path / "class/g2")
    out = (tmp_path / "out").rename(tmp_path / folder / "results")
    checked = json.loads(run_cli("check", "folder", tmp_path / folder, "--out", out, "--json").stdout)["groups"]
    assert [len(group["decisions"]) for group in checked] == [1, 0]


def test_mistyped_class_leaves_the_results_folder_as_it_was(kept_decision, tmp_path, run_cli):
    assert run_cli("check", "folder", tmp_path / "clas", "--out", tmp_path / "out").returncode == 2
    assert [path.name for path in (tmp_path / "out").iterdir()] == ["decisions.toml"]


def test_folder_with_decisions_and_the_teachers_own_page_is_refused(kept_decision, tmp_path, run_cli):
    (tmp_path / "out/index.html").write_text("mine", "utf-8")
    refusal = run_cli(*kept_decision)
    assert (refusal.returncode, "has other files in it" in refusal.stdout) == (2, True)
    assert {path.name for path in (tmp_path / "out").iterdir()} == {"decisions.toml", "index.html"}


@pytest.mark.parametrize(("padding", "status", "parse_count"), [(0, 1, 1), (decisions.BYTES_MAX, 2, 0)])
def test_decisions_file_is_parsed_once_and_not_at_all_if_too_large(out, padding, status, parse_count):
    (out / "decisions.toml").write_text(ENTRY + "#" * padding, "utf-8")
    with mock.patch.object(toml_file, "parse", wraps=toml_file.parse) as parse:
        assert main(["check", "folder", str(out)]) == status
    assert sum("[[decision]]" in call.args[0] for call in parse.call_args_list) == parse_count


def test_saved_results_with_an_unknown_rule_are_refused(out, capsys):
    (path,) = out.glob("*.json")
    path.write_text(path.read_text("utf-8").replace('"P23"', '"P999"'), "utf-8")
    assert main(["check", "folder", str(out), "--lang", "en"]) == 2
    assert "incompatible with this version" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["data-server/requirements.txt", "log-server/CMakeLists.txt", "changelog.txt"])
def test_forgotten_build_file_or_text_is_a_resubmission(tmp_path, name):
    (tmp_path / "server.py").touch()
    first_digest = identify_hand_in(tmp_path).digest
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).touch()
    assert identify_hand_in(tmp_path, [first_digest]).digest != first_digest
