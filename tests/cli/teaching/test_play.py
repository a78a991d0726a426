"""`coreto play`, with typed input."""

import json

import pytest

from tests.support.in_process import run_here
from tests.support.program import run

pytestmark = pytest.mark.processes

LESSON = "late-short-append"


@pytest.mark.parametrize(("language", "title"), [("en", "too late"), ("pt", "tarde demais")])
def test_play_command_without_a_name_lists_the_lessons(language, title):
    finished = run_here("play", "--lang", language)
    assert finished.returncode == 0
    assert title in finished.stdout
    assert LESSON in finished.stdout


def test_list_of_lessons_is_printed_as_json():
    assert LESSON in {row["name"] for row in json.loads(run_here("play", "--json").stdout)["rows"]}


def test_play_command_runs_a_protocol_script_to_the_end():
    finished = run("play", LESSON, "--lang", "en", commands="\n" * 3 + "next 100\n")
    assert finished.returncode == 0
    assert "s1 gets append" in finished.stdout
    assert "The script ends here. The rule it teaches: A shorter message never shortens a log." in finished.stdout


def test_lesson_shows_a_violation_if_its_protocol_rule_is_removed():
    finished = run_here("play", LESSON, "--lang", "pt", commands="without\nback\nwith\n")
    assert "Isto nunca pode acontecer: uma entrada já confirmada foi apagada." in finished.stdout


@pytest.mark.parametrize(
    ("typed", "answer"),
    [
        ("dance", "There is no command `dance`"),
        ("next many", "`many` is not a number"),
        ("crash s9", "There is no server `s9`"),
        ("back\nback", "The script begins here."),
        ("deliver s1 s2 letter", "Unknown message type `letter`"),
    ],
)
def test_wrong_input_gives_a_one_sentence_error_and_the_lesson_continues(typed, answer):
    finished = run_here("play", LESSON, "--lang", "en", commands=f"{typed}\nwhy\n")
    assert finished.returncode == 0
    assert answer in finished.stdout
    assert "The rule: A shorter message" in finished.stdout
    assert finished.stderr == ""


def test_error_for_an_unknown_lesson_lists_the_existing_ones():
    finished = run_here("play", "nothing", "--lang", "en")
    assert finished.returncode == 2
    assert finished.stderr.startswith("There is no script called nothing. Available scripts: ")
