"""A student on her own laptop: the tutorial, an exercise and a lesson."""

import re

import pytest

from tests.support.classroom import PROJECTOR
from tests.support.exercises import own_version, solution_text
from tests.support.lone_learner import LoneLearner
from tests.walks.seats import guards_of
from tests.walks.steps import (
    ASKS_NAME,
    DOCS,
    IN_EMPTY_CHANNEL,
    leave,
    log_in_first,
    say,
    start_coreto,
    stops_cluster,
    welcome_without_password,
)

TUTORIAL = (DOCS / "en/ten-minutes.md").read_text("utf-8")
RESULTS = {
    "oi, pessoal": ["✓ <ana> oi, pessoal"],
    "/channel sala": ["You are in sala, a new channel."],
    "/kill s3": ["s3 was killed: type /restart s3 to start it again."],
    "/why coordinator": ["s… is the coordinator, in epoch …. What led to this:", "All steps: /why coordinator all"],
    "/restart s3": ["s3 is running again."],
    "/partition s1 | s2,s3": ["Active faults: 2"],
    "/faults": ["Active faults: 2"],
    "/heal": ["All programs can reach each other again: all network faults are cleared."],
    "/skew s1 +5s": ["s1's clock jumped by +5 s."],
    "/help lab": ["Commands: faults. To see how to type one: /help COMMAND"],
    "/why last": ["Log entry … is of type publish, …. How it got this position:", "All steps: /why last all"],
    "/clocks": ["How far each clock is ahead of this machine's, …:", "…All measurements: /clocks all"],
}


def test_tutorial_keeps_every_message_through_its_faults_and_a_restart(run):
    name, *lines = [line.replace("\\|", "|") for line in re.findall(r"(?m)^\| `(.+?)` \|", TUTORIAL)]
    assert lines == list(RESULTS)
    ana, _address = start_coreto(run)
    log_in_first(ana, name)
    texts = []
    for line, results in RESULTS.items():
        ana.types(line, *results)
        if line.startswith(("/kill", "/partition", "/skew")):
            texts.append(f"after {line.split()[0][1:]}")
            say(ana, name, texts[-1])
    first = leave(ana)

    ana, _address = start_coreto(run)
    ana.sees("Welcome back, ana. You are in sala. Latest messages:", *(f"<ana> {text}" for text in texts))
    assert (first, leave(ana)) == ([ASKS_NAME], [])


def test_second_terminal_joins_the_same_cluster(run):
    ana, _address = start_coreto(run)
    log_in_first(ana, "ana")
    bia = run("coreto")
    bia.sees("See it in your browser: …", "Break it: ….")
    bia.answers(ASKS_NAME, "bia", f"{welcome_without_password('bia')} Recently active: ana. {IN_EMPTY_CHANNEL}")
    say(bia, "bia", "oi, ana")
    ana.sees("[for you] <bia> oi, ana")
    assert leave(bia) == [
        ASKS_NAME,
        "A running cluster is already using this folder: this prompt joins it, and the cluster keeps running when you "
        "leave.",
    ]
    assert leave(ana) == [ASKS_NAME, stops_cluster("bia")]


def test_exercise_fails_as_given_and_is_solved_after_the_fix(run, room):
    guards = run("coreto learn lamport").ends(
        "lamport.py is ready for you to edit. Your task is at the top of the file.",
        "To test it: coreto simulate lamport.py",
        "What a node can do: coreto guide exercises",
        "Hints, and a worked solution: coreto guide lamport",
    )
    guards += run("coreto simulate lamport.py").ends(
        "✗ level 1 of 3, a perfect network: seed 0 fails",
        "Node … received … it arrived before it was sent.",
        "!  1 …",
        "!  2 …",
        "! marks where the bug shows up.",
        "step  line  symptoms (the cause may be elsewhere)",
        "To repeat this run with print() and breakpoint() enabled:",
        "To see every variable after each of these steps:",
        status=1,
    )
    (room.first.home / "lamport.py").write_text(own_version(solution_text("lamport")), "utf-8")
    guards += run("coreto simulate lamport.py").ends(
        *(f"✓ level {level} of 3, …" for level in (1, 2, 3)),
        "No failure in … runs: seeds 0 to 199 of each level above, ….",
        "You solved the lamport exercise.",
        "To test more seeds: …",
        "To compare with our solution: coreto guide lamport",
    )
    assert "Write a Lamport clock (solved)" in room.first.does("learn", "all")
    assert guards == []


@pytest.mark.nightly("a walk can't skip cards: a whole lesson and its challenge, in a browser beside a terminal")
def test_first_lesson_from_the_welcome_screen(run, browse):
    prompt, address = start_coreto(run)
    log_in_first(prompt, "ana")
    window = browse(address, PROJECTOR)
    window.page.click('.lesson-invite button:has-text("Lesson 1")')
    LoneLearner(window, by_keyboard=False).take("first-chat")
    prompt.sees(*(f"<ana> {text}" for text in ("hello!", "hi, bia", "what time is it?")))
    prompt.sees("<ana> all have this", "<ana> one is missing")  # the two attempts at the challenge
    assert guards_of(window) == []
    window.page.close()
    assert leave(prompt) == [ASKS_NAME]
