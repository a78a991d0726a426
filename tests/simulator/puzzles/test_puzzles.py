"""Each puzzle can be won without its rule, only by playing, and never with the rule."""

import pytest

from coreto.simulator.puzzles.board import Note
from coreto.simulator.puzzles.game import MOVES_MAX, PuzzleGame, with_rule
from coreto.simulator.puzzles.reading import code_of, puzzles
from coreto.teaching.learning_path import steps
from coreto.texts import speaking
from coreto.web.server.static_files import text_of
from coreto.web.teaching.progress import Position, ProgressFile
from coreto.web.teaching.puzzle_games import TEXT_FIELDS, PuzzleGames
from tests.support.puzzle_games import random_game
from tests.support.repetitions import repetitions

every_puzzle = pytest.mark.parametrize("puzzle", puzzles().values(), ids=list(puzzles()))
OUTCOMES = {
    "pizza-twice": ("twice", "deliver ana s1 retry", ["confirmed"]),
    "majority-of-one": ("histories", "wait", ["failed"]),
    "stubborn-winner": ("gone", "deliver s1 s2 promise", ["fetch"]),
    "only-in-memory": ("gone", "deliver s3 s1 append", []),
    "broken-promise": ("histories", "deliver s3 s1 append", ["promise", "refuse"]),
    "majority-is-not-enough": ("gone", "deliver s1 s3 ack", []),
}
"""The harm of each solution, the move at which the rule makes the difference, and the messages after that move."""


def played(name, moves, *, lacks_rule=True):
    game = PuzzleGame(puzzles()[name], lacks_rule=lacks_rule)
    for move in moves:
        game.play(move)
    return game


def deliver_in_order(game):
    for _ in range(30):
        if moves := game.boards[-1].moves:
            game.play(next((move for move in moves if move.startswith("deliver")), "wait"))
    return game.boards[-1]


@every_puzzle
def test_puzzle_solution_causes_a_violation_only_while_the_safety_rule_is_disabled(puzzle):
    game = played(puzzle.name, puzzle.solution)
    *before, last = with_rule(puzzle, game)
    kinds = [message.content.kind for message in last.messages]
    assert (game.boards[-1].harm.kind, game.moves[len(before) - 1], kinds) == OUTCOMES[puzzle.name]
    assert last.harm is None
    assert 3 <= len(code_of(puzzle).lines) <= 4


@every_puzzle
def test_puzzle_cannot_be_won_by_just_waiting_or_delivering_messages_in_order(puzzle):
    assert played(puzzle.name, ["wait"] * 10).boards[-1].harm is None
    board = deliver_in_order(PuzzleGame(puzzle))
    assert board.harm is None
    assert board.written == (("pizza", "confirmed"),)


@every_puzzle
def test_random_moves_never_win_a_puzzle_while_its_safety_rule_is_enabled(puzzle):
    for seed in range(repetitions(5)):
        assert random_game(puzzle, seed, lacks_rule=False).boards[-1].harm is None, seed


@every_puzzle
def test_web_interface_has_a_description_for_every_event_in_random_puzzle_games(puzzle):
    texts = text_of("texts/board.js")
    for seed in range(repetitions(3)):
        boards = random_game(puzzle, seed, lacks_rule=True).boards
        kinds = {one.kind for board in boards for one in (*board.notes, *(sent.content for sent in board.messages))}
        assert [kind for kind in kinds if texts.count(f" {kind}: (") < 2] == [], seed


@pytest.mark.parametrize(
    ("name", "moves", "harm"),
    [
        ("pizza-twice", "crash s1, restart s1, wait", "twice"),
        (
            "stubborn-winner",
            "cut s2 s3, deliver s3 s1 append, deliver s1 s3 ack, deliver s3 ana confirmed, wait, crash s3",
            "halted",
        ),
        (
            "only-in-memory",
            "deliver s3 s1 append, deliver s3 s2 append, deliver s1 s3 ack, deliver s2 s3 ack, "
            "crash s1, crash s2, crash s3, restart s1, restart s2, restart s3",
            "gone",
        ),
    ],
)
def test_puzzle_can_also_be_won_with_an_alternative_solution(name, moves, harm):
    assert deliver_in_order(played(name, moves.split(", "))).harm.kind == harm


def test_undelivered_puzzle_message_keeps_its_keyboard_shortcut():
    board = played("broken-promise", ["deliver s2 s1 prepare", "deliver s3 s1 append"]).boards[-1]
    assert {one.content.kind: one.slot for one in board.messages} == {"ack": 0, "promise": 1}


def test_raft_figure_8_puzzle_starts_with_the_expected_log_epochs():
    servers = played("majority-is-not-enough", []).boards[0].servers
    assert [[tile.epoch for tile in server.log] for server in servers] == [[1], [1, 2], [1, 1, 3]]


def test_interleaved_puzzle_games_do_not_affect_each_other():
    alone = {name: played(name, puzzle.solution).boards for name, puzzle in puzzles().items()}
    games = PuzzleGames()
    for count in [*range(14), 2, 3]:
        for name, puzzle in puzzles().items():
            assert games.answer(name, puzzle.solution[:count], 0)["boards"] == alone[name][: count + 1]
    assert played("pizza-twice", puzzles()["pizza-twice"].solution, lacks_rule=False).boards[-1].harm is None


