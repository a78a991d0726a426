"""Values keep their types in Go and Java, diagrams show what a student wrote, and real-time habits are named."""

import pytest

from coreto.cli import main
from tests.exercises.quick_runs import ECHO_TASK, simulate
from tests.exercises.two_part_lab import write_files

pytestmark = [pytest.mark.processes, pytest.mark.needs("node", "go", "javac")]

FURTHER = pytest.mark.nightly("the same in a further language or form")
GO = """package main

import ("fmt"; "log"; "sync"; "time")

var _, _, _, _ = fmt.Sprint, log.Print, sync.NewCond, time.Second

type Echo struct { *Node; %(fields)s }
func (e *Echo) OnStart() {}
func (e *Echo) OnTimer(string) { %(timer)s }
func (e *Echo) OnRequest(request Values) {
	%(request)s
}
func (e *Echo) OnMessage(sender int, message any) { %(message)s }
func main() { RunExercise[any]("echo", func(n *Node) Handlers[any] { return &Echo{Node: n} }, %(kinds)s) }
%(more)s
"""
JAVA = """import java.util.*;
import java.util.concurrent.*;

public class Echo extends Node {
    %(fields)s
    static void check(boolean isTrue) { if (!isTrue) throw new AssertionError(); }
    public static void main(String[] arguments) { runExercise("echo", Echo::new); }

    public void onTimer(String name) { %(timer)s }
    public void onRequest(Values request) {
        %(request)s
    }
    %(more)s
}
"""
JAVASCRIPT = """const { Node, runExercise } = require("./coreto.js");
%(more)s
class Echo extends Node {
  %(fields)s




  onTimer() { %(timer)s }
  onRequest(request) {
    %(request)s
  }
}
runExercise("echo", Echo);
"""
TEMPLATES = {"go": GO, "java": JAVA, "js": JAVASCRIPT}
REQUEST_LINE = 11


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def echo(language, **parts):
    """Write a solution to the echo task, and return the arguments that test it."""
    empty = dict.fromkeys(("fields", "timer", "request", "message", "kinds", "more"), "")
    write_files({"task.py": ECHO_TASK, f"Echo.{language}": TEMPLATES[language] % (empty | parts)})
    return f"Echo.{language}", "--exercise", "task.py"


def test_java_sends_stores_and_loads_each_type_as_it_was(capsys):
    types = """
        enum Role { FOLLOWER, LEADER { } }
        record Entry(long term, Role role, Optional<String> text) {}
        static class Vote { final Object value; Vote(Object value) { this.value = value; } }
        static Values sample() {
            return Values.of("keys", new HashMap<>(Map.of(1, 2L)), "set", Set.of(3), "longs", List.of(4L),
                "sorted", new TreeMap<>(Map.of(Role.LEADER, 0.5f)), "role", Role.LEADER,
                "roles", EnumSet.of(Role.LEADER), "letter", 'x',
                "log", List.of(new Entry(1, Role.LEADER, Optional.of("é"))), "maps", List.of(Map.of("a", 1)));
        }
        void onMessage(int sender, Vote vote) {
            check(vote.value.equals(sample()));
            store(sample());
            send(1, new Entry(7, null, Optional.empty()));
        }
        void onMessage(int sender, Entry entry) { send(2, sample()); }
        public void onMessage(int sender, Values message) {
            check(message.equals(sample()) && message.get("role", Role.class) == Role.LEADER);
            List<Integer> set = message.getList("set");
            List<String> roles = message.getList("roles");
            List<Values> maps = message.getList("maps");
            check(set.get(0) == 3 && roles.contains(message.getString("role")) && maps.get(0).getInt("a") == 1);
            check(message.getValues("keys").getInt("1") == 2);
            report(Values.of("number", 7L));
        }
        public void onStart() {
            if (load("role", null) == null) store(sample());
            for (String name : sample().keySet()) check(sample().get(name).equals(load(name, null)));
            Map<Integer, Long> keys = load("keys", new HashMap<>());
            TreeSet<Integer> set = load("set", new TreeSet<>());
            check(keys.get(1) == 2L && set.first() == 3 && load("role", "").equals("LEADER"));
        }"""
    words = echo("java", request="send(2, new Vote(sample()));", more=types)
    assert main(["simulate", *words, "--seeds", "0-3"]) == 0, capsys.readouterr().out


LONG_MESSAGES = {
    "java": {
        "fields": r"""Values sample() {
            return Values.of("a\"é", "\\ão\n\u0001\"😀".repeat(1200), "numbers",
                Arrays.asList(0, -7, Long.MIN_VALUE, Long.MAX_VALUE, -0.5, 1e-9, 2e30, null, true, false));
        }""",
        "request": "send(2, sample());",
        "more": """public void onMessage(int sender, Values message) {
            check(message.equals(sample()) && now() >= 0);
            report(Values.of("number", 7));
        }""",
    },
    "js": {
        "more": r"""const sample = { 'a"é': '\\ão\n\u0001"😀'.repeat(1200), numbers: [0, -7, -0.5, 1e-9, null] };""",
        "request": "this.send(2, sample);",
        "fields": """onMessage(sender, message) {
            require("node:assert").deepStrictEqual(message, sample);
            this.report({ number: 7 });
        }""",
    },
}


