"""A solution in JavaScript, Go or Java is a project: it passes in every layout, and a wrong one fails at its line."""

import shutil
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.teaching.autograding import only_submission
from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.our_files import OurFiles
from coreto.exercises.submissions.files import read_class
from coreto.exercises.submissions.projects import ProjectRules
from coreto.exercises.submissions.roster import roster
from coreto.exercises.trace import NOT_JUDGED
from coreto.teaching.manual import documents
from tests.exercises.program_layouts import COMMONJS, LAYOUTS, RULE_LINE, deliveries_of, hand_in
from tests.exercises.quick_runs import ECHO_TASK, simulate
from tests.exercises.twins import program
from tests.exercises.two_part_lab import write_files
from tests.support.variants import marked

pytestmark = [pytest.mark.processes, pytest.mark.needs("node", "go", "javac")]

FURTHER = pytest.mark.nightly("the same in a further layout or language")
CLASSES = [
    (name, delivery)
    for number, (name, layout) in enumerate(LAYOUTS.items())
    for delivery in deliveries_of(layout)[-number % 3 :: 3]
]
"""Every layout in a third of its deliveries. All pairs are checked without a build, by the files that each row gets."""
CLASS_IN_CI = ("TypeScript", "Moodle zips")


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=() if name in ("TypeScript", "Go module", "Maven") else FURTHER) for name in LAYOUTS],
)
def test_wrong_project_fails_at_its_line(name, capsys):
    write_files(LAYOUTS[name].with_result(is_right=False))
    _status, result = simulate(capsys, LAYOUTS[name].main)
    failure = result["failure"]
    assert (failure["rule"], Path(failure["file"]).stem.lower(), failure["line"]) == ("exception", "rule", RULE_LINE)
    assert Path(failure["file"]).is_file()


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name == "ES modules" else FURTHER) for name in LAYOUTS]
)
def test_right_project_passes_alone_and_as_a_folder(name, capsys):
    write_files({f"lab/{file}": text for file, text in LAYOUTS[name].with_result(is_right=True).items()})
    status, result = simulate(capsys, f"lab/{LAYOUTS[name].main}")
    assert (status, result["failure"]) == (0, None)
    _status, result = simulate(capsys, "lab")
    assert [row["result"] for row in result["files"]] == ["passed"], result


@pytest.mark.parametrize(
    ("name", "delivery"),
    [CLASS_IN_CI, *(pytest.param(*each, marks=FURTHER) for each in CLASSES if each != CLASS_IN_CI)],
)
def test_class_of_projects_is_graded(name, delivery, capsys):
    hand_in(LAYOUTS[name], delivery)
    rows = simulate(capsys, "class")[1]["files"]
    assert [row["result"] for row in rows] == ["passed", "failed"], rows
    assert rows[1]["sentence"].partition(": ")[0].lower().startswith("rule.")
    assert rows[1]["sentence"].partition(": ")[0].endswith(f":{RULE_LINE}")


@pytest.mark.parametrize("name", LAYOUTS)
def test_each_student_gets_one_row_with_only_their_own_files(name):
    our_files = OurFiles(documents())
    for delivery in deliveries_of(LAYOUTS[name]):
        hand_in(LAYOUTS[name], delivery)
        entries = roster(read_class(["class"]), our_files)
        assert [len(entry.rivals) for entry in entries] == [0, 0], delivery
        for entry, student in zip(entries, ("ana", "bia"), strict=True):
            files = entry.file.helpers
            assert any(Path(file).stem.lower() == "rule" for file in files), delivery
            assert all(student in str(file.path.relative_to("class")) for file in files.values()), delivery
        shutil.rmtree("class")


def test_students_programs_for_two_exercises_are_told_apart_by_their_greetings(capsys):
    files = LAYOUTS["CommonJS"].with_result(is_right=True) | {"other.js": program("bully", "js")[1]}
    write_files({f"Ana_1_assignsubmission_file/{name}": text for name, text in files.items()})
    rows = simulate(capsys, ".")[1]["files"]
    assert sorted((row["exercise"], row["result"]) for row in rows) == [
        ("bully-election", "passed"),
        ("lamport", "passed"),
    ]
    [row] = simulate(capsys, ".", "--exercise", "lamport")[1]["files"]
    assert row["result"] == "passed"
    assert "ignored" in row["sentence"]


@pytest.mark.parametrize("name", LAYOUTS)
def test_folder_of_one_project_gets_one_row(name):
    write_files({f"lab/{file}": text for file, text in LAYOUTS[name].files.items()})
    entries = roster(read_class(["lab"]), OurFiles(documents()))
    assert [(entry.file is not None, entry.rivals) for entry in entries] == [(True, ())], [
        each.name for each in entries
    ]


