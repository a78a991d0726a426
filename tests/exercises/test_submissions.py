"""Which files of a submission are graded, and under whose name."""

import json
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.statuses import CommandError
from coreto.cli.teaching.autograding import only_submission
from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.our_files import OurFiles
from coreto.exercises.student_code.helper_files import find_helpers
from coreto.exercises.submissions.files import read_class
from coreto.exercises.submissions.projects import ProjectRules, helper_paths
from coreto.exercises.submissions.roster import roster
from coreto.teaching.manual import documents
from tests.exercises.two_part_lab import STUDENT, TEACHER, write_files
from tests.support.exercises import edited, own_version, solution_text, starter_path

OUR_FILES = OurFiles(documents())
RIGHT = own_version(solution_text("lamport"))
STARTER = starter_path("lamport").read_text("utf-8")
OLDER = RIGHT + "VERSION = 0\n"


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def subclass(module, body="pass"):
    return f"import {module}\nclass Mine({module}.LamportClock):\n    {body}\n"


def entries_of(files, due="lamport", **options):
    write_files(files, Path("top"))
    return roster(read_class(["top"]), OUR_FILES, EXERCISES[due], **options)


def names(entries):
    return [(entry.submission, Path(entry.name).name) for entry in entries]


def graded(files):
    return only_submission(entries_of(files, is_one_student=True), ProjectRules(EXERCISES["lamport"]), OUR_FILES)


def simulate(*arguments):
    return main(["simulate", *arguments, "--exercise", "task.py", "--seeds", "0-1", "--jobs", "1", "--lang", "en"])


@pytest.mark.parametrize("due", ["lamport", "berkeley"])
@pytest.mark.parametrize(
    "second", [subclass("lamport"), subclass("lamport", 'exercise = "berkeley"'), RIGHT.replace("lamport", "berkeley")]
)
def test_grader_grades_only_the_file_for_the_exercise_that_is_due(due, second):
    files = {"ana/lamport.py": RIGHT, "ana/berkeley.py": second, "bia/lamport.py": RIGHT}
    assert names(entries_of(files, due)) == [("ana", f"{due}.py"), ("bia", "lamport.py")]


@pytest.mark.parametrize("neighbours", [{}, {"bia/berkeley.py": RIGHT.replace("lamport", "berkeley")}])
def test_grader_ignores_a_draft_solution_to_an_earlier_exercise(neighbours):
    second = subclass("lamport", 'exercise = "berkeley"')
    files = {"ana/lamport.py": RIGHT, "ana/attempt.py": OLDER, "ana/berkeley.py": second}
    (ana,) = (entry for entry in entries_of(files | neighbours, "berkeley") if entry.submission != "bia")
    assert ana.file.name == Path("top/ana/berkeley.py")
    assert helper_paths(ana.file, only_importable=True) == {Path("top/ana/lamport.py")}


@pytest.mark.parametrize(
    ("main_file", "spare", "source"),
    [
        ("mine.py", "lamport.py", STARTER),
        ("mine.py", "mine - Cópia (2).py", OLDER),
        ("mine.py", "part2/mine.py", RIGHT + "# a copy"),
        ("lamport.py", "old/lamport.py", OLDER),
    ],
)
def test_gradescope_mode_reports_which_extra_file_it_ignored(main_file, spare, source):
    entry = graded({main_file: RIGHT, spare: source})
    assert entry.submission == "top"
    assert entry.remark == f"Graded {Path('top', main_file)} and ignored {Path('top', spare)}."


def results(files):
    return [(entry.submission, Path(entry.name).name, entry.rule) for entry in entries_of(files)]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("ana/a.py", "ana/b.py"),
        ("ana/v1/lamport.py", "ana/v2/lamport.py"),
        ("Ana_7_assignsubmission_file_a.py", "Ana_7_assignsubmission_file_b.py"),
    ],
)
def test_submission_with_two_different_solutions_has_one_row_with_both_as_candidates(first, second):
    anas, bias = entries_of({first: RIGHT, second: OLDER, "bia/mine.py": RIGHT})
    assert [Path(entry.name) for entry in (anas, *anas.rivals)] == [Path("top", first), Path("top", second)]
    assert bias.rivals == ()


@pytest.mark.parametrize("caios", [RIGHT, OLDER, STARTER, "{\\rtf1"], ids=["same", "other", "starter", "unreadable"])
def test_students_in_a_small_class_section_folder_are_graded_separately(caios):
    files = {"morning/ana.py": RIGHT, "morning/caio/lamport.py": caios, "evening/bia.py": RIGHT}
    assert [entry.file.name for entry in entries_of(files)] == sorted(Path("top", name) for name in files)


