"""The output of `coreto simulate`, with and without violations."""

import json

import pytest

from coreto.cli.parser import parse
from coreto.cli.teaching.simulate import run_simulate
from coreto.simulator.random_runs.run import SeedReport
from tests.cli.fake_terminal import Terminal
from tests.support.exercises import solution_text
from tests.support.program import run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SOUND = SeedReport(
    0,
    3,
    operations=200,
    codes={"ok": 190, "cut": 10},
    faults={"crash": 2},
    commits=180,
    reads=150,
    resent=7,
    virtual=20.0,
)
SHOW = "coreto simulate --seeds 1 --servers 3 --journal coreto-seed-1.jsonl"
BROKEN = SeedReport(1, 3, violation="two logs differ at 3.1 s", operations=50, codes={"ok": 50}, virtual=5.0)


@pytest.fixture(autouse=True)
def plain(monkeypatch, tmp_path):
    """English output, in a temporary folder."""
    monkeypatch.delenv("CORETO_LANG", raising=False)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def ran(monkeypatch):
    """Replace the runs by given reports, and skip the shrinking."""

    def ran(*reports):
        monkeypatch.setattr("coreto.cli.teaching.campaigns.run_seeds", lambda campaign, sink: iter(reports))
        monkeypatch.setattr(
            "coreto.cli.teaching.campaigns.save_failure", lambda report, folder, tell: folder / f"{report.seed}.json"
        )

    return ran


def simulate(*arguments):
    return run_simulate(parse(["simulate", *arguments]))


def test_json_output_contains_a_line_for_each_violation_and_a_summary(ran, capsys, tmp_path):
    ran(SOUND, BROKEN)
    assert simulate("--seeds", "0-1", "--json") == 1
    said = capsys.readouterr()
    violation, total = map(json.loads, said.out.splitlines())
    assert violation == {"seed": 1, "violation": BROKEN.violation, "replay": str(tmp_path / "1.json"), "show": SHOW}
    assert total.pop("seconds") >= 0
    assert total == {
        "seeds": [0, 1],
        "servers": 3,
        "violations": 1,
        "runs": 2,
        "operations": 250,
        "fewest_operations": 50,
        "answers": {"ok": 240, "cut": 10},
        "faults": {"crash": 2},
        "coordinators": 0,
        "commits": 180,
        "shown": 0,
        "reads": 150,
        "resent": 7,
        "snapshots": 0,
        "virtual_seconds": 25.0,
    }
    assert said.err == ""


def test_text_output_lists_and_counts_the_violations(ran, capsys, tmp_path):
    ran(SOUND, BROKEN)
    assert simulate("--seeds", "0-1") == 1
    lines = capsys.readouterr().out.splitlines()
    assert lines[:5] == [
        "seeds 0 to 1, 3 servers",
        f"seed 1: {BROKEN.violation}",
        f"  to see it in the browser: {SHOW}, then coreto open coreto-seed-1.jsonl",
        f"  to replay a shorter run with this failure: coreto simulate --replay {tmp_path / '1.json'}",
        "violations: 1",
    ]


@pytest.mark.parametrize("flags", [[], ["--json"]], ids=" ".join)
def test_simulation_continues_if_a_replay_file_cannot_be_written(ran, capsys, monkeypatch, flags):
    def full(report, folder, tell):
        raise OSError("disk full")

    ran(BROKEN, SOUND)
    monkeypatch.setattr("coreto.cli.teaching.campaigns.save_failure", full)
    assert simulate("--seeds", "0-1", *flags) == 1
    said = capsys.readouterr()
    assert "seed 1 cannot be written: disk full" in said.err
    assert '"replay": null' in said.out if flags else "violations: 1" in said.out


def test_progress_is_shown_in_the_terminal_and_removed_at_the_end(monkeypatch):
    def slow_seeds(_campaign, _sink):
        wait_until(lambda: "0 of 2 seeds, 0 failed" in terminal.getvalue(), "the count is shown")
        yield from (SOUND, BROKEN)

    def slow_shrinking(_report, folder, _tell):
        wait_until(lambda: "a shorter run that fails like seed 1" in terminal.getvalue(), "the search is shown")
        return folder / "1.json"

    terminal = Terminal()
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr("coreto.cli.working_line.TICK_SECONDS", 0.01)
    monkeypatch.setattr("coreto.cli.teaching.campaigns.run_seeds", slow_seeds)
    monkeypatch.setattr("coreto.cli.teaching.campaigns.save_failure", slow_shrinking)
    assert simulate("--seeds", "0-1") == 1
    assert terminal.getvalue().endswith(" \r")


@pytest.mark.parametrize("content", [None, "{}", "no JSON"])
def test_invalid_replay_file_gives_an_error_in_json(tmp_path, content):
    file = tmp_path / "file.json"
    if content is not None:
        file.write_text(content, "utf-8")
    finished = run("simulate", "--replay", file, "--json")
    assert (finished.returncode, finished.stderr) == (2, "")
    error = json.loads(finished.stdout)
    assert str(file) in error["error"]
    assert error["status"] == 2


def test_failed_exercise_verdict_and_explanation_fit_a_small_screen(monkeypatch, tmp_path):
    unstored = {'= message["entries"]\n            self.store(log=self.log)': '= message["entries"]'}
    (tmp_path / "chat.py").write_text(solution_text("replicated-chat", unstored), "utf-8")
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "21")
    monkeypatch.setattr("sys.stdout", terminal := Terminal())
    assert run_simulate(parse(["simulate", "chat.py", "--level", "3", "--seeds", "1", "--jobs", "1"])) == 1
    lines = terminal.getvalue().splitlines()
    verdict, screen = lines[2], lines[-20:]  # the shell's prompt takes the last row
    assert "line 1" in verdict
    assert verdict in screen
    assert any("what happened" in line for line in screen)
    assert any("--page failure.html" in line for line in lines)
