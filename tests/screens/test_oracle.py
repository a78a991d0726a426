"""The oracle notices each kind of false statement, and accepts its true twin."""

import inspect
import re
from dataclasses import replace

import pytest

from coreto.commands.cluster import summary
from tests.screens.advice import advised_commands, promised_effect
from tests.screens.claims import claims_in
from tests.screens.oracle import judge, shared_epochs, statement
from tests.screens.truth import ROLES, Truth

VOTERS = frozenset({"s1", "s2", "s3"})


def truth_without(*killed):
    statuses = {name: {"role": "follower", "epoch": 2, "last": 9} for name in VOTERS.difference(killed)}
    if len(killed) < 2:
        statuses["s3"] |= {"role": "coordinator", "copies": [["s1", 0, 0.1], ["s2", 0, 0.1]]}
    programs = {name: "killed" if name in killed else "running" for name in VOTERS | ROLES}
    return Truth(statuses, VOTERS, ROLES | statuses.keys(), programs, is_stored=len(killed) < 2)


WHOLE, DEGRADED, STOPPED = truth_without(), truth_without("s1"), truth_without("s1", "s2")
UNPLUGGED = replace(STOPPED, programs={})
ENDED = Truth(is_running=False)


@pytest.mark.parametrize(
    ("view", "subject", "text", "true_of", "false_of"),
    [
        ("condition", "", "Degraded · 2 of 3", DEGRADED, WHOLE),
        ("condition", "", "Healthy · 3 of 3", WHOLE, DEGRADED),
        ("condition", "", "Checking", UNPLUGGED, WHOLE),
        (
            "/status",
            "",
            "The chat works: 2 of 3 servers are a majority. One more failure will stop it.",
            DEGRADED,
            WHOLE,
        ),
        ("/why coordinator", "", "s3 is the coordinator, in epoch 2.s3. What led to this:", WHOLE, STOPPED),
        ("verdict", "", "The chat works: 3 of 3 servers are responding.", WHOLE, DEGRADED),
        ("verdict", "", "The chat has stopped: no quorum.", STOPPED, DEGRADED),
        ("log role", "s3", "coordinator", WHOLE, STOPPED),
        ("overview", "", "s3 is the coordinator.", WHOLE, ENDED),
        ("overview", "", "(draws s2, s3)", replace(WHOLE, voters=VOTERS - {"s1"}, reachable=frozenset()), WHOLE),
        ("status line", "", "geral · coordinator s3 · 2/3 alive (s1 down) · epoch 2.s3", DEGRADED, WHOLE),
    ],
)
def test_screen_oracle_accepts_a_statement_only_if_it_matches_the_cluster_state(view, subject, text, true_of, false_of):
    said = [statement(view, subject, text)]
    assert judge(said, [true_of]) == []
    assert "is false" in judge(said, [false_of])[0]
    assert judge(said, [false_of, true_of]) == []


def test_screen_oracle_skips_unrecognised_sentences_and_still_checks_later_ones():
    (finding,) = judge([statement("overview", "", "All is well. s1 is the coordinator.")], [WHOLE])
    assert finding.startswith("'s1 is the coordinator.' is false")


def test_screen_oracle_recognises_every_health_summary_sentence():
    """Without this, a new wording would leave the stories with nothing to judge."""
    lines = re.findall(r'"((?:The chat|It is not known) [^"]*)"', inspect.getsource(summary))
    assert len(lines) > 5
    assert [line for line in lines if not claims_in("", line.format(count=2, total=3, servers="servers"))] == []


def test_screen_oracle_detects_two_coordinators_shown_for_the_same_epoch():
    def said(*epochs):
        return [statement("/why", "", f"s{n} is the coordinator, in epoch {epoch}.") for n, epoch in enumerate(epochs)]

    assert shared_epochs(said("2", "2"))
    assert not shared_epochs(said("2.s0", "2.s1"))


def test_screen_oracle_extracts_a_suggested_command_and_checks_its_effect():
    (line,) = advised_commands("s1 was killed: type /restart s1 to start it again.")
    assert [promised_effect(line, DEGRADED)(truth) for truth in (WHOLE, DEGRADED)] == [True, False]
