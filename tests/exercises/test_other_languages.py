"""Solutions in JavaScript, Go and Java pass and fail as their twins in Python do."""

import json
import os
import shutil
import sys
from pathlib import Path

import psutil
import pytest

from coreto.cli import main
from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.explaining.explanation import Explanation
from coreto.exercises.trace import FailureError
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
from tests.exercises.twins import FILES, SOLUTIONS, program
from tests.exercises.two_part_lab import write_files

pytestmark = [pytest.mark.processes, pytest.mark.needs("node", "go", "javac")]

LANGUAGES = ["js", "go", "java"]
FURTHER = pytest.mark.nightly("the same in a further language, or with more seeds")


def first_failure(path, source, seeds=range(200), **options):
    """Return the explanation of the first level that fails, or None."""
    try:
        with WorkerPool(path, source, **options) as pool:
            for level in range(1, len(pool.exercise.levels) + 1):
                if failed := pool.test_level(level, seeds):
                    return Explanation(path, source, failed.failure, failed)
    except FailureError as error:
        return Explanation(path, source, error.failure)
    return None


@pytest.mark.parametrize(
    ("name", "language", "seed_count"),
    [
        ("bully", "js", 2),  # other tests here have it in Go and in Java
        *(("chat", language, 1) for language in LANGUAGES),
        *(pytest.param(name, language, 40, marks=FURTHER) for name in FILES for language in LANGUAGES),
    ],
)
def test_right_solution_passes_every_level(name, language, seed_count):
    explanation = first_failure(*program(name, language), range(seed_count))
    assert explanation is None, explanation.text()


# For each bug: the solution, and the edits that plant it in Python, JavaScript, Go and Java.
BUGS = {
    "no OK": (
        "bully",
        {'self.send(sender, {"type": "OK"})': "pass"},
        {'this.send(sender, { type: "OK" });': ""},
        {'b.Send(sender, Message{"OK"})': ""},
        {'send(sender, Values.of("type", "OK"));': ""},
    ),
    "ignores silence": (
        "bully",
        {'name == "silence"': 'name == "never"'},
        {'name === "silence"': 'name === "never"'},
        {'name == "silence"': 'name == "never"'},
        {'name.equals("silence")': 'name.equals("never")'},
    ),
    "unknown receiver": (
        "bully",
        {'self.send(sender, {"type": "OK"})': 'self.send(9, {"type": "OK"})'},
        {"this.send(sender,": "this.send(9,"},
        {"b.Send(sender,": "b.Send(9,"},
        {"send(sender,": "send(9,"},
    ),
    "wrong report": (
        "bully",
        {"self.report(coordinator=self.id)": "self.report(leader=self.id)"},
        {"coordinator: this.id": "leader: this.id"},
        {'"coordinator": b.ID': '"leader": b.ID'},
        {'"coordinator", id': '"leader", id'},
    ),
    "exception": (
        "bully",
        {'self.role = "waiting"': "self.role = self.peers[9]"},
        {'this.role = "waiting";': "this.role = this.peers[9].name;"},
        {'b.role = "waiting"': "b.ID = b.Peers[9]"},
        {'role = "waiting";': "peers.get(9);"},
    ),
    "flood": (
        "bully",
        {"HEARTBEAT_SECONDS = 0.3": "HEARTBEAT_SECONDS = 0"},
        {'"heartbeat", 0.3': '"heartbeat", 0'},
        {'"heartbeat", 0.3': '"heartbeat", 0'},
        {'"heartbeat", 0.3': '"heartbeat", 0'},
    ),
    "no deduplication": (
        "chat",
        {'elif text not in [entry["text"] for entry in self.log]:': "else:"},
        {"else if (!this.texts(this.log.length).includes(text))": "else"},
        {"else if !c.has(text, len(c.log))": "else"},
        {"else if (!texts(log.size()).contains(text))": "else"},
    ),
    "never commits": (
        "chat",
        {"self.is_majority(copies) and self.epoch_before(length) == self.epoch": "False"},
        {"this.isMajority(copies) && this.epochBefore(length) === this.epoch": "false"},
        {"c.isMajority(copies) && c.epochBefore(length) == c.epoch": "copies < 0"},
        {"isMajority(copies) && epochBefore(length) == epoch": "copies < 0"},
    ),
    "stale votes": (
        "chat",
        {"if is_up_to_date and ": "if "},
        {"if (isUpToDate && ": "if ("},
        {"if isUpToDate && ": "if (isUpToDate || true) && "},
        {"if (isUpToDate && ": "if ("},
    ),
    # Each node has its own log there, so only the crashes and the earlier runs can give it away.
    "global log": (
        "chat",
        {
            'self.load("log", [])': "LOGS[self.id] = LOGS.get(self.id) or []",
            "HEARTBEAT_SECONDS =": "LOGS = {}\nHEARTBEAT_SECONDS =",
        },
        {
            'this.load("log", [])': "logs[this.id] ??= []",
            "this.log = [...this.log.slice(0, start), ...entries];": "this.log.splice(start, Infinity, ...entries);",
            "class Chat": "const logs = {};\nclass Chat",
        },
        {
            'c.Load("log", &c.log)': "c.log = logs[c.ID]",
            "func (c *Chat) replicate() {": "func (c *Chat) replicate() {\n\tlogs[c.ID] = c.log",
            "type Chat struct": "var logs = map[int][]Entry{}\ntype Chat struct",
        },
        {
            'load("log", new ArrayList<>())': "LOGS.computeIfAbsent(id, key -> new ArrayList<>())",
            "private int epoch,": "static Map<Integer, List<Values>> LOGS = new HashMap<>(); private int epoch,",
        },
    ),
}
IN_CI = {("no OK", "js"), ("exception", "go"), ("global log", "js"), ("wrong report", "java")}


