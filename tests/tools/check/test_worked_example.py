"""The project of the manual's worked chapter has the mistake that the chapter finds."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[3] / "docs"


@pytest.mark.parametrize("language", ["en", "pt"])
def test_line_that_the_chapter_changes_is_in_the_server(language):
    chapter = (DOCS / language / "your-project.md").read_text("utf-8")
    (line,) = re.findall(r"```diff\n-(.*)\n", chapter)
    assert line in (DOCS / "example/server.py").read_text("utf-8").splitlines()


@pytest.mark.nightly("a second check in containers; CI runs that of test_real_engine.py")
@pytest.mark.timeout(900)
def test_check_names_the_rule_and_the_finding_of_the_chapter(engine, tmp_path):
    words = ["check", "system", str(DOCS / "example"), "--part", "2", "--json", "--lang", "en"]
    done = subprocess.run([sys.executable, "-m", "coreto", *words], cwd=tmp_path, capture_output=True, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    rule = next(rule for rule in json.loads(done.stdout)["rules"] if rule["rule"] == "P14")
    assert rule["result"] == "wrong"
    assert "port 5558 of proxy" in rule["findings"][0]
