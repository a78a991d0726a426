"""A class of twelve groups: good programs, broken ones, and some that would harm a machine without limits."""

import json
import shlex
import sys
from pathlib import Path

import pytest

from coreto.projects.check.classes.class_check import ClassCheck, ClassPlan
from coreto.projects.check.editions import read_edition
from coreto.projects.check.programs.report import CheckJob, Kind, Recipe
from coreto.projects.check.reports.tables import folder_lines
from coreto.projects.check.system.engine_run import SystemSetup
from coreto.projects.check.system.report import judge
from tests.projects.check.specimens import PATIENCE, WORDS, source
from tests.projects.check.students import require_enclosure

pytestmark = [pytest.mark.namespaces, pytest.mark.timeout(900)]

OUTSIDE = "written-by-a-submission"
GOOD = source("client", "Good")
GROUPS: dict[str, dict[Kind, str]] = {
    "01-good": {"client": GOOD, "server": source("server", "Good"), "reference": source("reference", "Good")},
    "02-clock": {"client": source("client", "C6")},
    "03-stamps": {"client": source("client", "C3"), "server": source("server", "S4")},
    "04-forgets": {"server": source("server", "S10")},
    "05-hangs": {"client": "import time\ntime.sleep(1000)"},
    "06-crashes": {"client": "raise SystemExit('no config.json')"},
    "07-forks": {"client": "import os, time\nfor _ in range(7):\n    os.fork()\ntime.sleep(1000)"},
    "08-memory": {"client": "import time\nkept = bytearray(700_000_000)\ntime.sleep(1000)"},
    "09-writes": {"client": f"try:\n    open('{{outside}}', 'w')\nexcept OSError:\n    pass\n{GOOD}"},
    "10-asks": {"client": "input('Qual é a senha? ')"},
    "11-build": {"client": GOOD},
    "12-empty": {},
}
"""The programs of each group."""
WRONG = {"02-clock": {"C6"}, "03-stamps": {"C3", "S4"}, "04-forgets": {"S10"}}
NOTES = {
    "05-hangs": "The program sent no messages and no requests",
    "06-crashes": "no config.json",
    "07-forks": "64 processes",
    "08-memory": "512 MiB",
    "10-asks": "Qual é a senha?",
    "11-build": "failed to build",
    "12-empty": "neither a compose file nor a check.toml",
}
QUICK = ("09-writes", "11-build", "12-empty")


def submissions_of(names, tmp_path):
    for group in names:
        programs = GROUPS[group]
        place = tmp_path / "submissions" / group
        place.mkdir(parents=True)
        lines = []
        for kind, text in programs.items():
            (place / f"{kind}.py").write_text(text.replace("{outside}", str(Path.home() / OUTSIDE)), "utf-8")
            run = shlex.join([sys.executable, f"{kind}.py", *WORDS[kind]])
            lines += [f"[{kind}]", f"run = {json.dumps(run)}"]
        if group == "11-build":
            lines.append(f"build = {json.dumps(shlex.join([sys.executable, 'none.py']))}")
        if lines:
            (place / "check.toml").write_text("\n".join(lines), "utf-8")
    return tmp_path / "submissions"


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(QUICK, id="three groups"),
        pytest.param(GROUPS, id="twelve groups", marks=pytest.mark.nightly("the further groups take two minutes")),
    ],
)
def test_each_group_gets_its_own_results_and_writes_no_files_outside_its_folder(names, tmp_path):
    require_enclosure()
    submissions = submissions_of(names, tmp_path)
    plan = ClassPlan(
        job=CheckJob("client", Recipe(()), timeout_factor=PATIENCE), setup=SystemSetup(edition=read_edition("2025"))
    )
    check = ClassCheck(plan, submissions.parent / "results", lambda record, _folder: judge(record), print)
    groups = {group.name: group for group in check.run(submissions)}
    print("\n".join(folder_lines(list(groups.values()), {})))
    wrong = {
        name: {rule for rule, what in group.results().items() if what == "wrong"} for name, group in groups.items()
    }
    assert wrong == {name: WRONG.get(name, set()) for name in names}
    notes = {name: "; ".join(groups[name].notes) for name in names}
    assert {name: text for name, text in notes.items() if NOTES.get(name, "") not in text} == {}
    assert set(groups["09-writes"].results().values()) == {"ok"}
    assert not (Path.home() / OUTSIDE).exists()