@pytest.mark.parametrize(
    ("bug", "language"),
    [pytest.param(bug, each, marks=() if (bug, each) in IN_CI else FURTHER) for bug in BUGS for each in LANGUAGES],
)
def test_planted_bug_fails_by_the_same_rule_as_in_python(bug, language):
    name, python_edits, *edits = BUGS[bug]
    twin = first_failure(*program(name, "py", python_edits))
    explanation = first_failure(*program(name, language, edits[LANGUAGES.index(language)]))
    assert explanation.failure.rule == twin.failure.rule, explanation.text()
    assert bool(explanation.steps) == bool(twin.steps)
    assert (explanation.location is None) <= (twin.location is None or bug in ("flood", "global log"))


GLOBAL_COUNT = """const { Node, runExercise } = require("./coreto.js");
const starts = {};
class Clock extends Node {
  onStart() {
    starts[this.id] = this.load("started") ? (starts[this.id] ?? 0) + 1 : 1;
    this.store({ started: starts[this.id] });
    this.clock = this.load("clock", 0);
  }
  onRequest({ to, text }) {
    this.store({ clock: ++this.clock });
    this.send(to, { text, clock: this.clock });
    this.report({ sent: text, clock: this.clock });
  }
  onMessage(sender, { text, clock }) {
    this.clock = Math.max(this.clock, clock) + 1;
    this.store({ clock: this.clock });
    this.report({ received: text, clock: this.clock });
  }
}
runExercise("lamport", Clock);
"""
GLOBAL_CLOCK = """const { Node, runExercise } = require("./coreto.js");
const clocks = {};
class Clock extends Node {
  onStart() {
    clocks[this.id] = this.load("started") ? (clocks[this.id] ?? 0) : 0;
    this.store({ started: true });
  }
  onRequest({ to, text }) {
    this.send(to, { text, clock: ++clocks[this.id] });
    this.report({ sent: text, clock: clocks[this.id] });
  }
  onMessage(sender, { text, clock }) {
    clocks[this.id] = Math.max(clocks[this.id], clock) + 1;
    this.report({ received: text, clock: clocks[this.id] });
  }
}
runExercise("lamport", Clock);
"""
GLOBAL_LOG = {
    'this.load("log", [])': 'this.load("started") ? logs[this.id] : (logs[this.id] = [])',
    "this.committed = 0;": "this.committed = 0; this.store({ started: 1 });",
    "this.log = [...this.log.slice(0, start), ...entries];": "this.log.splice(start, Infinity, ...entries);",
    "class Chat": "const logs = {};\nclass Chat",
}


