"""The project of the manual's worked chapter has the mistake that the chapter finds."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[3] / "docs"


@pytest.mark.parametrize("language", ["en", "pt"])
def test_diff_in_the_project_guide_matches_the_example_server(language):
    chapter = (DOCS / language / "your-project.md").read_text("utf-8")
    (line,) = re.findall(r"```diff\n-(.*)\n", chapter)
    assert line in (DOCS / "example/server.py").read_text("utf-8").splitlines()


@pytest.mark.nightly("builds the guide's project, and checks it in containers with the guide's real waits")
@pytest.mark.timeout(900)
def test_checking_the_example_project_gives_the_failure_described_in_the_guide(engine, tmp_path):
    words = ["check", "system", str(DOCS / "example"), "--part", "2", "--json", "--lang", "en"]
    done = subprocess.run([sys.executable, "-m", "coreto", *words], cwd=tmp_path, capture_output=True, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    rule = next(rule for rule in json.loads(done.stdout)["rules"] if rule["rule"] == "P14")
    assert rule["result"] == "wrong"
    assert "port 5558 of proxy" in rule["findings"][0]
