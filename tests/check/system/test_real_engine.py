"""`coreto check system` on a real engine."""

import json
import shutil
import subprocess
import sys

import pytest

from tests.check.system.simulation import PROJECT


@pytest.mark.timeout(900)
def test_project_that_speaks_json_breaks_only_that_demand_and_is_judged_again_from_its_record(engine, tmp_path):
    shutil.copytree(PROJECT, tmp_path / "group/src")
    (tmp_path / "group/src/.env").write_text("HABITS=json\n")

    def check(*words):
        command = [sys.executable, "-m", "coreto", "check", "system", *words, "--json", "--lang", "en"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 1, done.stdout + done.stderr
        return json.loads(done.stdout)["rules"]

    rules = check("group", "--part", "1")
    assert [rule["rule"] for rule in rules if rule["result"] == "wrong"] == ["P9"]
    assert check("group-check") == rules
    assert (tmp_path / "group-check/replay.jsonl").stat().st_size
    assert not (tmp_path / "group/src/data").exists()