@pytest.mark.parametrize(
    "source",
    [
        pytest.param(GLOBAL_COUNT, id="count of starts"),
        pytest.param(GLOBAL_CLOCK, id="clock, which a message repairs"),
        pytest.param(program("chat", "js", GLOBAL_LOG)[1], id="chat", marks=pytest.mark.nightly("longer runs")),
    ],
)
def test_global_that_only_outlives_a_crash_is_found(source):
    assert first_failure(Path("mine.cjs"), source, range(6)).failure.rule == "shared-state"


MAP_ORDER = {
    'Type string `json:"type"`': "Type string",
    'b.Send(peer, Message{"COORDINATOR"})': 'b.Send(peer, Values{"Type": "COORDINATOR", "any": anyOf(peers)})',
    "func main": "func anyOf(set map[int]bool) int {\nfor k := range set {\nreturn k\n}\nreturn 0\n}\nfunc main",
}


@pytest.mark.parametrize(
    ("language", "first_line", "edits"),
    [
        pytest.param("go", "", MAP_ORDER, id="messages depend on a map's order"),
        pytest.param("java", "package trabalho;", {}, id="package without its folder", marks=FURTHER),
    ],
)
def test_program_with_a_harmless_habit_passes(language, first_line, edits):
    path, source = program("bully", language, edits)
    explanation = first_failure(path, first_line + source, range(2))
    assert explanation is None, explanation.text()


WAITING = {"js": 'this.role = "waiting";', "go": 'b.role = "waiting"', "java": 'role = "waiting";'}
MISTAKES = {
    "syntax": ("this.role = = 1;", "b.role = 1", "role = 1;"),
    "endless-loop": ("for (;;);", "for {}", "while (id > 0);"),
    "flood": ("for (;;) this.send(1, {});", "for { b.Send(1, Values{}) }", "while (id > 0) send(1, Values.of());"),
    "memory": (
        "for (const all = []; ; ) all.push(Buffer.alloc(1e7, 1));",
        "for all := []byte{1}; ; { all = append(all, all...) }",
        "for (var all = new java.util.ArrayList<byte[]>(); id > 0; ) all.add(new byte[10000000]);",
    ),
    "no-answer": (
        'require("fs").readSync(0, Buffer.alloc(1));',
        "for { coretoSleep() }",
        "new java.util.Scanner(System.in).next();",
    ),
    "protocol": ('console.log("@coreto oops");', 'println("@coreto oops")', 'System.out.println("@coreto oops");'),
    "exception": ("process.exit(7);", "var deeper func(); deeper = func() { deeper() }; deeper()", "System.exit(7);"),
}


@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
@pytest.mark.parametrize(
    "rule", [pytest.param(rule, marks=FURTHER if rule == "no-answer" else ()) for rule in MISTAKES]
)
def test_bad_program_gets_one_clear_error_and_leaves_no_process(rule, language):
    mistake = MISTAKES[rule][LANGUAGES.index(language)]
    edits = {WAITING[language]: mistake.replace("coretoSleep()", "time.Sleep(time.Hour)")}
    edits |= {"package main\n": 'package main; import "time"\n'} if "coretoSleep" in mistake else {}
    path, source = program("bully", language, edits)
    children = psutil.Process().children(recursive=True)
    limits = Limits(handler_seconds=1.0 if rule == "endless-loop" else 3.0, memory_mib=400)
    explanation = first_failure(path, source, range(1), limits=limits)
    assert explanation.failure.rule == rule, explanation.text()
    if rule in ("syntax", "endless-loop", "flood"):
        assert explanation.location.code == mistake
    assert psutil.Process().children(recursive=True) == children


@pytest.fixture
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.usefixtures("_folder")
@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
def test_failure_shows_variables_lines_and_what_the_program_prints(language, capfd):
    printing = {
        "js": {'this.send(sender, { type: "OK" });': 'process.stdout.write("olá");'},
        "go": {'b.Send(sender, Message{"OK"})': 'print("olá")'},
        "java": {'send(sender, Values.of("type", "OK"));': 'System.out.print("olá");'},
    }
    path, source = program("bully", language, printing[language])
    write_files({path.name: source})
    assert main(["simulate", path.name, "--seeds", "0", "--lang", "en", "--page", "a.html"]) == 1
    output = capfd.readouterr().out
    line = next(
        number for number, text in enumerate(source.split("\n"), 1) if "eport(" in text and "sender" not in text
    )
    assert "] olá\n" in output
    assert 'role = "coordinator"' in output
    assert f"line {line}: report(coordinator=1)" in output
    assert "coordinator" in Path("a.html").read_text("utf-8")


