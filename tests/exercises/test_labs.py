"""The ready labs: they accept correct solutions, reject wrong ones, and are found by name."""

import ast
import json
import re
import shutil
from pathlib import Path

import pytest

from coreto import assert_passes
from coreto.cli import main
from coreto.exercises.catalogue import DEFAULT_SEEDS, LAB_NAMES
from coreto.exercises.search import REPEATED_SEEDS, Search
from coreto.exercises.student_code.solution import Solution
from coreto.exercises.tasks.exercise_file import EXERCISE_MISTAKE
from coreto.exercises.tasks.labs import lab_files
from coreto.exercises.tasks.loader import load_exercise
from coreto.exercises.workers.worker_pool import WorkerPool
from coreto.teaching.manual import documents
from coreto.texts import LANGUAGES, manual_files, speaking
from tests.exercises.lab_bugs import BUGS, CENTRAL_STORE, CHEATS, SOLUTIONS, lab_of
from tests.exercises.quick_runs import ECHO_TASK, simulate
from tests.support.exercises import ROOT, edited, task_search

PROGRAMS = Path(__file__).with_name("programs")
MORE_SEEDS = [pytest.mark.nightly("more seeds"), pytest.mark.timeout(900)]


def search_of(source):
    return Search(Solution(Path("mine.py"), source))


def first_sentence(source, level, seeds):
    """Make the runs of `coreto simulate`, but don't shrink the failure."""
    search = search_of(source)
    for seed in seeds:
        for _schedule, run in search._runs(level, seed):
            if run.failure:
                assert run.failure.is_from_judge
                assert run.failure.rule != EXERCISE_MISTAKE
                return run.failure.sentence
    return None


@pytest.mark.parametrize(
    ("seeds", "repeated_seeds"),
    [pytest.param(range(3), 1, id="few"), pytest.param(DEFAULT_SEEDS, REPEATED_SEEDS, id="all", marks=MORE_SEEDS)],
)
@pytest.mark.parametrize("solution", SOLUTIONS)
def test_correct_solution_passes_every_level(solution, seeds, repeated_seeds, monkeypatch):
    """A repeated seed costs as much as several others."""
    monkeypatch.setattr("coreto.exercises.search.REPEATED_SEEDS", repeated_seeds)
    search = search_of(SOLUTIONS[solution])
    assert search.exercise.name == lab_of(solution)
    for level in search.exercise.level_numbers():
        failed = search.test_level(level, seeds)
        assert failed is None, (level, failed.schedule.seed, failed.failure.sentence)


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: f"{bug.solution} {bug.name}")
def test_planted_bug_fails_with_a_default_seed(bug):
    assert bug.seed in DEFAULT_SEEDS
    assert first_sentence(bug.source, bug.level, [bug.seed])


@pytest.mark.parametrize("lab", LAB_NAMES)
def test_node_that_only_answers_fails_the_first_level(lab):
    assert first_sentence(CHEATS[lab], 1, range(3))


@pytest.mark.parametrize(
    ("lab", "level", "reason"),
    [("primary-backup", 2, "unanswered"), ("linearizable-store", 3, "unanswered"), ("sharded-store", 1, "at once")],
)
def test_store_that_keeps_everything_on_one_node_fails(lab, level, reason):
    assert reason in first_sentence(CENTRAL_STORE.format(lab=lab), level, range(30))


def test_commit_that_is_repeated_after_a_higher_one_needs_no_record_of_its_first_answer():
    assert first_sentence(SOLUTIONS["kafka_log_one_key"], 2, [875]) is None


def test_primary_that_never_confirms_a_view_is_not_excused():
    source = edited(SOLUTIONS["primary_backup_logs"], {'"number": self.confirmed_view': '"number": 0'})
    assert "has not confirmed view" in first_sentence(source, 2, range(10))


@pytest.mark.parametrize("lab", LAB_NAMES)
def test_lab_has_two_solutions_five_bugs_and_levels_that_begin_calm(lab):
    assert [lab_of(solution) for solution in SOLUTIONS].count(lab) == 2
    assert [lab_of(bug.solution) for bug in BUGS].count(lab) == 5
    levels = load_exercise(lab).levels
    assert not levels[0].fault_names
    assert set(levels[-1].fault_names) == {name for level in levels for name in level.fault_names}