def test_classmate_of_the_only_solver_keeps_a_row():
    files = LAYOUTS["Java folder"].with_result(is_right=True)
    write_files({f"class/ana/{name}": text for name, text in files.items()} | {"class/bia/Rule.java": "class Rule {}"})
    entries = roster(read_class(["class"]), OurFiles(documents()))
    assert [(entry.submission, entry.file is None) for entry in entries] == [("ana", False), ("bia", True)]


def test_file_named_in_a_class_folder_gets_no_classmates_module(capsys):
    files = LAYOUTS["CommonJS"].with_result(is_right=True)
    write_files({f"bia/{name}": text for name, text in files.items()})
    write_files({"ana/main.js": COMMONJS["main.js"].replace("./clock", "../bia/clock")})
    assert "Cannot find module" in simulate(capsys, "ana/main.js")[1]["failure"]["sentence"]


BULLY_JS = program("bully", "js")[1]
LAMPORT_JS = 'const { Node, runExercise } = require("./coreto.js");\nrunExercise("lamport", Node);\n'
BULLY_PY = 'from coreto import Node\nclass Mine(Node):\n    exercise = "bully-election"\n'
HIDDEN_NAME_JS = BULLY_JS.replace('"bully-election"', '"bully-" + "election"')


@pytest.mark.parametrize(
    ("files", "chosen"),
    [
        ({"bully_election_old.js": BULLY_JS, "lamport.js": LAMPORT_JS}, "bully_election_old.js"),
        ({"mine.js": '// runExercise("lamport", Old);\n' + BULLY_JS, "clock.js": LAMPORT_JS + "}"}, "mine.js"),
    ],
)
def test_program_for_another_exercise_is_no_rival(files, chosen):
    write_files({f"class/Ana_1_assignsubmission_file/{name}": text for name, text in files.items()})
    [entry] = roster(read_class(["class"]), OurFiles(documents()), EXERCISES["bully-election"])
    assert (entry.file.name.name, entry.rivals) == (chosen, ())


@pytest.mark.parametrize("source", [BULLY_JS, HIDDEN_NAME_JS], ids=["literal", "computed"])
def test_solutions_to_one_exercise_in_two_languages_are_rivals(source):
    write_files({"Ana_1_assignsubmission_file/a.py": BULLY_PY, "Ana_1_assignsubmission_file/a.js": source})
    our_files = OurFiles(documents())
    [row] = roster(read_class(["."]), our_files)
    graded = only_submission(roster(read_class(["."]), our_files, is_one_student=True), ProjectRules(), our_files)
    assert (len(row.rivals), len(graded.rivals)) == (1, 1)


@pytest.mark.parametrize("argument", ["lab/mine.js", "lab"])
def test_program_that_does_not_compile_fails_its_exercises_levels(argument, capsys):
    write_files({"lab/mine.js": BULLY_JS + "}"})
    assert simulate(capsys, argument, "--junit", "results.xml")[0] == 1
    assert 'name="1 a perfect network"' in Path("results.xml").read_text("utf-8")


COMPILE_ERRORS = {  # the files, of which the first is tested; and the error's file and words
    "Go in a folder of any name": (
        {
            "Ana Jr./Exercício 1/mine.go": program("bully", "go", {"func main() {": "func main() { helper()"})[1],
            "Ana Jr./Exercício 1/helper.go": "package main\n\nfunc helper() { missing() } // blamed\n",
        },
        "Ana Jr./Exercício 1/helper.go",
        "undefined: missing",
    ),
    "Java beside an unrelated Node": (
        {
            "Bully.java": program("bully", "java", {'role = "waiting";': "role = 3; // blamed"})[1],
            "Lists.java": "class Node { Node next; }",
        },
        "Bully.java",
        "int cannot be converted to String",
    ),
    "Java without a symbol": (
        {"Bully.java": program("bully", "java", {'role = "waiting";': "votso = 1; // blamed"})[1]},
        "Bully.java",
        "cannot find symbol: variable votso",
    ),
}


@pytest.mark.parametrize("case", marked(COMPILE_ERRORS, FURTHER, but=["Go in a folder of any name"]))
def test_compile_error_is_quoted_with_its_file_and_line(case, capsys):
    files, file, words = COMPILE_ERRORS[case]
    write_files(files)
    failure = simulate(capsys, next(iter(files)))[1]["failure"]
    line = files[file].partition("// blamed")[0].count("\n") + 1
    assert (Path(failure["file"]), failure["line"]) == (Path(file), line), failure
    assert failure["sentence"].endswith(words)


@pytest.mark.parametrize(
    ("first_line", "rule"), [("let x = ;", "syntax"), ('require("./token.json");', NOT_JUDGED)], ids=["other", "needed"]
)
def test_unreadable_file_takes_the_verdict_only_if_it_is_missed(first_line, rule, capsys):
    write_files({"mine.js": first_line + BULLY_JS, "token.json": "0" * 300_000, "d.json": "0" * 300_000})
    failure = simulate(capsys, "mine.js")[1]["failure"]
    assert (failure["rule"], "d.json" in failure["sentence"]) == (rule, False)


