"""A teacher who grades: an exercise, and the groups' servers. A late submission makes each run a second time."""

import csv
import shutil

import pytest

from tests.projects.check.students import require_enclosure
from tests.support.exercises import edited, own_version, solution_text, starter_path
from tests.support.first_server import CODE

FORGETS_SENDER = {'max(self.clock, message["clock"])': "self.clock"}


def hand_in(folder, files):
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text, "utf-8")


def column(table, key, name):
    return {row[key]: row[name] for row in csv.DictReader(table.read_text("utf-8").splitlines())}


def test_exercise_is_graded_and_a_late_submission_updates_the_table(run, room):
    require_enclosure()
    home = room.first.home

    def grade(*progress, totals):
        return run("coreto simulate turma-a --exercise lamport --csv turma-a.csv").ends(
            *progress, totals, "To see a failed level step by step (unzip the submission first, if needed):", status=1
        )

    hand_in(home / "turma-a/ana", {"lamport.py": starter_path("lamport").read_text("utf-8")})
    hand_in(home / "turma-a/bia", {"lamport.py": own_version(solution_text("lamport", FORGETS_SENDER))})
    guards = grade("… 1/2 turma-a/…", "… 2/2 turma-a/…", totals="Passed: 0. Failed: 2. Without a verdict: 0.")
    hand_in(home / "turma-a/caio", {"lamport.py": own_version(solution_text("lamport"))})
    guards += grade(*(f"… {n}/3 turma-a/…" for n in (1, 2, 3)), totals="Passed: 1. Failed: 2. Without a verdict: 0.")
    assert column(home / "turma-a.csv", "hand_in", "result") == {"ana": "failed", "bia": "failed", "caio": "passed"}
    assert guards == []


@pytest.mark.nightly("the command has no shorter timeouts: it checks three real servers against every rule of a part")
def test_servers_are_graded_from_a_zip_and_a_corrected_one_gets_its_point(run, room):
    require_enclosure()
    home = room.first.home

    def grade(servers, *rows, status):
        for group, code in servers.items():
            hand_in(home / "download" / group, {"server.py": code, "check.toml": '[server]\nrun = "python server.py"'})
        shutil.make_archive(home / "submissions", "zip", home / "download")
        return run("coreto check folder submissions.zip --csv grades.csv --edition 2025 --part 1").ends(
            "… [1/2] g…",
            "… [2/2] g…",
            "Saved in grades.csv.",
            "group  points  rules that are not ok",
            *rows,
            "✓ follows the rule",
            "! works until something fails",
            "Results table, with a page for each group: submissions-check/index.html",
            status=status,
        )

    warning = "Verdicts and points are only a proposal: the checker can be wrong, and the teacher decides the grade."
    without_timestamp = edited(CODE, {', "timestamp": time.time()': ""})
    rows = ["g1     5 / 5   ! S13", "g2     4 / 5   ✗ S3  ! S13", "✗ does not follow the assignment"]
    assert grade({"g1": CODE, "g2": without_timestamp}, *rows, status=1) == [warning]
    assert column(home / "grades.csv", "group", "points") == {"g1": "5", "g2": "4"}
    assert grade({"g2": CODE}, "g1     5 / 5   ! S13", "g2     5 / 5   ! S13", status=0) == [warning]
    assert column(home / "grades.csv", "group", "points") == {"g1": "5", "g2": "5"}
