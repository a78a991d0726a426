"""Judges a puzzle by what users would see. It knows neither the puzzle nor its rule, so any way to do harm counts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations

from coreto.simulator.puzzles.board import Harm, Machine
from coreto.simulator.puzzles.stage import PuzzleStage


def harms(stage: PuzzleStage, machines: Sequence[Machine]) -> Iterator[Harm]:
    for machine in machines:
        yield from (Harm("twice", text, machine.name) for text in machine.chat if machine.chat.count(text) > 1)
    yield from _lost_confirmations(stage, machines)
    for one, other in combinations(machines, 2):
        # A chat that is only shorter is no harm: its server will catch up.
        pairs = zip(one.chat, other.chat, strict=False)
        yield from (Harm("histories", theirs, one.name, other.name) for ours, theirs in pairs if ours != theirs)


def _lost_confirmations(stage: PuzzleStage, machines: Sequence[Machine]) -> Iterator[Harm]:
    """Find a message with a ✓ that the winner of a later epoch lacks. An earlier coordinator may lack it."""
    halted = [note.name for note in stage.notes if note.about == "committed_truncated"]
    for text, write in stage.writes.items():
        showing = [one.name for one in machines if one.role == "coordinator" and text in one.chat]
        for machine in machines:
            node = stage.servers[machine.name].node
            coordinator_state = node.replica.coordinator_state if node else None
            if coordinator_state is None or write.confirmed_in is None or coordinator_state.epoch <= write.confirmed_in:
                continue
            if any(tile.text == text for tile in machine.log):
                continue
            if machine.role == "coordinator":
                yield Harm("histories" if showing else "gone", text, machine.name, *showing[:1])
            elif halted:
                yield Harm("halted", text, machine.name, halted[0])