def test_code_after_the_call_that_runs_the_exercise_disturbs_no_run(capsys):
    write_files({"mine.js": BULLY_JS + "leftover();"})
    assert simulate(capsys, "mine.js")[1]["failure"] is None


THIRD_PARTY = {
    "a.js": 'require("./coreto.js");\n\nrequire("left-pad");\nrunExercise("lamport");',
    "a.mjs": 'import "./coreto.js";\n\nimport pad from "left-pad";\nrunExercise("lamport");',
    "a.go": 'package main\n\nimport "github.com/google/uuid"\nfunc main() { uuid.New(); RunExercise[any]("", nil) }',
    "A.java": "import java.util.*;\n\nimport com.google.gson.Gson;\nclass A {}",
}


@pytest.mark.parametrize("name", [pytest.param(name, marks=() if "js" in name else FURTHER) for name in THIRD_PARTY])
def test_third_party_package_is_named_at_its_import(name, capsys):
    write_files({name: THIRD_PARTY[name]})
    failure = simulate(capsys, name)[1]["failure"]
    assert (failure["rule"], failure["line"]) == ("import", 3), failure
    assert "can't use third-party packages" in failure["sentence"]


@pytest.mark.parametrize(
    "name", ["ES modules", *(pytest.param(name, marks=FURTHER) for name in ("TypeScript", "Go folder", "Maven"))]
)
def test_syntax_error_in_another_file_is_shown_there(name, capsys):
    write_files({file: text.replace("RESULT", "= 1") for file, text in LAYOUTS[name].files.items()})
    failure = simulate(capsys, LAYOUTS[name].main)[1]["failure"]
    assert (failure["rule"], Path(failure["file"]).stem.lower(), failure["line"]) == ("syntax", "rule", RULE_LINE)


LIBRARIES = {  # the teacher's file, and a solution that uses it
    "js": {
        "base.js": 'exports.Base = class extends require("./coreto.js").Node {\n'
        "  onRequest({ number }) { this.report({ number: number + 0 }); }\n};",
        "mine.js": 'require("./coreto.js").runExercise("echo", require("./base.js").Base);',
    },
    "go": {
        "base/base.go": 'package base\n\nimport "coreto"\n\ntype Base struct{ *coreto.Node }\n'
        "func (Base) OnStart() {}\nfunc (Base) OnTimer(string) {}\nfunc (Base) OnMessage(int, coreto.Values) {}\n"
        'func (b Base) OnRequest(r coreto.Values) { b.Report(coreto.Values{"number": r.Int("number") + 0}) }\n',
        "mine.go": 'package main\n\nimport "solution/base"\n\n'
        'func main() { RunExercise("echo", func(n *Node) Handlers[Values] { return base.Base{n} }) }\n',
    },
    "java": {
        "course/Base.java": "package course;\npublic class Base extends Node {\n"
        '  public void onRequest(Values r) { report(Values.of("number", r.getInt("number") + 0)); }\n}',
        "Mine.java": "class Mine extends course.Base {\n"
        '  public static void main(String[] arguments) { runExercise("echo", Mine::new); }\n}',
    },
}


@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
def test_tasks_library_is_supplied_and_replaces_an_edited_copy(language, capsys):
    (library, library_text), (solution, text) = LIBRARIES[language].items()
    write_files(
        {
            "course/task.py": f"{ECHO_TASK}LIBRARY_FILES = [{library!r}]\n",
            f"course/{library}": library_text,
            f"class/ana/{solution}": text,
            f"class/bia/{solution}": text,
            f"class/bia/{library}": library_text.replace("+ 0", "+ 1"),
        }
    )
    rows = simulate(capsys, "class", "--exercise", "course/task.py")[1]["files"]
    assert [row["result"] for row in rows] == ["passed", "passed"], rows
    assert ["are ignored" in (row["sentence"] or "") for row in rows] == [False, True]
    assert main(["learn", "course/task.py", "--in", language.replace("js", "javascript")]) == 0
    assert Path(library).read_text("utf-8") == library_text


@pytest.mark.parametrize("value", ['["missing.go"]', '["../secret.js"]', '"base.js"', "[name]"])
def test_wrong_list_of_library_files_is_the_teachers_mistake(value, capsys):
    write_files({"course/task.py": f"{ECHO_TASK}LIBRARY_FILES = {value}\n", "secret.js": ""})
    assert main(["learn", "course/task.py", "--lang", "en"]) == 2
    assert "task.py:13: the exercise has a mistake" in capsys.readouterr().err


def test_handlers_and_checks_may_be_annotated_with_undefined_names(capsys):
    solution = "from coreto import Node\nclass Echo(Node):\n    def on_request(self, request: Later) -> Never:\n"
    solution += "        self.report(**request)\n"
    write_files({"task.py": ECHO_TASK.replace("check_end(run)", "check_end(run: Run)"), "mine.py": solution})
    assert simulate(capsys, "mine.py", "--exercise", "task.py")[0] == 0
