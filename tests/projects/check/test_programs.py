"""Real programs: one is checked, others exceed their limits."""

import json
import shlex
import subprocess
import sys

import pytest

from coreto.projects.check.classes import pairs
from coreto.projects.check.classes.pairs import PairResult, check_pairs
from coreto.projects.check.programs.check_file import SubmissionError
from coreto.projects.check.programs.limits import ProcessTree, ProgramLimits
from coreto.projects.check.programs.report import ALL_RULES, CheckJob, Recipe
from tests.projects.check.specimens import EDITS, SPECIMENS, WORDS, source
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def test_every_rule_has_a_program_that_breaks_it():
    assert set(ALL_RULES) <= set(EDITS)
    for kind, name in SPECIMENS:
        compile(source(kind, name), name, "exec")


def test_client_of_one_group_passes_the_check_with_the_server_of_another_group(tmp_path):
    for kind in ("client", "server"):
        (tmp_path / kind).mkdir()
        (tmp_path / kind / "program.py").write_text(source(kind, "Good"), "utf-8")
        run = shlex.join([sys.executable, "program.py", *WORDS[kind]])
        (tmp_path / kind / "check.toml").write_text(f"[{kind}]\nrun = {json.dumps(run)}\n", "utf-8")
    assert check_pairs(tmp_path, CheckJob("client", Recipe(())), print) == {"client": {"server": PairResult("ok")}}


@pytest.mark.parametrize("results", [("ok",), ("wrong", "ok"), ("wrong", "wrong")])
def test_client_server_pair_is_marked_wrong_only_if_it_fails_twice(tmp_path, monkeypatch, results):
    (tmp_path / "group").mkdir()
    (tmp_path / "group" / "check.toml").write_text('[client]\nrun = "a"\n[server]\nrun = "b"\n', "utf-8")
    left = list(map(PairResult, results))
    monkeypatch.setattr(pairs, "run_enclosed", lambda _job: left.pop(0))
    monkeypatch.setattr(pairs, "pair_of", lambda pair: pair)
    assert check_pairs(tmp_path, CheckJob("client", Recipe(())), print) == {"group": {"group": PairResult(results[-1])}}
    assert not left


def test_folder_without_a_client_or_server_is_refused(tmp_path):
    (tmp_path / "group").mkdir()
    for folder, sentence in ((tmp_path, "nothing to check"), (tmp_path / "none", "is not a folder")):
        with pytest.raises(SubmissionError, match=sentence):
            check_pairs(folder, CheckJob("client", Recipe(())), print)


@pytest.mark.parametrize(
    ("program", "limits", "reason"),
    [
        ("x = bytearray(200_000_000); input()", ProgramLimits(memory_mib=100), "memory"),
        ("import os\nfor _ in range(6): os.fork()\ninput()", ProgramLimits(processes=20), "processes"),
        ("input()", ProgramLimits(seconds=0.5), "longer"),
    ],
)
def test_program_above_a_resource_limit_is_killed_with_its_children(program, limits, reason):
    reasons: list[str] = []
    command = [sys.executable, "-c", program]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as process:
        tree = ProcessTree(limits, reasons.append)
        tree.follow(process)
        wait_until(lambda: reasons, "a reason", 20.0)
        tree.kill()
        process.wait(20.0)
        wait_until(lambda: not tree.members(), "no process is left", 20.0)
        tree.close()
    assert reason in reasons[0]
