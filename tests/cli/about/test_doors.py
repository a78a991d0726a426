"""The first screen of the command line, and the one entry to learning."""

import json
import re

import pytest

from coreto.cli.about.short_help import GROUPS
from coreto.cli.commands import COMMANDS
from coreto.teaching.learning_path import steps
from coreto.teaching.scenarios.reading import names
from coreto.texts import LANGUAGES
from tests.support.in_process import run_here
from tests.support.program import run

pytestmark = pytest.mark.processes

LINES_MAX = 22


def listed(text):
    return re.findall(r"^  ([a-z-]+)  ", text, re.MULTILINE)


@pytest.mark.parametrize("language", LANGUAGES)
def test_main_help_fits_one_screen_and_lists_the_up_and_chat_commands_first(language):
    shown = run("--lang", language, "--help").stdout
    assert len(shown.splitlines()) <= LINES_MAX
    assert max(map(len, shown.splitlines())) < 80
    assert listed(shown)[:5] == ["up", "chat", "learn", "guide", "simulate"]
    assert "coreto help" in shown


def test_every_command_is_listed_once_in_the_complete_help():
    assert sorted(listed(run_here("help").stdout)) == sorted(command.name for command in COMMANDS)
    assert len(GROUPS) > 1


def test_help_with_a_command_explains_that_command():
    assert run_here("help", "scenario", "run").stdout == run_here("scenario", "run", "--help").stdout
    assert "did you mean 'learn'" in run_here("help", "lern", "--lang", "en").stderr


@pytest.mark.parametrize("language", LANGUAGES)
def test_learning_path_lists_the_tour_lessons_scenarios_and_scripts(language):
    listed = json.loads(run_here("learn", "--json", "--lang", language).stdout)["steps"]
    found = [step["name"] for step in listed]
    assert found[0] == "tour"
    assert {"first-chat", "own-client", "figure-8", *names()} <= set(found)
    assert len(set(found)) == len(found)
    assert found == [step.name for step in steps(language)]


def test_scenario_is_listed_under_its_lesson():
    lines = [line.split()[:2] for line in run_here("learn", "--lang", "en").stdout.splitlines()]
    place = lines.index(["lesson", "clocks"])
    assert lines[place - 1 : place + 2] == [["Which", "clock"], ["lesson", "clocks"], ["scenario", "clocks-and-a-liar"]]


def test_learn_command_runs_a_step_given_by_name():
    assert "Figure 8" in run_here("learn", "figure-8", "--lang", "en", commands="quit\n").stdout


def test_unknown_step_is_a_usage_error_with_a_suggestion():
    finished = run_here("learn", "figure8", "--lang", "en")
    assert (finished.returncode, finished.stderr.strip()) == (2, "There is no step figure8. Did you mean figure-8?")
