"""The optional parts of a task: clients, messages, nodes and faults."""

import pytest

from coreto.exercises.engine.simulation import simulate
from coreto.exercises.explaining.counterexample import notes
from coreto.exercises.judges.report_types import has_type
from coreto.exercises.planning.schedule import ClientStart, Crash, LinkEffect, LinkFault, Partition, Schedule
from coreto.exercises.tasks.exercise_file import EXERCISE_MISTAKE
from coreto.exercises.trace import FailureError, Send, StepKind
from coreto.texts import LANGUAGES
from tests.exercises.example_tasks import EXAMPLES, SOLUTIONS, TASKS, task_with
from tests.support.exercises import ROOT, diagram_of, edited, task_search
from tests.support.variants import split_seeds

ALL_FAULTS = ["losses", "delays", "duplicates", "long-partitions", "restarts", "permanent-crashes", "lossy-crashes"]
ECHO = """from coreto import Node
class Echo(Node):
    def on_request(self, request):
        if "id" in request:
            self.set_timer(request["id"], 1)
    def on_timer(self, name):
        self.report(id=name)
"""
BROADCAST = """from coreto import Node
class Broadcast(Node):
    def on_start(self):
        self.seen = []
    def on_request(self, request):
        self.on_message(None, request)
    def on_message(self, sender, message):
        if message not in self.seen:
            self.seen.append(message)
            for peer in self.peers:
                self.send(peer, message)
            self.report(**message)
"""
ALL_OR_NONE = """
have = {report.node for report in run.reports} & set(run.up)
if have and have != set(run.up):
    run.fail("only some have it")
"""


def runs_of(search, seeds):
    exercise = search.exercise
    for seed in seeds:
        for schedule in [*exercise.draw_schedules(1, seed), exercise.short_schedule(1, seed, 1)]:
            run = simulate(search.solution, exercise.judge(schedule))
            assert run.failure is None
            yield schedule, run


@pytest.mark.parametrize("seeds", split_seeds(2, 4))
@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("name", EXAMPLES)
def test_example_exercise_is_linked_from_the_manual_and_accepts_a_correct_solution(name, language, seeds):
    folder = ROOT / "docs" / language / "exercises"
    task = (folder / f"{name}.py").read_text("utf-8")
    assert f"]({name}.py)" in (folder / "larger-exercises.md").read_text("utf-8")
    search = task_search(SOLUTIONS[name], task)
    for level in range(1, len(search.exercise.levels) + 1):
        assert [search.test_seed(level, seed) for seed in seeds] == [None] * len(seeds)


@pytest.mark.parametrize(
    ("name", "edits", "level", "sentence"),
    [
        ("gossip", {'self.setup["neighbours"]': "self.peers"}, 1, "is not a neighbour"),
        ("gossip", {"if numbers:": "if True:"}, 1, "the budget is 90"),
        ("gossip", {"sorted(numbers)})": "sorted(numbers)}); numbers.clear()"}, 2, "never learned"),
        ("gossip", {"numbers=self.known": "numbers=[self.known]"}, 1, "self.report(numbers=list[int])"),
        ("gossip", {"def learn": "def report(self): pass\n    def learn"}, 1, "your own report"),
        ("gossip", {'self.on_timer("flush")': "self.store = {}"}, 1, "your own store"),
        ("gossip", {'self.on_timer("flush")': "self.setup()\n    def setup(self): pass"}, 1, "your own setup"),
        ("key_value", {"2 * len(replies)": "3 * len(replies) + 1"}, 2, "No order"),
        (
            "key_value",
            {'begin({**message, "phase": "update", "cell": newest}': 'finish(reply["id"], newest'},
            2,
            "No order",
        ),
        ("key_value", {"self.store(cells=self.cells)": "pass"}, 3, "No order"),
        ("key_value", {"self.set_timer(name, 0.5)": "pass"}, 2, "is still unanswered"),
    ],
)
def test_wrong_solution_fails_in_a_run_that_the_correct_one_passes(name, edits, level, sentence):
    source = edited(SOLUTIONS[name], edits)
    search = task_search(source, TASKS[name])
    failed = next(result for seed in range(200) if (result := search.test_seed(level, seed)))
    assert sentence in failed.failure.sentence
    assert failed.failure.is_late == (sentence == "is still unanswered")
    assert any(line.startswith("!") for line in diagram_of(failed, source))
    assert task_search(SOLUTIONS[name], TASKS[name]).inspect(failed.schedule) is None


