"""Seeds and protocol scripts write the same journal as a real cluster."""

import json
from collections import Counter

import pytest

from coreto.cli import main
from coreto.journal.events import Explained, FaultChanged, Received, RoleChanged, Sent, Violated
from coreto.journal.file import read_journal
from coreto.simulator.cluster.removed_rules import without
from coreto.simulator.random_runs.run import run as run_seed
from coreto.views.monitor import Monitor
from tests.support.program import run

pytestmark = pytest.mark.processes

SEEDS = [7, pytest.param(1, marks=pytest.mark.nightly("a further seed"))]
SCRIPT = "# The coordinator dies.\nstage 3\nrun 1\ncrash s3\nrun 2\nexpect coordinator s2\n"


@pytest.fixture(scope="module", params=SEEDS)
def seed(request):
    return request.param


@pytest.fixture(scope="module")
def recorded(seed):
    events = []
    return run_seed(seed, 3, sink=events.append), events


def test_same_seed_gives_the_same_run_with_and_without_a_journal(seed, recorded):
    assert recorded[0] == run_seed(seed, 3)


def test_every_received_message_was_sent_before(recorded):
    sent, received = set(), 0
    for event in recorded[1]:
        if isinstance(event, Sent):
            sent.add(event.message)
        elif isinstance(event, Received) and event.message:
            received += 1
            assert event.message in sent, event
    assert received > 1000
    assert max(Counter(event.id for event in recorded[1]).values()) == 1


def test_runtime_monitor_finds_no_violation_in_a_simulated_journal(recorded):
    violations = []
    monitor = Monitor(violations.append)
    for event in recorded[1]:
        monitor.record(event)
    assert violations == []


def test_journal_of_a_simulated_run_can_be_drawn_and_exported(seed, run_cli, tmp_path):
    journal = tmp_path / "seed.jsonl"
    finished = run_cli("simulate", "--seeds", seed, "--journal", journal)
    assert (finished.returncode, f"coreto open {journal}" in finished.stderr) == (0, True)
    assert "s3" in run_cli("diagram", journal, "--around", "coordinator").stdout
    assert run_cli("export", "page", journal, "--output", tmp_path / "seed.html").returncode == 0


def test_simulate_command_refuses_to_write_one_journal_for_several_seeds(run_cli, tmp_path):
    finished = run_cli("simulate", "--seeds", "3-4", "--journal", tmp_path / "seed.jsonl")
    assert (finished.returncode, "--seeds 3" in finished.stderr, list(tmp_path.iterdir())) == (2, True, [])


def test_failing_simulation_prints_a_command_that_records_the_violation_in_a_journal(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("coreto.simulator.random_runs.shrink.RUNS_MAX", 1)
    with without("D1 for acks"):
        assert main(["simulate", "--seeds", "7", "--json", "--lang", "en"]) == 1
        failure = json.loads(capsys.readouterr().out.splitlines()[0])
        assert main([*failure["show"].split()[1:], "--lang", "en"]) == 1
    last = read_journal(tmp_path / "coreto-seed-7.jsonl")[1][-1]
    assert isinstance(last, Violated)
    assert last.message == failure["violation"]


@pytest.mark.parametrize(
    "saved",
    [
        SCRIPT.encode(),
        SCRIPT.replace("\n", "\r\n").encode("utf-16"),
        f"```\n{SCRIPT}```\n".replace(" ", "\xa0").encode(),
    ],
    ids=["plain", "notepad", "web page"],
)
def test_play_command_runs_a_custom_script_and_records_a_journal(saved, run_cli, tmp_path):
    (tmp_path / "mine.txt").write_bytes(saved)
    finished = run_cli("play", tmp_path / "mine.txt", "--to-the-end", "--journal", tmp_path / "mine.jsonl")
    assert finished.returncode == 0, finished
    events = read_journal(tmp_path / "mine.jsonl")[1]
    assert [event.text for event in events if isinstance(event, Explained)] == ["The coordinator dies."]
    assert [(event.fault, event.target) for event in events if isinstance(event, FaultChanged)] == [("kill", "s3")]
    elected = [event.name for event in events if isinstance(event, RoleChanged) and event.state == "coordinator"]
    assert elected == ["s3", "s2"]


def test_steps_that_were_undone_are_not_in_the_journal(tmp_path):
    (tmp_path / "mine.txt").write_text(SCRIPT)
    run("play", tmp_path / "mine.txt", "--journal", tmp_path / "mine.jsonl", commands="next\ncrash s1\nback\nnext\n")
    events = read_journal(tmp_path / "mine.jsonl")[1]
    assert [event.target for event in events if isinstance(event, FaultChanged)] == ["s3"]


@pytest.mark.parametrize(
    ("text", "status", "said"),
    [
        ("", 2, "a script must begin with `stage`"),
        ("run 1\n", 2, "Line 1 of the script: A script must begin with `stage`"),
        ("stage 3\ncrash s9\n", 2, "Line 2 of the script"),
        ("stage 3\nexplode\n", 2, "no command `explode`"),
        ("stage 3\npropose s1 'x\n", 2, "a quote is not closed"),
        ("stage 3\nrun 1\nexpect coordinator s1\n", 1, "Expected `coordinator s1`"),
    ],
)
def test_invalid_script_reports_its_line_and_cause(text, status, said, run_cli, tmp_path):
    (tmp_path / "mine.txt").write_text(text)
    finished = run_cli("play", tmp_path / "mine.txt", "--to-the-end")
    assert finished.returncode == status
    assert said in finished.stdout + finished.stderr


def test_missing_script_is_reported(run_cli, tmp_path):
    finished = run_cli("play", tmp_path / "none.txt")
    assert (finished.returncode, "none.txt cannot be read" in finished.stderr) == (2, True)
