"""A teacher judges the files of a class."""

import csv
import io
import json
import zipfile
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.teaching import class_table
from coreto.exercises.our_files import OurFiles
from coreto.exercises.submissions.files import read_class
from coreto.exercises.submissions.roster import roster
from coreto.teaching.manual import documents
from tests.exercises.two_part_lab import STUDENT, TEACHER, write_files
from tests.support.exercises import edited, own_version, solution_text, starter_path
from tests.support.program import run

pytestmark = pytest.mark.processes

OURS = solution_text("lamport")
RIGHT = own_version(OURS)
ACCENTED = solution_text("lamport", {"self.clock = clock": "self.clock = relógio"})
TWICE = solution_text("lamport", {"        self.send(": "        self.send(self.id, {})\n        self.send("}).replace(
    "sender, message):\n", "sender, message):\n        if not message: return\n"
)


def zipped(files):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as writer:
        for name, content in files.items():
            writer.writestr(name, content)
    return archive.getvalue()


FILES = {
    "ana/lamport.py": f"{RIGHT}import logging; logging.FileHandler('bia.py', 'w').close()".encode(),
    "ana/server.py": b"open('was-run', 'w')\nclass Node: pass\nclass List(Node): pass\n",
    "bia.py": starter_path("lamport").read_bytes(),
    "caio.py": RIGHT.replace("def on_start(self):", "def on_start(self)").encode(),
    "dora.py": own_version(solution_text("berkeley")).encode(),
    "eva.py": f"{RIGHT}\nimport sys\nsys.modules['os']._exit(130)\n".encode(),
    "fabio.py": b"{\\rtf1 from coreto import Node}",
    "gil.zip": b"PK damaged",
    "moodle.zip": zipped({"hugo.zip": zipped({"work/lamport.py": TWICE}), "__MACOSX/._lamport.py": "\0"}),
    "=1+1.py": f"{RIGHT}\nraise ValueError('\\x1b[2J;\"')\n".encode(),
    "clean.py": ACCENTED.encode(),
    "bom.py": ACCENTED.encode("utf-8-sig"),
    "windows.py": ACCENTED.replace("\n", "\r\n").encode("latin-1"),
}


@pytest.fixture(scope="module")
def judged(tmp_path_factory):
    folder = tmp_path_factory.mktemp("class")
    for name, content in FILES.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(content)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        flags = ["--exercise", "lamport", "--seeds", "0-3", "--csv", "class.csv", "--json", "--lang", "en"]
        finished = run("simulate", ".", *flags)
    assert (finished.returncode, finished.stderr) == (1, "")
    data = json.loads(finished.stdout)
    return folder, {Path(row.pop("file")).as_posix(): row for row in data["files"]}, data["skipped"]


def test_each_submission_gets_a_verdict_even_if_others_crash(judged):
    _folder, rows, _skipped = judged
    assert {name: (row["result"], row["levels_passed"], row["rule"]) for name, row in rows.items()} == {
        "ana/lamport.py": ("passed", 3, None),
        "bia.py": ("failed", 0, "received-before-sent"),
        "caio.py": ("failed", 0, "syntax"),
        "dora.py": ("failed", 0, "exercise"),
        "eva.py": ("no verdict", 0, "python-ended"),
        "fabio.py": ("no verdict", 0, "not-judged"),
        "gil.zip": ("no verdict", 0, "not-judged"),
        "moodle.zip/hugo.zip/work/lamport.py": ("passed", 3, None),
        **dict.fromkeys(["=1+1.py", "clean.py", "bom.py", "windows.py"], ("failed", 0, "exception")),
    }
    assert (rows["bia.py"]["level"], rows["bia.py"]["seed"]) == (1, 0)


def test_message_counts_are_compared_with_the_reference_solution(judged):
    _folder, rows, _skipped = judged
    ours, hers = rows["ana/lamport.py"], rows["moodle.zip/hugo.zip/work/lamport.py"]
    assert 0 < ours["messages"] == ours["solution_messages"] == hers["solution_messages"] == hers["messages"] / 2


def test_grader_skips_a_python_file_that_defines_no_node_class(judged):
    folder, _rows, skipped = judged
    assert skipped == [str(Path("ana/server.py"))]
    assert not (folder / "was-run").exists()


def test_students_log_file_does_not_overwrite_a_submission(judged):
    assert (judged[0] / "bia.py").read_bytes() == FILES["bia.py"]


def test_bom_crlf_and_latin_1_encoding_do_not_change_a_submissions_result(judged):
    _folder, rows, _skipped = judged
    assert "relógio" in rows["clean.py"]["sentence"]
    clean, bom, windows = (rows[name] | {"hand_in": ""} for name in ("clean.py", "bom.py", "windows.py"))
    assert clean == bom == windows