@pytest.mark.parametrize("language", ["js", pytest.param("java", marks=FURTHER)])
def test_long_message_with_escapes_and_extreme_numbers_arrives_unchanged(language, capsys):
    words = echo(language, **LONG_MESSAGES[language])
    assert main(["simulate", *words, "--seeds", "0-1"]) == 0, capsys.readouterr().out


GO_KINDS = {
    "more": "type Ask struct{ Number int }\ntype Answer struct{ Numbers []int }",
    "request": 'e.Send(2, Ask{request.Int("number")})',
    "message": "switch m := message.(type) { case Ask: e.Send(1, &Answer{[]int{m.Number}});"
    ' case *Answer: e.Report(Values{"number": m.Numbers[0]}); m.Numbers[0]++ }',
}


def test_go_message_arrives_as_its_own_type(capsys):
    assert simulate(capsys, *echo("go", kinds="Ask{}, &Answer{}", **GO_KINDS))[1]["failure"] is None


SHOWN = {
    "js": {
        "more": 'class Logger { level = "noise"; } class Box { #inner = 5; }',
        "fields": "#role; #box; out = new Logger(); #answer() { this.report({ number: 8 }); }",
        "request": 'this.#role = Symbol("Leader"); this.#box = new Box(); this.#answer();',
    },
    "go": {
        "more": "type Role int\nconst (Follower Role = iota; Leader)\n"
        'func (e *Echo) answer() { e.Report(Values{"number": 8}) }',
        "fields": "role Role; out *log.Logger; lock sync.Mutex; box struct{ inner int }",
        "request": 'e.role, e.out, e.box.inner = Leader, log.New(nil, "noise", 0), 5; e.answer()',
    },
    "java": {
        "more": 'enum Role { Leader } class Box { private int inner = 5; } class MyLogger { String level = "noise"; }'
        ' void answer() { report(Values.of("number", 8)); }',
        "fields": "private Role role; private Box box; MyLogger out = new MyLogger();",
        "request": "role = Role.Leader; box = new Box(); answer();",
    },
}


@pytest.mark.parametrize("language", ["js", "go", pytest.param("java", marks=FURTHER)])
def test_diagram_has_private_fields_enum_names_and_callers_but_no_logger(language, capsys):
    assert main(["simulate", *echo(language, **SHOWN[language]), "--seeds", "0-1", "--lang", "en"]) == 1
    output = capsys.readouterr().out
    assert 'role = "Leader"' in output
    assert 'inner": 5' in output
    assert f"{REQUEST_LINE}→" in output
    assert "noise" not in output
    assert "lock" not in output


STRAY_ACTIONS = [
    ("js", "Promise.resolve().then(() => this.send(2, {}));", "promise"),
    ("js", "(async () => { await null; this.send(2, {}); })();", "promise"),
    ("js", "setImmediate(() => this.send(2, {}));", "callback"),
    ("go", "go e.Send(2, request)", "goroutine"),
    pytest.param("go", "go func() { time.Sleep(time.Second / 5); e.Send(2, request) }()", "goroutine", marks=FURTHER),
    pytest.param("java", "new Thread(() -> send(2, request)).start();", "thread", marks=FURTHER),
    pytest.param("java", "CompletableFuture.runAsync(() -> send(2, request));", "thread", marks=FURTHER),
    pytest.param(
        "java",
        "Executors.newScheduledThreadPool(1).schedule(() -> send(2, request), 200, TimeUnit.MILLISECONDS);",
        "thread",
        marks=FURTHER,
    ),
]


@pytest.mark.parametrize(("language", "code", "word"), STRAY_ACTIONS)
def test_action_from_outside_its_handler_fails_at_its_line(language, code, word, capsys):
    failure = simulate(capsys, *echo(language, request=code))[1]["failure"]
    assert (failure["rule"], failure["line"]) == ("concurrency", REQUEST_LINE), failure
    assert word in failure["sentence"]


LOGGING = {
    "js": "Promise.resolve().then(() => console.log(new Date())); this.report(request);",
    "go": 'go log.Print(time.Now()); e.Report(Values{"number": 7})',
    "java": "new Thread(() -> System.out.println(System.nanoTime())).start(); report(request);",
}


@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
def test_logging_the_time_in_the_background_passes_without_a_warning(language, capsys):
    status, result = simulate(capsys, *echo(language, request=LOGGING[language]))
    assert (status, result["warnings"]) == (0, []), result


