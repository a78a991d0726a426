"""A file is read as a scenario, or all its errors are reported with their lines."""

import re

import msgspec
import pytest

from coreto.teaching.scenarios.reading import ScenarioError, names, read
from coreto.teaching.scenarios.rules import ASSUMPTIONS, INVARIANTS, MEANINGS, RULES
from tests.support.scenario_texts import parsed
from tests.teaching.scenarios.conftest import RUNNER, text_of

GOOD = text_of("coordinator-killed")


def problems(text):
    with pytest.raises(ScenarioError) as caught:
        parsed(text, "x.toml", RUNNER)
    return [(problem.line, problem.key, problem.description) for problem in caught.value.problems]


def line_of(text, part):
    return next(number for number, line in enumerate(text.splitlines(), 1) if part in line)


def test_every_built_in_scenario_can_be_read():
    assert len(names()) >= 12
    for name in names():
        scenario = read(name, RUNNER)
        assert scenario.expect.verdict == "valid"
        assert scenario.title.pt != scenario.title.en


@pytest.mark.parametrize(
    ("old", "new", "key", "word"),
    [
        ("scenario = 1", "scenario = 2", "scenario", "format 1"),
        ("writers = 2", 'writers = "2"', "workload.writers", "whole number"),
        ("writers = 2", "writers = 0", "workload.writers", "between 1 and 8"),
        ("writers = 2", "writes = 2", "workload.writes", "writers"),
        ("writers = 2", 'channels = ["a b"]', "workload.channels[1]", "'a b'"),
        ("writers = 2", "channels = []", "workload.channels", "one channel"),
        ("writers = 2", 'listened = ["prac"]', "workload.listened[1]", "praca"),
        ('do = ["/kill {first}"]', 'do = ["/kil {first}"]', "steps[1].do[1]", "/kill"),
        ('do = ["/kill {first}"]', 'do = ["/kill s4"]', "steps[1].do[1]", "s4"),
        ('do = ["/kill {first}"]', 'do = ["/kill {frist}"]', "steps[1].do[1]", "first"),
        ('do = ["/kill {first}"]', 'do = ["/drop s1 s2 3"]', "steps[1].do[1]", "30%"),
        ('do = ["/kill {first}"]', 'do = ["/join praca"]', "steps[1].do[1]", "/join"),
        ('do = ["/kill {first}"]', 'do = "/kill {first}"', "steps[1].do", "list"),
        ('event = { event = "first_acknowledged" }', 'event = { event = "first" }', "steps[2].event.event", "first"),
        ('event = { event = "first_acknowledged" }', 'event = { name = "s1" }', "steps[2].event.event", "missing"),
        ("settled = true", "settled = 1", "steps[4].settled", "`true` or `false`"),
        ("settled = true", "deadline = 0", "steps[4].deadline", "between 1 and 300"),
        ('state = "coordinator"', 'stat = "coordinator"', "expect.happen[2].stat", "state"),
        ('state = "coordinator"', "state = true", "expect.happen[2].state", "text in quotes"),
        ('around = "coordinator"', 'to = { event = "fault_changed", fault = "Kill" }', "picture.to.fault", "kill?"),
        ("times = 2", "times = 0", "expect.happen[2].times", "1 or more"),
        ('around = "coordinator"', 'around = "coordinatr"', "picture.around", "coordinator"),
        ('around = "coordinator"', 'arround = "kill"', "picture.arround", "around"),
        ('around = "coordinator"', 'plots = ["clock"]', "picture.plots[1]", "clocks"),
        ('around = "coordinator"', 'kinds = ["call", "acks"]', "picture.kinds[2]", "ack"),
        ('around = "coordinator"', 'lanes = ["s1", "s4"]', "picture.lanes[2]", "s4"),
        ('around = "coordinator"', 'lanes = ["{frist}"]', "picture.lanes[1]", "first"),
        ('around = "coordinator"', 'from = { event = "kill" }', "picture.from.event", "kill"),
        ('around = "coordinator"', 'to = { event = "halted", nme = "s1" }', "picture.to.nme", "name"),
        ('around = "coordinator"', 'to = { event = "halted", name = "{frist}" }', "picture.to", "first"),
        ('around = "coordinator"', "after = -1", "picture.after", "between 0 and 300"),
        ('around = "coordinator"', "most = 0", "picture.most", "between 1 and 1000"),
    ],
)
def test_error_in_a_scenario_is_reported_with_line_and_key(old, new, key, word):
    assert GOOD.count(old) == 1
    text = GOOD.replace(old, new)
    [(line, reported_key, message)] = problems(text)
    assert reported_key == key
    assert word in message
    assert (
        line == line_of(text, new.split(" = ", 1)[0] if "\n" not in new else new) or new in text.splitlines()[line - 1]
    )