@pytest.mark.parametrize(
    ("name", "moves", "error"),
    [
        ("chess", (), "There is no such puzzle."),
        ("pizza-twice", ("restart s1",), "The move `restart s1` is not possible now."),
        ("pizza-twice", ("run 10000",), "The move `run 10000` is not possible now."),
        ("pizza-twice", (*puzzles()["pizza-twice"].solution, "wait"), "This puzzle is solved."),
        ("majority-of-one", ("cut s1 s2", "heal s1 s2") * MOVES_MAX, f"A puzzle is limited to {MOVES_MAX} moves."),
    ],
)
def test_impossible_move_is_refused_with_a_reason(name, moves, error):
    with speaking("en"):
        assert PuzzleGames().answer(name, moves, 0)["error"].startswith(error)


@every_puzzle
def test_puzzle_has_two_hints_and_every_text_in_both_languages(puzzle):
    assert len(puzzle.hints) == 2
    texts = (*(getattr(puzzle, key) for key in TEXT_FIELDS), *puzzle.hints, *puzzle.coaching)
    assert all(words.en and words.pt for words in texts)


def test_every_puzzle_is_on_the_learning_path():
    assert {step.name for step in steps("pt") if step.kind == "puzzle"} == set(puzzles())


def test_puzzle_progress_and_lesson_progress_do_not_overwrite_each_other(tmp_path):
    file = ProgressFile(tmp_path)
    file.mark_puzzle_solved("pizza-twice")
    file.note("failover", Position(2), is_finished=False, is_solved=False)
    file.mark_puzzle_solved("broken-promise")
    progress = ProgressFile(tmp_path).read()
    assert (progress.lesson, progress.positions) == ("failover", {"failover": Position(2)})
    assert progress.solved == ("puzzle/pizza-twice", "puzzle/broken-promise")


def test_two_election_winners_with_the_same_epoch_number_have_distinct_epochs():
    moves = "crash s3, wait, restart s3, deliver s2 s1 prepare, deliver s3 s1 prepare, "
    moves += "deliver s1 s2 promise, deliver s1 s3 promise"
    _s1, s2, s3 = played("majority-of-one", moves.split(", ")).boards[-1].servers
    assert [(server.role, server.epoch, server.owner) for server in (s2, s3)] == [
        ("establishing", 2, "s2"),
        ("establishing", 2, "s3"),
    ]


def test_puzzle_explains_that_a_deposed_coordinator_missing_a_message_is_harmless():
    moves = "cut s1 s3, cut s2 s3, wait, deliver s2 s1 prepare, deliver s1 s2 promise, deliver s2 s1 append, "
    moves += "deliver s1 s2 ack, write s2, deliver ana s2 request, deliver s2 s1 append, deliver s1 s2 ack, "
    moves += "deliver s2 ana confirmed"
    board = played("majority-of-one", moves.split(", ")).boards[-1]
    assert (board.harm, board.outlook) == (None, Note("outdated", "s3", "samba"))


def test_raft_figure_8_puzzle_is_declared_unwinnable_only_once_a_majority_has_the_noop():
    puzzle = puzzles()["majority-is-not-enough"]
    assert not any(board.outlook for board in played(puzzle.name, puzzle.solution).boards)
    assert played(puzzle.name, ["deliver s3 s1 append"] * 2).boards[-1].outlook == Note("safe", about="pizza")
    for seed in range(repetitions(5)):
        boards = random_game(puzzle, seed, lacks_rule=True).boards
        safe_texts = {board.outlook.about for board in boards if board.outlook and board.outlook.kind == "safe"}
        assert boards[-1].harm is None or boards[-1].harm.text not in safe_texts, seed


def test_puzzle_distinguishes_the_standard_solution_from_other_ways_to_win():
    solution = puzzles()["majority-of-one"].solution
    other_win = ("cut s1 s3", "cut s2 s3", "wait", "deliver ana s3 request", "deliver s3 ana confirmed", *solution[-4:])
    answers = [PuzzleGames().answer("majority-of-one", moves, 0) for moves in (solution, other_win)]
    assert [answer["is_like_solution"] for answer in answers] == [True, False]


@every_puzzle
def test_replaying_a_won_puzzle_with_the_safety_rule_enabled_loses_no_confirmed_message(puzzle):
    games = PuzzleGames()
    sequel = games.answer(puzzle.name, puzzle.solution, 0)["sequel"]
    board = games.answer(puzzle.name, tuple(sequel), 0, has_rule=True)["boards"][-1]
    (coordinator,) = (server for server in board.servers if server.role == "coordinator")
    is_confirmed = board.written == (("pizza", "confirmed"),)
    assert is_confirmed == (puzzle.name in ("pizza-twice", "stubborn-winner"))
    assert coordinator.chat == ("pizza",) or not is_confirmed
    assert board.harm is None