def test_failure_diagram_shows_the_lost_message_when_the_final_read_misses_a_value():
    source = edited(SOLUTIONS["gossip"], {"sorted(numbers)})": "sorted(numbers)}); numbers.clear()"})
    failed = task_search(source, TASKS["gossip"]).test_seed(4, 0)
    assert "(lost)" in "".join(diagram_of(failed, source))


def test_failure_report_for_25_nodes_fits_80_columns_and_has_few_notes():
    source = edited(SOLUTIONS["gossip"], {"self.report(": "self.id == 19 or self.report("})
    failed = task_search(source, TASKS["gossip"]).test_seed(3, 0)
    assert failed.schedule.node_count == 25
    assert max(map(len, diagram_of(failed, source, 80))) <= 80
    assert len(notes(failed.run)) < 8


@pytest.mark.parametrize(
    ("timeout", "faults", "time", "answer"),
    [
        (None, (), 3.0, {"id": 7}),
        (5, (), 3.0, {"id": 7}),
        (None, (Crash(1.75, 3, 1.0),), 3.0, {"id": 7}),
        (0.5, (), 2.5, None),
        (None, (Crash(1.75, 1, 1.0),), 2.25, None),
        (None, (Crash(0.0, 1, 3.0),), 2.25, None),
    ],
)
def test_simulated_client_resumes_after_a_reply_a_timeout_or_a_node_crash(timeout, faults, time, answer):
    client = f"answer = yield 0.5, 1, {{'id': 7}}, {timeout}\nyield 0.5, 2, {{'got': answer and answer.data}}"
    search = task_search(ECHO, task_with(client=client))
    run = simulate(search.solution, search.exercise.judge(Schedule(0, 3, faults, clients=(ClientStart(1, 0),))))
    requests = [(step.time, step.subject) for step in run.steps if step.is_client_request and step.node == 2]
    assert (requests, run.failure) == ([(time, {"got": answer})], None)


@pytest.mark.parametrize("timeout", [0.5, 1.5], ids=["late answer", "unused timeout"])
def test_simulated_client_ignores_the_reply_or_timeout_of_its_previous_request(timeout):
    client = f"yield 0, 1, {{'id': 1}}, {timeout}\nanswer = yield 0, 1, {{'id': 2}}\nassert answer.data == {{'id': 2}}"
    assert task_search(ECHO, task_with(client=client)).test_seed(1, 0) is None


def test_final_requests_are_sent_to_live_nodes_ten_seconds_after_the_last_fault_or_event():
    requests = "yield 1, client(random)\nfor node in nodes: yield 'final', node, {'final': True}"
    check = """
final = [event for event in run.events if "final" in event.data]
times = [fault.end for fault in run.faults] + [event.time for event in run.events if event not in final]
assert [event.node for event in final] == run.up and final[0].time >= max(times, default=0) + 9.99
"""
    assert task_search(ECHO, task_with(ALL_FAULTS, requests, check_end=check)).test_level(1, range(20)) is None


@pytest.mark.parametrize(
    ("client", "words"),
    [
        ("yield 0, 9, {}", "(seconds, node, dict)"),
        ("yield 0, 1, {'id': 1}, -1", "sets the timeout"),
        ("yield 0, 1, {'id': 'a'}", 'Coreto uses "id" to match a request'),
        ("yield 0, 1, {}, 1", 'Coreto uses "id" to match a request'),
        ("while True: yield 0, 1, {}", "Make sure this loop ends"),
        ("for _ in range(6): yield 60, 1, {}", "Make sure this loop ends"),
        ("(yield 0, 1, {'id': 1}).data['x']", "KeyError"),
    ],
)
def test_bug_in_the_simulated_client_is_reported_as_an_exercise_error_with_its_line(client, words):
    with pytest.raises(FailureError, match=r"^task.py:5: ") as raised:
        task_search(ECHO, task_with(client=client)).test_seed(1, 0)
    assert raised.value.failure.rule == EXERCISE_MISTAKE
    assert words in str(raised.value)


