"""A puzzle in progress: its possible moves, and the board after each."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from itertools import combinations

from coreto.simulator.puzzles.board import Board, Machine, Note, Travelling, machine_of
from coreto.simulator.puzzles.judge import harms
from coreto.simulator.puzzles.reading import Puzzle
from coreto.simulator.puzzles.stage import TEXTS, Letter, PuzzleStage
from coreto.simulator.removed_rules import without
from coreto.simulator.script_commands import COMMANDS
from coreto.texts import _
from coreto.texts.user_text import excerpt

MOVES_MAX = 120
"""Maximum moves of one game; the longest solution has about 20."""


class MoveError(Exception):
    """Raised, with a sentence for the player, if a move is impossible. The game is unchanged."""


class PuzzleGame:
    """The rule is off only during a move, so games with different rules can take turns in one thread."""

    def __init__(self, puzzle: Puzzle, *, lacks_rule: bool = True) -> None:
        self._removal = puzzle.removal if lacks_rule else ""
        self._stage = stage = PuzzleStage(puzzle.servers, puzzle.flags, is_checked=not lacks_rule)
        for line in puzzle.opening:
            name, *arguments = line.split()
            (self._possible().get(line) or partial(COMMANDS[name][0], stage, arguments))()
            stage.run_routine()
        stage.notes.clear()
        self.moves: list[str] = []
        self.boards = [self._board(())]
        """The board at the start, and after each move."""

    def play(self, move: str) -> Board:
        before = self.boards[-1]
        if before.harm:
            raise MoveError(_("This puzzle is solved. Undo a move, or start again."))
        if len(self.moves) >= MOVES_MAX:
            raise MoveError(_("A puzzle allows {most} moves. Undo a move, or start again.", most=MOVES_MAX))
        if move not in before.moves:
            raise MoveError(_("The move `{move}` is not possible now.", move=excerpt(move)))
        self._stage.notes.clear()
        with without(self._removal) if self._removal else nullcontext():
            self._possible()[move]()
            self._stage.run_routine()
        self.moves.append(move)
        self.boards.append(self._board(before.servers))
        return self.boards[-1]

    def _possible(self) -> dict[str, Callable[[], None]]:
        stage = self._stage
        moves: dict[str, Callable[[], None]] = {}
        for selector, letter in self._letters():
            moves[f"deliver {selector}"] = partial(self._deliver, letter)
            moves[f"drop {selector}"] = partial(stage.letters.remove, letter)
        for name, server in stage.servers.items():
            moves |= {f"crash {name}": partial(server.crash, 0)} if server.is_up else {f"restart {name}": server.start}
            if stage.is_writing(server):
                moves[f"sync {name}"] = partial(stage.finish_writing, server)
            if server.node and server.node.replica.is_coordinating and len(stage.writes) < len(TEXTS):
                moves[f"write {name}"] = partial(stage.write, name)
        for link in combinations(stage.servers, 2):
            moves[" ".join(["heal" if stage.is_cut(*link) else "cut", *link])] = partial(self._toggle, link)
        return moves | {"wait": stage.wait}

    def _letters(self) -> Iterator[tuple[str, Letter]]:
        seen: Counter[str] = Counter()
        for letter in self._stage.letters:
            words = f"{letter.content.source} {letter.content.target} {letter.content.kind}"
            seen[words] += 1
            yield words if seen[words] == 1 else f"{words} {seen[words]}", letter

    def _deliver(self, letter: Letter) -> None:
        stage, content = self._stage, letter.content
        stage.letters.remove(letter)
        letter.arrive()
        node = stage.servers[content.target].node if content.kind == "prepare" else None
        if (
            node
            and node.replica.promised.counter < content.epoch
            and node.replica.has_live_coordinator(stage.world.now)
        ):
            stage.notes.append(Note("loyal", content.target))

    def _cuts(self) -> tuple[tuple[str, str], ...]:
        return tuple(link for link in combinations(self._stage.servers, 2) if self._stage.is_cut(*link))

    def _toggle(self, link: tuple[str, str]) -> None:
        cuts = set(self._cuts()) ^ {link}
        self._stage.heal()
        for one, other in cuts:
            self._stage.cut(one, other)
            self._stage.cut(other, one)

    def _board(self, before: Sequence[Machine]) -> Board:
        stage = self._stage
        machines = tuple(map(machine_of, stage.servers.values()))
        changes = [note for old, new in zip(before, machines, strict=False) for note in _changes(old, new)]
        harm = next(harms(stage, machines), None)
        return Board(
            servers=machines,
            messages=tuple(Travelling(one.number, one.slot, words, one.content) for words, one in self._letters()),
            cuts=self._cuts(),
            written=tuple((text, write.state) for text, write in stage.writes.items()),
            notes=tuple(dict.fromkeys([*changes, *stage.notes])),
            harm=harm,
            moves=() if harm else tuple(self._possible()),
        )


def _changes(old: Machine, new: Machine) -> Iterator[Note]:
    is_running = "down" not in (old.role, new.role)
    if is_running and new.role != old.role:
        yield Note(new.role, new.name, str(new.epoch))
    elif new.epoch > old.epoch:
        yield Note("promised", new.name, str(new.epoch))
    for tile in old.log:
        if tile.text and tile not in new.log:
            yield Note("replaced" if is_running else "forgotten", new.name, tile.text)
    for tile in new.log:
        if not (tile.text and is_running):
            continue
        if tile not in old.log or old.durable < tile.index <= new.durable:
            yield Note("on_disk" if tile.index <= new.durable else "in_memory", new.name, tile.text)
        if old.commit < tile.index <= new.commit and new.role != "follower":
            yield Note("committed", new.name, tile.text)


def with_rule(puzzle: Puzzle, played: PuzzleGame) -> list[Board]:
    """Make the same moves with the rule on. Return the boards up to the first one that differs."""
    ruled = PuzzleGame(puzzle, lacks_rule=False)
    for move, theirs in zip(played.moves, played.boards[1:], strict=True):
        ours = ruled.play(move)
        if (ours.servers, ours.messages, ours.moves) != (theirs.servers, theirs.messages, theirs.moves):
            break
    return ruled.boards