def test_grader_lists_each_of_a_students_exercises_if_no_exercise_is_specified():
    write_files(
        {"ana/a.py": RIGHT, "ana/b.py": RIGHT.replace("lamport", "berkeley"), "ana/c.py": STARTER, "bia.py": RIGHT}
    )
    assert names(roster(read_class(["."]), OUR_FILES)) == [("ana", "a.py"), ("ana", "b.py"), ("bia", "bia.py")]


def test_package_with_an_exported_solution_and_a_draft_has_both_as_candidates():
    package = {
        "__init__.py": "from .mine import *",
        "util.py": "",
        "mine.py": RIGHT,
        "draft.py": f"from . import util\n{OLDER}",
    }
    files = {f"ana/lab/{name}": source for name, source in package.items()}
    anas, _bias = entries_of(files | {"bia.py": RIGHT})
    assert names([anas, *anas.rivals]) == [("ana", "mine.py"), ("ana", "draft.py")]


def test_submissions_downloaded_from_canvas_keep_their_file_names_in_the_results():
    files = {"ana_11_901_mine.py": RIGHT, "bia_LATE_12_902_mine-1.py": RIGHT, "caio_13_text.html": ""}
    files |= {"anon_x7Kp2_903_mine.py": f"import util\n{RIGHT}", "anon_x7Kp2_904_util-2.py": ""}
    assert results(files) == [
        ("ana_11_901_mine", "ana_11_901_mine.py", None),
        ("anon_x7Kp2_903_mine", "anon_x7Kp2_903_mine.py", None),
        ("bia_LATE_12_902_mine-1", "bia_LATE_12_902_mine-1.py", None),
        ("caio_13_text", "caio_13_text.html", "no-node"),
    ]


@pytest.mark.parametrize("name", ["lab_1_{0}00_lamport.py", "sd_2024_{0}00_student{0}.py"])
def test_numbered_file_names_are_not_mistaken_for_canvas_student_ids(name):
    assert [rule for *_names, rule in results({name.format(number): RIGHT for number in (1, 2, 3)})] == [None] * 3


def test_single_canvas_file_imports_only_that_students_uploads():
    write_files({"ana_11_901_mine.py": "import util, rule", "ana_11_902_util-1.py": "", "bia_12_903_rule.py": ""})
    assert list(find_helpers(Path("ana_11_901_mine.py"), "import util, rule")) == ["util"]


@pytest.mark.parametrize(
    "line",
    ["import ana.util", "from ..ana import util", "from top.ana import util", "from ana.mine import *", "import model"],
)
@pytest.mark.parametrize("init", [{}, {"bia/__init__.py": "", "__init__.py": ""}])
def test_no_form_of_import_reaches_a_classmate_or_the_teachers_solution(line, init, monkeypatch):
    source = f"{line}\n{RIGHT}"
    files = {"ana/mine.py": RIGHT, "ana/util.py": "", "bia/mine.py": source, "model.py": RIGHT} | init
    (bias,) = (entry.file for entry in entries_of(files) if entry.submission == "bia")
    assert helper_paths(bias, only_importable=True) <= {Path("top/bia/__init__.py")}
    monkeypatch.chdir("top")
    found = {helper.path.resolve() for helper in find_helpers(Path("bia/mine.py"), source).values()}
    assert found <= {Path(name).resolve() for name in ("bia/mine.py", "bia/__init__.py", "__init__.py")}


def test_zipped_package_contents_are_importable_under_the_package_name():
    (entry,) = entries_of({"__init__.py": "", "mine.py": f"import lab.util\n{RIGHT}", "util.py": ""})
    assert entry.file.helpers["lab.util"].path == Path("top/util.py")


@pytest.mark.processes
def test_ambiguous_submission_gets_no_verdict_and_exit_status_3(capsys):
    write_files({"top/ana/a.py": RIGHT, "top/ana/b.py": RIGHT + "1 / 0", "top/bia.py": RIGHT})
    assert main(["simulate", "top", "--seeds", "0", "--level", "1", "--json", "--lang", "en"]) == 3
    rows = json.loads(capsys.readouterr().out)["files"]
    assert [(row["result"], row["rule"]) for row in rows] == [("no verdict", "ambiguous"), ("passed", None)]
    assert rows[0]["sentence"].count("Not graded") == 1


def test_gradescope_mode_refuses_a_folder_with_several_students_submissions():
    with pytest.raises(CommandError, match="--gradescope"):
        graded({"Ana_1_assignsubmission_file/lamport.py": RIGHT, "Bia_2_assignsubmission_file/mine.py": OLDER})


def test_one_students_folder_is_one_submission():
    files = {**STUDENT, "second_old.py": STUDENT["second.py"], "a.py": STARTER, "main.py": "", "README.md": ""}
    entries = entries_of(files, "berkeley")
    assert {entry.submission for entry in entries} == {"top"}
    assert all(entry.file for entry in entries)