def test_grades_csv_has_a_row_per_submission_and_escapes_student_text(judged):
    folder, rows, _skipped = judged
    text = (folder / "class.csv").read_text("utf-8")
    table = {row["file"]: row for row in csv.DictReader(io.StringIO(text))}
    assert len(table) == len(rows)
    assert table["'=1+1.py"]["sentence"].endswith('[2J;"')
    assert "\x1b" not in text
    assert table["bia.py"]["sentence"] == rows["bia.py"]["sentence"]


def notebook(*cells):
    code_cells = [{"cell_type": "code", "source": cell.splitlines(keepends=True)} for cell in cells]
    return json.dumps({"cells": [{"cell_type": "markdown", "source": "Olá!"}, *code_cells], "nbformat": 4})


@pytest.fixture
def rows_of(run_cli):
    def rows_of(files, *arguments):
        """Write these files, where None is a folder. Return the exit status, the rows and the skipped files."""
        for name, content in files.items():
            (Path(name) if content is None else Path(name).parent).mkdir(parents=True, exist_ok=True)
            if content is not None:
                Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())
        finished = run_cli("simulate", *arguments, "--seeds", "0", "--json")
        data = json.loads(finished.stdout)
        return finished.returncode, data["files"], [Path(name).as_posix() for name in data["skipped"]]

    return rows_of