def test_unseeded_randomness_in_a_client_is_an_exercise_error():
    with pytest.raises(FailureError, match="different requests"):
        task_search(ECHO, task_with(client="yield 0, 1, {'id': type(random)().getrandbits(60)}")).test_level(
            1, range(1)
        )


@pytest.mark.parametrize(("count", "limit", "most_down"), [(2, 1, 1), (5, None, 1), (5, 3, 3), (9, None, 3)])
def test_exercise_level_sets_the_node_count_and_which_nodes_can_crash(count, limit, most_down):
    level = {"faults": ALL_FAULTS, "nodes": count, "never_crash": [1], "max_permanent_crashes": limit}
    crashed, down_counts = set(), set()
    for schedule, run in runs_of(task_search(BROADCAST, task_with(level)), range(20)):
        assert schedule.node_count == count
        crashed |= {step.node for step in run.steps if step.kind is StepKind.CRASH}
        if not schedule.variant:
            down_counts.add(list({step.node: step.kind for step in run.steps}.values()).count(StepKind.CRASH))
    assert (crashed, max(down_counts)) == (set(range(2, count + 1)), most_down)


def test_node_gets_a_fresh_copy_of_its_setup_data_after_each_restart():
    source = f"{ECHO}    def on_start(self):\n        assert self.setup['ids'].pop() == self.id"
    task = task_with(["restarts"], "for node in nodes: yield 'setup', node, {'ids': [node]}")
    runs = list(runs_of(task_search(source, task), range(3)))
    assert any(step.kind is StepKind.RESTART for _schedule, run in runs for step in run.steps)


def test_custom_checks_see_the_lossy_links_but_not_a_nodes_messages_to_itself():
    source = edited(BROADCAST, {"in self.peers": "in [1, 2]"})
    check = "run.fail(f'{sorted(run.faults[0].links)} {[m.receiver for m in run.messages]}')"
    schedule = Schedule(0, 3, (LinkFault(0.5, 2.0, LinkEffect.LOSE, 1, None),), clients=(ClientStart(1.0, 0),))
    failed = task_search(source, task_with(check_end=check)).inspect(schedule)
    assert failed.failure.sentence.endswith("[(1, 2), (1, 3)] [2].")


def test_custom_checks_see_partitions_and_the_messages_lost_to_them():
    check = """
(fault,) = run.faults
assert (fault.kind, fault.time, fault.end, fault.links) == ("partition", 0.5, 2.5, {(1, 2), (2, 1)})
run.fail(str([(m.sender, m.receiver, m.time, m.size) for m in run.messages]), fault)
"""
    schedule = Schedule(0, 2, (Partition(0.5, 2.0, frozenset({1})),), clients=(ClientStart(1.0, 0),))
    failed = task_search(BROADCAST, task_with(check_end=check)).inspect(schedule)
    assert failed.failure.sentence.endswith("[(1, 2, 1.0, 5)].")
    assert diagram_of(failed, BROADCAST)[1].startswith("!")


@pytest.mark.parametrize(
    ("faults", "shapes"),
    [
        (["losses"], set()),
        (["long-partitions"], {(3, 3)}),
        (["losses", "long-partitions"], {(3, 3), (1, 2), (2, 1), (1, 1), (2, 2)}),
    ],
)
def test_long_partitions_can_be_one_way_or_single_link_only_in_levels_with_message_loss(faults, shapes):
    """A shape counts the senders and the receivers of the messages that are lost 29 s after the client starts."""
    client = "for pause, node in (29, 1), (0, 2), (0, 3): yield pause, node, {'id': node}"
    search = task_search(BROADCAST, task_with({"nodes": 3, "faults": faults}, client=client))
    seen = set()
    for schedule, run in runs_of(search, range(0, 80, 4)):
        sends = [(step.node, action) for step in run.steps for action in step.actions if isinstance(action, Send)]
        lost = [(sender, send.receiver) for sender, send in sends if send.is_lost]
        if lost and not schedule.strikes:
            seen.add(tuple(len(set(ends)) for ends in zip(*lost, strict=True)))
    assert seen == shapes