@pytest.mark.parametrize(
    ("anas", "name", "body"),
    [
        (RIGHT, "bia", 'exercise = "lamport"'),
        (RIGHT, "bia", 'exercise = "berkeley"'),
        (RIGHT, "bia", "pass"),
        (RIGHT, "lamport", "pass"),
        (RIGHT.replace("lamport", "berkeley"), "bia", 'exercise = "lamport"'),
        (edited(RIGHT, {'exercise = "lamport"': ""}), "bia", 'exercise = "lamport"'),
    ],
)
def test_two_single_file_submissions_are_graded_separately_and_cannot_import_each_other(anas, name, body):
    entries = entries_of({"ana.py": anas, f"{name}.py": subclass("ana", body)})
    assert names(entries) == [("ana", "ana.py"), (name, f"{name}.py")]
    assert not any(helper_paths(entry.file, only_importable=True) for entry in entries if entry.file)


@pytest.mark.parametrize("anas", ["ana", "lamport", "ana.lamport"])
@pytest.mark.parametrize("neighbour", ["evening/davi.py", "notes.txt"])
def test_classmates_in_a_section_cannot_import_each_other(anas, neighbour):
    section = {anas.replace(".", "/"): RIGHT, "bia": subclass(anas, 'exercise = "lamport"'), "caio": OLDER}
    entries = entries_of({f"morning/{name}.py": source for name, source in section.items()} | {neighbour: RIGHT})
    files = [entry.file for entry in entries if entry.submission == "morning"]
    assert {file.name for file in files} == {Path(f"top/morning/{name}.py") for name in section}
    assert not any(helper_paths(file, only_importable=True) for file in files)


@pytest.mark.parametrize(
    ("spare", "source"),
    [("lamport.py", STARTER), ("mine_old.py", OLDER), ("base.bak.py", OLDER), ("other.py", subclass("base"))],
    ids=["starter", "backup", "backup of the base", "second attempt"],
)
def test_extra_file_does_not_hide_a_students_base_class(spare, source):
    files = {"ana/base.py": RIGHT, "ana/mine.py": subclass("base"), f"ana/{spare}": source, "bia.py": RIGHT}
    (mine,) = (entry.file for entry in entries_of(files) if entry.name.endswith("mine.py"))
    assert helper_paths(mine, only_importable=True) == {Path("top/ana/base.py")}


@pytest.mark.parametrize("name", ["venv/lamport.py", "bia/target/lamport.py", "bia/.lamport"])
def test_folder_with_skipped_files_is_not_reported_as_empty(name):
    assert entries_of({"ana/lamport.py": RIGHT, name: RIGHT})[1].remark.startswith("No file here was read.")


@pytest.mark.processes
@pytest.mark.parametrize("argument", ["ana", "ana/second.py"])
def test_failure_output_warns_that_edits_to_the_teachers_library_were_ignored(argument, capsys):
    write_files(TEACHER)
    files = {**STUDENT, "links.py": TEACHER["links.py"] + "MINE = 1", "util/ids.py": "from links import MINE"}
    write_files(files, Path("ana"))
    assert simulate(argument, "--gradescope", "out.json") == 1
    warning = f"the changes in {Path('ana/links.py')} are ignored"
    assert warning in capsys.readouterr().out
    assert warning in json.loads(Path("out.json").read_text("utf-8"))["tests"][0]["output"]


@pytest.mark.processes
@pytest.mark.parametrize(("body", "is_symptom"), [("return 1", True), ("return 1 / 0", False)])
def test_grading_output_warns_that_the_cause_may_not_be_on_the_reported_line(body, is_symptom, capsys):
    write_files({**TEACHER, "task.py": edited(TEACHER["task.py"], {"pass": "run.fail('Wrong text.')"})})
    write_files({**STUDENT, "util/ids.py": f"def new_id(): {body}"}, Path("ana"))
    assert simulate("ana") == 1
    assert ("the cause may be elsewhere" in capsys.readouterr().out) == is_symptom


@pytest.mark.processes
def test_project_folder_mistaken_for_several_submissions_gets_a_hint_to_pass_the_main_file(capsys):
    write_files(TEACHER)
    write_files({name.replace("second", "part2"): source for name, source in STUDENT.items()}, Path("ana"))
    write_files({"draft.py": STUDENT["second.py"]}, Path("ana"))
    assert simulate("ana") == 1
    output = capsys.readouterr().out
    assert f"{Path('ana/first.py')} counts as another submission" in output
    assert "pass its main file" in output
    assert "step by step" not in output
    assert "Nobody passed" not in output
    assert simulate("ana/part2.py") == 0
