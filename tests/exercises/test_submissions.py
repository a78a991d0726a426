"""Which files of a submission are graded, and under whose name."""

import json
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.statuses import CommandError
from coreto.cli.teaching.autograding import only_submission
from coreto.cli.teaching.class_files import read_class
from coreto.cli.teaching.class_projects import ProjectRules, helper_paths
from coreto.cli.teaching.class_roster import roster
from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.our_files import OurFiles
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
    return [(entry.hand_in, Path(entry.name).name) for entry in entries]


def graded(files):
    return only_submission(entries_of(files, is_one_student=True), ProjectRules(EXERCISES["lamport"]), OUR_FILES)


def simulate(*arguments):
    return main(["simulate", *arguments, "--exercise", "task.py", "--seeds", "0-1", "--jobs", "1", "--lang", "en"])


@pytest.mark.parametrize("due", ["lamport", "berkeley"])
@pytest.mark.parametrize(
    "second", [subclass("lamport"), subclass("lamport", 'exercise = "berkeley"'), RIGHT.replace("lamport", "berkeley")]
)
def test_only_the_part_that_is_due_gets_a_row(due, second):
    files = {"ana/lamport.py": RIGHT, "ana/berkeley.py": second, "bia/lamport.py": RIGHT}
    assert names(entries_of(files, due)) == [("ana", f"{due}.py"), ("bia", "lamport.py")]


@pytest.mark.parametrize("neighbours", [{}, {"bia/berkeley.py": RIGHT.replace("lamport", "berkeley")}])
def test_draft_of_an_earlier_part_is_neither_a_row_nor_a_classmate(neighbours):
    second = subclass("lamport", 'exercise = "berkeley"')
    files = {"ana/lamport.py": RIGHT, "ana/attempt.py": OLDER, "ana/berkeley.py": second}
    (ana,) = (entry for entry in entries_of(files | neighbours, "berkeley") if entry.hand_in != "bia")
    assert ana.file.name == Path("top/ana/berkeley.py")
    assert helper_paths(ana.file, only_importable=True) == {Path("top/ana/lamport.py")}


@pytest.mark.parametrize(
    ("main_file", "spare", "source"),
    [
        ("mine.py", "lamport.py", STARTER),
        ("mine.py", "mine - Cópia (2).py", OLDER),
        ("mine.py", "part2/mine.py", RIGHT + "# a copy"),
        ("lamport.py", "a.py", OLDER),
        ("lamport.py", "old/lamport.py", OLDER),
    ],
)
def test_gradescope_ignores_a_spare_file_and_says_so(main_file, spare, source):
    entry = graded({main_file: RIGHT, spare: source})
    assert entry.hand_in == "top"
    assert entry.remark == f"Graded {Path('top', main_file)} and ignored {Path('top', spare)}."


def test_gradescope_does_not_choose_between_students():
    with pytest.raises(CommandError, match="--gradescope"):
        graded({"ana/lamport.py": RIGHT, "bia/mine.py": OLDER})


def test_one_students_folder_is_one_submission():
    files = {**STUDENT, "second_old.py": STUDENT["second.py"], "a.py": STARTER, "main.py": "", "README.md": ""}
    entries = entries_of(files, "berkeley")
    assert {entry.hand_in for entry in entries} == {"top"}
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
def test_class_of_two_files_keeps_both_rows_and_shares_nothing(anas, name, body):
    entries = entries_of({"ana.py": anas, f"{name}.py": subclass("ana", body)})
    assert names(entries) == [("ana", "ana.py"), (name, f"{name}.py")]
    assert not any(helper_paths(entry.file, only_importable=True) for entry in entries if entry.file)


@pytest.mark.parametrize("anas", ["ana", "lamport", "ana.lamport"])
@pytest.mark.parametrize("neighbour", ["evening/davi.py", "notes.txt"])
def test_nobody_imports_a_classmate_in_a_section_of_the_class(anas, neighbour):
    section = {anas.replace(".", "/"): RIGHT, "bia": subclass(anas, 'exercise = "lamport"'), "caio": OLDER}
    entries = entries_of({f"morning/{name}.py": source for name, source in section.items()} | {neighbour: RIGHT})
    files = [entry.file for entry in entries if entry.hand_in == "morning"]
    assert {file.name for file in files} == {Path(f"top/morning/{name}.py") for name in section}
    assert not any(helper_paths(file, only_importable=True) for file in files)


@pytest.mark.parametrize(
    ("spare", "source"),
    [("lamport.py", STARTER), ("mine_old.py", OLDER), ("base.bak.py", OLDER), ("other.py", subclass("base"))],
    ids=["starter", "backup", "backup of the base", "second attempt"],
)
def test_spare_file_does_not_cut_a_student_off_from_their_base_class(spare, source):
    files = {"ana/base.py": RIGHT, "ana/mine.py": subclass("base"), f"ana/{spare}": source, "bia.py": RIGHT}
    (mine,) = (entry.file for entry in entries_of(files) if entry.name.endswith("mine.py"))
    assert helper_paths(mine, only_importable=True) == {Path("top/ana/base.py")}


@pytest.mark.parametrize("name", ["venv/lamport.py", "bia/target/lamport.py", "bia/.lamport"])
def test_folder_with_skipped_files_is_not_called_empty(name):
    assert entries_of({"ana/lamport.py": RIGHT, name: RIGHT})[1].remark.startswith("No file here was read.")


@pytest.mark.processes
@pytest.mark.parametrize("argument", ["ana", "ana/second.py"])
def test_failure_says_that_an_edited_library_was_ignored(argument, capsys):
    write_files(TEACHER)
    files = {**STUDENT, "links.py": TEACHER["links.py"] + "MINE = 1", "util/ids.py": "from links import MINE"}
    write_files(files, Path("ana"))
    assert simulate(argument, "--gradescope", "out.json") == 1
    warning = f"the changes in {Path('ana/links.py')} are ignored"
    assert warning in capsys.readouterr().out
    assert warning in json.loads(Path("out.json").read_text("utf-8"))["tests"][0]["output"]


@pytest.mark.processes
@pytest.mark.parametrize(("body", "is_symptom"), [("return 1", True), ("return 1 / 0", False)])
def test_class_table_says_when_a_line_is_only_a_symptom(body, is_symptom, capsys):
    write_files({**TEACHER, "task.py": edited(TEACHER["task.py"], {"pass": "run.fail('Wrong text.')"})})
    write_files({**STUDENT, "util/ids.py": f"def new_id(): {body}"}, Path("ana"))
    assert simulate("ana") == 1
    assert ("the cause may be elsewhere" in capsys.readouterr().out) == is_symptom


@pytest.mark.processes
def test_project_that_is_taken_for_a_class_says_how_to_test_it(capsys):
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