def test_every_submission_gets_a_row_with_its_result(rows_of, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    manual = {f"manual/exercises/{name}.py": solution_text(name) for name in ("lamport", "berkeley")}
    files = {
        "ana/lamport.py": RIGHT,
        "ana/util.py": "LIMIT = 1",
        **{f"ana/{name}": text for name, text in manual.items()},
        "bia/work.ipynb": notebook("!pip install coreto", "%%bash\nls -l ~", f"%%writefile lamport.py\n{RIGHT}"),
        "caio.docx": b"PK",
        "dora/lamport.py": "",
        "eva": None,
        "fabio/lamport.py": f"# by Fábio\n{OURS.partition(chr(10))[2]}",
        **{f"gil/{name}": text for name, text in manual.items()},
        "hugo/work.ipynb": "{",
        "ivo.py": RIGHT,
        "ivo.pdf": b"%PDF",
    }
    files = {f"download/turma/{name}": content for name, content in files.items()}
    status, rows, skipped = rows_of(files, "download", "--csv", "class.csv")
    assert [(row["hand_in"], row["result"], row["sentence"]) for row in rows] == [
        ("ana", "passed", None),
        ("bia", "passed", None),
        ("caio", "no solution", "No subclass of Node was found in: caio.docx."),
        ("dora", "no solution", "lamport.py is empty."),
        ("eva", "no solution", "The folder is empty."),
        ("fabio", "no solution", "This is Coreto's worked solution."),
        ("gil", "no solution", "The only solutions here are the ones from Coreto's manual."),
        ("hugo", "no solution", "I can't read work.ipynb: the file is not a Jupyter notebook, or is damaged."),
        ("ivo", "passed", None),
    ]
    assert (status, skipped) == (0, ["download/turma/ana/util.py", "download/turma/dora/lamport.py"])
    table = list(csv.reader(Path("class.csv").read_text("utf-8").splitlines()))
    assert [row[-3] for row in table] == ["hand_in", *(row["hand_in"] for row in rows)]


def test_helper_module_is_not_graded_as_a_separate_submission(rows_of, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = {"ana.py": f"import util\n{RIGHT}", "util.py": "LIMIT = 1", "nina.py": "print(1)"}
    _status, rows, _skipped = rows_of(files, ".")
    assert [(row["hand_in"], row["rule"]) for row in rows] == [("ana", None), ("nina", "no-node")]


def test_copy_of_a_grade_table_in_the_class_folder_is_no_submission(rows_of, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = {"ana/lamport.py": RIGHT, "bia/lamport.py": RIGHT, "grades.1.csv": "file,result\n"}
    _status, rows, _skipped = rows_of(files, ".", "--csv", "grades.csv")
    assert [row["hand_in"] for row in rows] == ["ana", "bia"]


@pytest.mark.parametrize(
    ("has_test", "flags", "graded"),
    [(False, ["--exercise", "lamport"], True), (True, ["--exercise", "lamport"], False), (False, [], False)],
)
def test_node_in_a_tests_folder_is_graded_only_if_it_is_no_stub(
    has_test, flags, graded, rows_of, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    files = {"ana/lamport.py": RIGHT, "bia/tests/mine.py": "from coreto import Node\nclass Mine(Node): pass\n"}
    if has_test:
        files["bia/tests/test_mine.py"] = "def test_it(): pass\n"
    _status, rows, _skipped = rows_of(files, ".", *flags)
    assert any(row["file"].endswith("mine.py") and row["rule"] != "no-node" for row in rows) == graded


def test_class_folder_that_is_called_testes_keeps_every_row(rows_of, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = {"testes/ana.py": RIGHT, "testes/bia.py": "from coreto import Node\nclass Mine(Node): pass\n"}
    _status, rows, _skipped = rows_of(files, "testes")
    assert [row["hand_in"] for row in rows] == ["ana", "bia"]


def test_submission_imports_its_own_files_and_the_library_but_not_classmates_files(rows_of, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    test = f"import pytest\n{STUDENT['second.py']}def test_it(): pass\n"
    undeclared = edited(STUDENT["first.py"], {'exercise = "first"': "pass"})
    submissions = {
        "ana.zip": zipped({**STUDENT, "test_second.py": test, "links.py": TEACHER["links.py"] + "1 / 0"}),
        "bia.zip": zipped({**STUDENT, "util/ids.py": "def new_id():\n    return 1 / 0"}),
        "caio/second.py": STUDENT["second.py"],
        "dora.py": "import answer\n" + undeclared,
        "eva.py": "import caio.second\n" + undeclared,
        "fabio/mine.py": "import model\n" + undeclared,
        "gil/mine.py": undeclared,
        "answer.py": undeclared,
        "test_class.py": test,
    }
    files = {**TEACHER, "model.py": undeclared, "class.zip": zipped(submissions)}
    _status, rows, skipped = rows_of(files, "class.zip", "--exercise", "task.py")
    assert [(row["hand_in"], row["rule"]) for row in rows] == [
        ("ana", None),
        ("answer", None),
        ("bia", "exception"),
        *((name, "import") for name in ("caio", "dora", "eva", "fabio")),
        ("gil", None),
    ]
    assert (rows[2]["line"], rows[2]["sentence"].split()[0], skipped) == (None, "util/ids.py:2:", [])
    assert rows[4]["sentence"].startswith(f"{Path('class.zip/answer.py')} counts as another submission")


@pytest.mark.parametrize("arguments", [["ana"], ["ana/lamport.py"], ["ana/*.py"], ["."]])
def test_multi_file_project_is_graded_as_one_submission_however_its_path_is_given(arguments, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    base = edited(RIGHT, {'exercise = "lamport"': ""})
    main_file = 'import base\nclass Mine(base.LamportClock):\n    exercise = "lamport"'
    write_files({"ana/base.py": base, "ana/lamport.py": main_file, "ana/test_it.py": "def test_it(): pass"})
    (entry,) = roster(read_class(arguments), OurFiles(documents()))
    assert (entry.file.name.name, entry.file.helpers["base"].source) == ("lamport.py", base)


def test_grader_recognises_an_unchanged_starter_file(judged):
    assert judged[1]["bia.py"]["sentence"].startswith("This is Coreto's starter file, unchanged. Node ")


def test_grading_a_class_prints_a_table_without_marking_exercises_as_solved(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("ana.py").write_text(RIGHT)
    finished = run("simulate", "*.py", "--csv", "turma.csv", "--excel", "--lang", "pt", "--data", "data")
    assert (finished.returncode, finished.stderr) == (0, "… 1/1 ana.py\n")
    assert finished.stdout.splitlines()[1].split()[:4] == ["ana.py", "lamport", "✓", "3/3"]
    assert Path("turma.csv").read_text("utf-8").startswith("\ufeffarquivo;exercício;")
    assert not Path("data").exists()


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        (["."], "has no Python file with a subclass of Node"),
        ([".", "missing.py"], "missing.py: there is no such file"),
        ([".", "--exercise", "paxos"], "The exercises are: lamport"),
        ([".", "--csv", "nowhere/class.csv"], "an existing folder"),
        (["--csv", "class.csv"], "coreto simulate FOLDER"),
    ],
)
def test_invalid_class_grading_arguments_give_a_usage_error_with_advice(
    arguments, advice, run_cli, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    finished = run_cli("simulate", *arguments)
    assert finished.returncode == 2
    assert advice in finished.stderr


def test_ctrl_c_during_class_grading_still_outputs_the_finished_results(tmp_path, monkeypatch, capsys):
    def interrupt(_line, _progress):
        raise KeyboardInterrupt

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(class_table.WorkingLine, "say", interrupt)
    monkeypatch.setattr(class_table, "columns", lambda _stream: 80)
    Path("ana.py").write_text(ACCENTED, "utf-8")
    Path("bia.py").write_text(RIGHT, "utf-8")
    status = main(["simulate", "ana.py", "bia.py", "--jobs", "1", "--csv", "class.csv", "--lang", "en"])
    rows = csv.DictReader(Path("class.csv").read_text("utf-8-sig").splitlines())
    assert (status, [row["result"] for row in rows]) == (130, ["failed", "no verdict"])
    table, failure = capsys.readouterr().out.split("\n\n")[:2]
    assert [line.split()[-1] for line in table.splitlines()] == ["file", "ana.py", "bia.py"]
    assert "NameError" in failure
