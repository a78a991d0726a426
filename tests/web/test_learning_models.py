"""What the web interface computes for puzzles, socket challenges and a student's own server."""

from pathlib import Path

import pytest

from coreto.simulator.puzzles.game import PuzzleGame
from coreto.simulator.puzzles.reading import puzzles
from coreto.teaching.sockets.run import run_moves
from tests.support.javascript import JavaScriptFunction

pytestmark = pytest.mark.processes

call = JavaScriptFunction(Path(__file__).with_name("learning-models.js"), seconds=120)
_close_script = call.closing_fixture()
FIRST, SECOND = "request ana s1 ha id=1", "request ana s1 ha id=2"
LOST = (FIRST, "lose s1", "reopen ana")


def test_epochs_with_the_same_number_are_distinguished_by_proposer_and_colour():
    game = PuzzleGame(puzzles()["majority-of-one"])
    for move in ("crash s3", "wait", "restart s3"):
        game.play(move)
    _s1, s2, s3 = call("withEpochNames", game.boards)["servers"]
    assert [s2["epochName"], s3["epochName"], s2["log"][0]["epochName"]] == ["2.s2", "2.s3", "1"]
    assert s2["hue"] != s3["hue"]


@pytest.mark.parametrize(
    ("attempt", "mistakes"),
    [
        ((*LOST, SECOND, "reply s1", SECOND, "reply s1"), ["abandoned", "reused"]),
        ((*LOST, SECOND, "reply s1", FIRST, "reply s1"), []),
    ],
    ids=["two mistakes that cancel", "late retry"],
)
def test_request_id_challenge_checks_the_ids_and_not_just_the_message_count(attempt, mistakes):
    solution = run_moves((*LOST, FIRST, "reply s1", SECOND, "reply s1"))
    assert [mistake["kind"] for mistake in call("requestIdMistakes", run_moves(attempt), solution)] == mistakes


def test_server_known_only_to_the_reference_is_shown_as_external_not_as_a_learner():
    events = [{"event": "server_listed", "name": name, "rank": 1} for name in ("s1", "s2", "mine")]
    events.append({"event": "members_changed", "voters": ["s1"]})
    events.append({"event": "timer_set", "name": "s2", "time": 1})
    assert call("externalsAndLearners", events) == [["mine"], ["s2"]]