def without_sentences(source):
    """Return the code with each phrase blanked, and each sentence reduced to the values that it quotes."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.JoinedStr) and " " in ast.unparse(node):
            node.values = [value for value in node.values if isinstance(value, ast.FormattedValue)]
        elif isinstance(node, ast.Constant) and re.search(r"\w \w|^crashes$|^quedas$", str(node.value)):
            node.value = ""
    return ast.dump(tree)


@pytest.mark.parametrize("lab", LAB_NAMES)
def test_lab_has_the_same_code_and_examples_in_both_languages(lab):
    sources = []
    for language in LANGUAGES:
        with speaking(language):
            sources.append(lab_files()[lab].source)
            assert load_exercise(lab).name == lab
        page = (ROOT / f"docs/{language}/exercises/labs.md").read_text("utf-8")
        assert f"[`{lab}`](labs/{lab.replace('-', '_')}.py)" in page
    first, second = (ast.get_docstring(ast.parse(source)) for source in sources)
    assert first != second
    assert re.findall(r"\{.*?\}|self\.report.*", first) == re.findall(r"\{.*?\}|self\.report.*", second)
    assert without_sentences(sources[0]) == without_sentences(sources[1])


def test_manual_has_no_solution_to_a_lab():
    declaration = re.compile(rf'exercise(?: = |\()"(?:{"|".join(LAB_NAMES)})"'.encode(), re.IGNORECASE)
    assert all(declaration.search(source.encode()) for source in SOLUTIONS.values())
    assert [name for name, content in documents().items() if declaration.search(content)] == []


def test_installed_package_reads_the_labs_from_its_archive(tmp_path, monkeypatch):
    expected = manual_files.read_folder("pt/exercises/labs")
    archive = shutil.make_archive(tmp_path / "docs", "zip", ROOT / "docs", "pt/exercises")
    monkeypatch.setattr(manual_files, "ARCHIVE", Path(archive))
    monkeypatch.setattr(manual_files, "FOLDER", tmp_path / "missing")
    assert manual_files.read_folder("pt/exercises/labs") == expected


def test_teachers_copy_replaces_the_lab_of_the_same_name():
    stricter = edited(lab_files()["efficient-broadcast"].source, {"= 300, 4": "= 50, 4"})
    search = task_search(SOLUTIONS["efficient_broadcast_star"], stricter)
    assert not search.exercise.is_lab
    assert "the budget is 50" in search.test_seed(2, 0).failure.sentence


def test_assert_passes_finds_a_lab_by_its_name(tmp_path):
    (file := tmp_path / "mine.py").write_text(SOLUTIONS["exactly_once_by_id"], "utf-8")
    assert_passes(file, "exactly-once", seeds=0)
    with pytest.raises(AssertionError, match="the assignment is kafka-log"):
        assert_passes(file, "kafka-log", seeds=0)


@pytest.mark.processes
def test_lab_is_learned_and_judged_by_its_name(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["learn", "kafka-log", "--lang", "pt"]) == 0
    assert "coreto simulate kafka_log_node.py\n" in capsys.readouterr().out
    assert "Construa logs" in Path("kafka_log_node.py").read_text("utf-8")
    Path("mine.py").write_text(CHEATS["kafka-log"], "utf-8")
    assert main(["simulate", "mine.py", "--lang", "pt", "--jobs", "1"]) == 1
    output = capsys.readouterr().out
    assert "Pelas respostas anteriores" in output
    assert "--exercise" not in output


@pytest.mark.processes
def test_class_table_judges_a_lab_and_ignores_a_copy_of_the_task(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["learn", "sharded-store"]) == 0
    files = {
        "ana/mine.py": SOLUTIONS["sharded_store_pull"],
        "ana/sharded_store.py": lab_files()["sharded-store"].source,
        "bia/mine.py": Path("sharded_store_node.py").read_text("utf-8"),
    }
    for name, source in files.items():
        Path("class", name).parent.mkdir(parents=True, exist_ok=True)
        Path("class", name).write_text(source, "utf-8")
    capsys.readouterr()
    flags = ["--exercise", "sharded-store", "--seeds", "0", "--json", "--allow-unsandboxed", "--junit", "r.xml"]
    assert main(["simulate", "class", *flags]) == 1
    ana, bia = json.loads(capsys.readouterr().out)["files"]
    assert (ana["result"], ana["levels_passed"], ana["sentence"]) == ("passed", 3, None)
    assert bia["result"] == "failed"
    assert "starter" in bia["sentence"]
    assert "a bad network" in Path("r.xml").read_text("utf-8")


@pytest.mark.processes
@pytest.mark.needs("node", "go", "javac")
@pytest.mark.parametrize(("levels", "seed_count"), [([1], 1), pytest.param([1, 2, 3], 40, marks=MORE_SEEDS)])
@pytest.mark.parametrize("file", ["counter.cjs", "counter.go", "Counter.java"])
def test_solution_in_another_language_uses_the_supplied_store(file, levels, seed_count):
    with WorkerPool(Path(file), (PROGRAMS / file).read_text("utf-8")) as pool:
        assert pool.exercise.name == "grow-only-counter"
        for level in levels:
            assert pool.test_level(level, range(seed_count)) is None


@pytest.mark.processes
@pytest.mark.needs("go")
def test_go_message_without_tags_fails_at_its_line_with_advice():
    source = edited((PROGRAMS / "counter.go").read_text("utf-8"), {'`json:"type"`': ""})
    with WorkerPool(Path("counter.go"), source) as pool:
        assert pool.exercise.is_lab
        failure = pool.test_level(1, range(1)).failure
    assert 'json:"type"' in failure.sentence
    assert 'Type: "read"' in source.split("\n")[failure.line - 1]


@pytest.mark.processes
def test_teachers_task_with_a_labs_name_is_never_judged_by_the_lab(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("task.py").write_text(ECHO_TASK.replace('"echo"', '"kafka-log"'), "utf-8")
    assert main(["learn", "task.py"]) == 0
    capsys.readouterr()
    failure = simulate(capsys, "kafka_log_node.py")[1]["failure"]
    assert (failure["rule"], "--exercise FILE" in failure["sentence"]) == ("exercise", True)
    assert main(["simulate", "kafka_log_node.py", "--exercise", "kafka_log.py", "--lang", "en"]) == 2
    assert "there is no such file" in capsys.readouterr().err
