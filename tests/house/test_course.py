"""The commands of the course page work as written, and its requirements lead to their lessons."""

import re
from pathlib import Path

import pytest

from tests.support.ports import free_base_port
from tests.support.program import run
from tests.support.shipped_lessons import shipped_lessons

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]
COURSE = (ROOT / "docs/en/course.md").read_text("utf-8")


TAUGHT = {
    "Services": "login|logging in",
    "Publish and subscribe": "proxy",
    "Storage": "dis[kc]",
    "MessagePack": "MessagePack",
    "Reference": "heartbeat",
    "Lamport clocks": "Lamport",
    "Berkeley": "Berkeley",
    "Replication": "cop[iy]",
    "Election": "election|eleição",
}
"""For each requirement, a word that the cards of its lesson must have."""


@pytest.mark.parametrize("language", ["en", "pt"])
def test_course_requirements_link_to_lessons_that_cover_them(language):
    cards = {lesson.name: repr(lesson.cards) for lesson in shipped_lessons(language)}
    rows = re.findall(r"(?m)^\| \*\*.*", (ROOT / f"docs/{language}/course.md").read_text("utf-8"))
    named = dict(zip(re.findall(r"(?m)^\| \*\*(.+?)\.\*\*", COURSE), rows, strict=True))
    assert set(named) - set(TAUGHT) == {"Bots", "Admin tool", "Compose"}
    for requirement, word in TAUGHT.items():
        linked = re.findall(r"\]\(lessons/([\w-]+)\.md\)", named[requirement])
        assert linked, requirement
        assert all(re.search(word, cards[name]) for name in linked), requirement


def test_chat_commands_shown_in_the_course_docs_succeed():
    *lines, why = re.findall(r"`(/\w[^`]*)`", COURSE)
    typed = "\n".join([*lines, "/publish sala fim", why, ""])  # a write waits for the election, as a person does
    finished = run("up", "--ephemeral", "--base-port", free_base_port(), commands=typed)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert "<ana> oi" in finished.stdout
    assert "What led to this" in finished.stdout


@pytest.mark.parametrize("command", re.findall(r"`coreto ((?:bot|admin) [^`]*)`", COURSE))
def test_shell_commands_shown_in_the_course_docs_succeed(cluster, run_cli, command):
    finished = run_cli(*command.split(), "--base-port", cluster.base_port)
    assert finished.returncode == 0, finished