def test_broadcast_without_relaying_fails_only_if_crashes_lose_in_flight_messages():
    one_loop = edited(BROADCAST, {"in self.peers": "in [] if sender else self.peers"})
    clean, lossy = (task_with(["permanent-crashes", *more], check_end=ALL_OR_NONE) for more in ([], ["lossy-crashes"]))
    assert task_search(one_loop, clean).test_level(1, range(30)) is None
    assert task_search(BROADCAST, lossy).test_level(1, range(30)) is None
    failed = task_search(one_loop, lossy).test_level(1, range(30))
    assert "lost in the sender's crash" in "".join(diagram_of(failed, one_loop))


@pytest.mark.parametrize(("time", "faults", "peers"), [(0.1, ["losses"], "self.peers"), (0, [], "[]")])
def test_shrinking_a_failing_run_keeps_requests_that_any_solution_would_need(time, faults, peers):
    edits = {
        "self.seen = []": "self.seen, self.links = [], []",
        "in self.peers": "in self.links",
        "self.on_message(None, request)": f"self.on_message(0, request) if request else self.links.extend({peers})",
    }
    task = task_with(faults, f"yield {time}, 1, {{}}\nyield 1, 1, {{'id': 1}}", check_end=ALL_OR_NONE)
    failed = task_search(edited(BROADCAST, edits), task).test_level(1, range(30))
    assert (len(failed.schedule.requests), failed.schedule.has_faults) == (2, bool(faults))


def test_older_exercise_files_still_work_if_their_variables_clash_with_newer_api_names():
    task = task_with(requests="yield 1, 1, {'id': 1}") + "NODES = nodes = setup = faults = clients = never_crash = 'x'"
    source = f"{ECHO}    def setup(self): pass\n    def on_start(self): self.setup()"
    assert task_search(source, task).test_seed(1, 0) is None


@pytest.mark.parametrize(
    ("kind", "right", "wrong"),
    [(list[int], [1], [True]), (dict[str, list[float]], {"a": [1]}, {1: []}), (int | None, None, "1")],
)
def test_type_check_of_reported_values_includes_nested_values(kind, right, wrong):
    assert has_type(right, kind)
    assert not has_type(wrong, kind)


@pytest.mark.parametrize(
    ("kind", "value", "passes"),
    [
        ("list[tuple[int, str]]", [(1, "a"), [2, "b"]], True),
        ("list[tuple[int, str]]", [[1]], False),
        ("list[tuple[int, str]]", [["a", 1]], False),
        ("tuple[int, ...]", (1, 2, 3), True),
        ("tuple[int, ...]", (1, "a"), False),
    ],
)
def test_reporting_a_tuple_of_the_wrong_type_fails_at_the_line_of_the_report_call(kind, value, passes):
    task = edited(task_with(requests="yield 1, 1, {'id': 1}"), {'"id": int': f'"id": {kind}'})
    failed = task_search(edited(ECHO, {"id=name": f"id={value}"}), task).test_level(1, range(1))
    assert (failed and failed.run.failure.line) == (None if passes else 7)


@pytest.mark.parametrize("language", LANGUAGES)
def test_deadline_check_from_the_manual_fails_a_solution_that_reports_too_late(language):
    page = (ROOT / f"docs/{language}/exercises/larger-exercises.md").read_text("utf-8")
    check = next(block for block in page.split("```") if block.startswith("python\ndef check_report"))
    task = task_with() + check.removeprefix("python")
    assert task_search(ECHO, task).test_level(1, range(1)) is None
    run = task_search(edited(ECHO, {", 1)": ", 3)"}), task).test_level(1, range(1)).run
    assert not run.failure.is_late
    assert [step.time for step in run.failure.evidence] == [1, 4]