@pytest.mark.parametrize(
    ("first", "second", "key", "word"),
    [
        ('around = "kill"', 'to = { event = "halted" }', "picture.to", "around"),
        ('plots = ["log"]', 'lanes = ["s1"]', "picture.lanes", "diagrams"),
    ],
)
def test_conflicting_diagram_options_in_a_scenario_are_reported_with_line_and_key(first, second, key, word):
    text = GOOD.replace('around = "coordinator"', f"{first}\n{second}")
    [(line, reported_key, message)] = problems(text)
    assert (line, reported_key) == (line_of(text, second), key)
    assert word in message


def test_all_errors_of_a_scenario_are_reported_in_order():
    text = (
        GOOD.replace("writers = 2", "writers = 9")
        .replace("scenario = 1", "scenario = 2")
        .replace("times = 2", "times = 0")
    )
    found = problems(text)
    assert [line for line, _key, _what in found] == sorted(line for line, _key, _what in found)
    assert len(found) == 3


@pytest.mark.parametrize("written", ["pt", "en"])
def test_scenario_written_in_one_language_falls_back_to_it_for_all_readers(written):
    text = f"""scenario = 1
        title.{written} = "Um"
        explanation.{written} = "Dois"
        watch.{written} = ["Três"]
        questions.{written} = ["Quatro?"]
        answers.{written} = ["Cinco"]"""
    scenario = parsed(text, "x.toml", RUNNER)
    for language in ("pt", "en"):
        parts = (scenario.title, scenario.explanation, scenario.watch, scenario.questions, scenario.answers)
        assert [part.in_language(language) for part in parts] == ["Um", "Dois", ("Três",), ("Quatro?",), ("Cinco",)]


def test_empty_scenario_title_is_reported_with_line_and_key():
    text = re.sub(r"\[title\]\n.*\n.*\n", "[title]\n", GOOD)
    [(line, key, message)] = problems(text)
    assert (line, key) == (line_of(text, "[title]"), "title")
    assert "at least one language" in message


@pytest.mark.parametrize("part", ["[cluster]\nservers = 0\n[workload]", "[cluster]\nservers = 9999999999\n[workload]",
                                  "[workload]\nlate = 9999999999"])  # fmt: skip
def test_huge_number_is_refused_without_iterating_up_to_it(part):
    [(_line, _key, message)] = problems(GOOD.replace("[workload]", part))
    assert "is not between" in message


def test_scenario_asks_as_many_questions_in_portuguese_as_in_english():
    text = GOOD.replace("[questions]\npt = [", '[questions]\npt = ["a",')
    [(line, key, _what)] = problems(text)
    assert (line, key) == (line_of(text, "[questions]"), "questions")


def test_question_without_an_answer_is_an_error_if_other_questions_have_answers():
    answer = next(line for line in GOOD.splitlines() if "Elections prefer the log" in line)
    text = GOOD.replace(f"{answer}\n", "")
    assert [(line, key) for line, key, _what in problems(text)] == [(line_of(text, "[answers]"), "answers")]


@pytest.mark.parametrize(("text", "line"), [("[a\n", 1), ("scenario = 1\nx = \n", 2), ("", 1)])
def test_invalid_or_empty_toml_is_refused(text, line):
    assert problems(text)[0][0] == line


def test_error_for_an_unknown_cluster_setting_suggests_a_similar_name():
    text = GOOD.replace("[workload]", "[cluster.settings]\nstabel = 1.0\n\n[workload]")
    assert problems(text)[0][1:] == ("cluster.settings.stabel", "there is no such setting: did you mean stable?")
    good = text.replace("stabel = 1.0", "stable = 1")
    assert parsed(good, "x.toml", RUNNER).cluster.settings == {"stable": 1}


@pytest.mark.parametrize(("broken", "word"), [("stored", "cannot expect"), ("wall_clok", "wall_clock")])
def test_scenario_may_not_expect_a_violation_of_a_mandatory_or_unknown_rule(broken, word):
    text = f'{GOOD.partition("[[expect")[0]}\n[expect]\nbreak = ["{broken}"]\n'
    [(_line, key, message)] = problems(text)
    assert key == "expect.break[1]"
    assert word in message


@pytest.mark.parametrize("wanted", ["no-such-scenario", "./no-such.toml", "/", "/dev/zero"])
def test_unreadable_file_gives_a_clear_error(wanted):
    with pytest.raises(ScenarioError) as caught:
        read(wanted, RUNNER)
    assert len(caught.value.problems) == 1


def test_every_rule_has_a_description():
    assert RULES.keys() <= MEANINGS.keys()
    assert not INVARIANTS.keys() & ASSUMPTIONS.keys()


def test_scenario_that_is_read_twice_gives_equal_values():
    assert msgspec.structs.replace(read("split-brain", RUNNER)) == read("split-brain", RUNNER)


def test_command_without_its_slash_is_checked_like_one_with_it():
    assert RUNNER.check("kill s1", ["s1"]) == ""
    for line in ("kill s9", "kil s1", "quit"):
        assert RUNNER.check(line, ["s1"]) == RUNNER.check(f"/{line}", ["s1"]) != ""