@pytest.mark.usefixtures("_folder")
@pytest.mark.parametrize(
    ("name", "language"),
    [
        pytest.param(name, language, marks=() if name == "lamport" else FURTHER)
        for name in EXERCISES
        for language in ("javascript", "go", "java")
    ],
)
def test_starter_runs_and_fails_by_its_exercises_judge(name, language, capsys):
    assert main(["learn", name, "--in", language, "--json"]) == 0
    file = json.loads(capsys.readouterr().out)["file"]
    assert len(list(Path().iterdir())) == 2
    assert main(["simulate", file, "--seeds", "0-1", "--json"]) == 1
    result = json.loads(capsys.readouterr().out)
    assert (result["exercise"], result["failure"]["level"], result["failure"]["line"]) == (name, 1, None)


@pytest.mark.usefixtures("_folder")
def test_teachers_task_gets_a_starter_too(capsys):
    shutil.copy(SOLUTIONS.parent / "en/exercises/two_phase_commit.py", "task.py")
    assert main(["learn", "task.py", "--in", "javascript", "--json"]) == 0
    file = json.loads(capsys.readouterr().out)["file"]
    assert main(["simulate", file, "--exercise", "task.py", "--seeds", "0-1", "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["failure"]["rule"].startswith("check_end")


@pytest.mark.usefixtures("_folder")
def test_class_mixes_languages_in_the_sandbox(tmp_path, capsys):
    prying = f'if (require("fs").existsSync({json.dumps(str(tmp_path / "grades.csv"))})) throw Error("seen");\n'
    write_files(
        {
            "grades.csv": "",
            "class/ana/mine.js": prying * (sys.platform == "linux") + program("bully", "js")[1],
            "class/ana/page.js": "document.title = 'no solution';",
            "class/bia/mine.go": program("bully", "go", BUGS["no OK"][3])[1],
            "class/caio/Renamed.java": program("bully", "java")[1],
            "class/dora/mine.py": program("bully", "py", {"ANSWER_SECONDS = 0.2": "ANSWER_SECONDS = 0.3"})[1],
        }
    )
    assert main(["simulate", "class", "--seeds", "0-1", "--level", "1", "--json", "--junit", "class.xml"]) == 1
    rows = json.loads(capsys.readouterr().out)["files"]
    assert [(row["hand_in"], row["result"]) for row in rows] == [
        ("ana", "passed"),
        ("bia", "failed"),
        ("caio", "passed"),
        ("dora", "passed"),
    ]
    assert Path("class.xml").read_text("utf-8").count("<failure") == 1


@pytest.mark.usefixtures("_folder")
def test_missing_tool_is_named_and_gives_no_verdict(monkeypatch, capsys):
    write_files({"mine.go": program("bully", "go")[1]})
    monkeypatch.setenv("PATH", os.devnull)
    assert main(["simulate", "mine.go", "--lang", "en"]) == 3
    assert "go is not in the PATH. Install Go" in capsys.readouterr().out


@pytest.mark.usefixtures("_folder")
def test_any_program_runs_with_its_command_even_without_lines_and_variables(capsys):
    write_files(
        {
            "mine.txt": """
import json, sys
print("@coreto", json.dumps({"protocol": 1, "exercise": "bully-election"}), flush=True)
for event in map(json.loads, sys.stdin):
    report = {"action": "report", "result": {"coordinator": event["node"]}}
    print("@coreto", json.dumps({"actions": [report]}), flush=True)
"""
        }
    )
    assert main(["simulate", "mine.txt", "--run", f'"{sys.executable}" mine.txt', "--lang", "en"]) == 1
    output = capsys.readouterr().out
    assert "report(coordinator=1)" in output
    assert "line 0" not in output
    assert "--run" in output


@pytest.mark.usefixtures("_folder")
def test_file_in_another_language_is_told_to_pass_its_command(capsys):
    write_files({"lamport.pl": "my $clock = 0;\n"})
    assert main(["simulate", "lamport.pl", "--lang", "en"]) != 0
    assert "--run" in "".join(capsys.readouterr())