OWN_RANDOMNESS = {
    "js": "this.store({ salt: crypto.randomUUID() });",
    "java": 'store(Values.of("salt", java.util.random.RandomGenerator.of("L64X128MixRandom").nextInt()));',
}


@pytest.mark.parametrize("language", ["js", pytest.param("java", marks=FURTHER)])
def test_own_randomness_is_not_blamed_on_a_logged_time(language, capsys):
    status, result = simulate(capsys, *echo(language, request=OWN_RANDOMNESS[language] + LOGGING[language]))
    assert (status, result["warnings"]) == (0, []), result


def test_order_of_a_go_map_is_not_blamed_on_a_logged_time(capsys):
    request = """log.Print(time.Now()); seen, keys := map[int]bool{}, []int{}
        for key := 0; key < 99; key++ { seen[key] = true }
        for key := range seen { keys = append(keys, key) }
        e.Store(Values{"keys": keys}); e.Report(request)"""
    status, result = simulate(capsys, *echo("go", request=request))
    assert (status, result["warnings"]) == (0, []), result


DEADLINES = {
    "js": {
        "request": 'this.deadline = performance.now() + 1000; this.setTimer("check", 2);',
        "timer": "if (performance.now() > this.deadline) this.report({ number: 7 });",
    },
    "go": {
        "fields": "deadline time.Time",
        "request": 'e.deadline = time.Now().Add(time.Second); e.SetTimer("check", 2)',
        "timer": 'if time.Now().After(e.deadline) { e.Report(Values{"number": 7}) }',
    },
    "java": {
        "fields": "long deadline;",
        "request": 'deadline = System.currentTimeMillis() + 1000; setTimer("check", 2);',
        "timer": 'if (System.currentTimeMillis() > deadline) report(Values.of("number", 7));',
    },
}


@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
def test_failure_that_depends_on_the_real_clock_names_it(language, capsys):
    sentence = simulate(capsys, *echo(language, **DEADLINES[language]))[1]["failure"]["sentence"]
    assert f"Echo.{language}:9 reads the real clock" in sentence


def test_real_clock_is_named_if_a_wrong_value_comes_from_it(capsys):
    _status, result = simulate(capsys, *echo("js", request="this.report({ number: new Date().getTime() });"))
    assert f"Echo.js:{REQUEST_LINE} reads the real clock" in result["failure"]["sentence"]


def test_real_clock_is_named_despite_own_randomness(capsys):
    parts = DEADLINES["js"] | {"request": DEADLINES["js"]["request"] + OWN_RANDOMNESS["js"]}
    assert "Echo.js:9 reads the real clock" in simulate(capsys, *echo("js", **parts))[1]["failure"]["sentence"]


def test_go_solution_may_add_methods_to_the_librarys_types(capsys):
    methods = """func (n *Node) Answer(number int) { n.Report(Values{"number": number}) }
const path = "number" // which the library must not take for an import
func (v Values) Number() int { return v.Int(path) }"""
    status, result = simulate(capsys, *echo("go", request="e.Answer(request.Number())", more=methods))
    assert status == 0, result


# The method puts the library into this package, so that its pipe can be replaced.
SLOW_PIPE = """func (n *Node) Answer() { n.Report(Values{"number": 8}) }
type slowPipe struct{}
func init() { coretoOutput = slowPipe{} }
func (slowPipe) Write(line []byte) (int, error) {
	fmt.Print(string(line[:20]))
	if coretoCurrent.isInspected && coretoActionCount > 0 && string(line[10:17]) == "actions" { time.Sleep(600e6) }
	return fmt.Print(string(line[20:]))
}"""


def test_go_reports_no_running_line_in_the_middle_of_a_reply(capsys):
    failure = simulate(capsys, *echo("go", request="e.Answer()", more=SLOW_PIPE))[1]["failure"]
    assert "That is another number" in failure["sentence"]


BAD_VALUES = {
    "js": ({"request": 'this.send(2, { text: "x".repeat(17e6) });'}, None, "limit of 16 MiB"),
    "go": (GO_KINDS | {"kinds": "&Answer{}"}, REQUEST_LINE, "main.Ask is not listed"),
    "java": (
        {"request": 'List<Integer> items = Values.of("items", List.of("a")).getList("items");'},
        REQUEST_LINE,
        'expected Integer, but got the String "a"',
    ),
}


@pytest.mark.parametrize("language", ["js", *(pytest.param(each, marks=FURTHER) for each in ("go", "java"))])
def test_value_of_a_wrong_size_or_type_fails_with_the_reason(language, capsys):
    parts, line, words = BAD_VALUES[language]
    failure = simulate(capsys, *echo(language, **parts))[1]["failure"]
    assert (failure["line"], words in failure["sentence"]) == (line, True), failure
