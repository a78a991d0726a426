"""Judges a puzzle by what users would see. It knows neither the puzzle nor its rule, so any way to do harm counts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations

from coreto.simulator.puzzles.board import Harm, ServerState
from coreto.simulator.puzzles.stage import PuzzleStage


def harms(stage: PuzzleStage, states: Sequence[ServerState]) -> Iterator[Harm]:
    """Yield every harm: a message shown twice, a confirmed message that is lost, and chats that differ."""
    for state in states:
        for text in state.chat:
            if state.chat.count(text) > 1:
                yield Harm("twice", text, state.name)
    yield from _lost_confirmations(stage, states)
    for first, second in combinations(states, 2):
        # A chat that is only shorter is no harm: its server will catch up.
        for first_text, second_text in zip(first.chat, second.chat, strict=False):
            if first_text != second_text:
                yield Harm("histories", second_text, first.name, second.name)


def _lost_confirmations(stage: PuzzleStage, states: Sequence[ServerState]) -> Iterator[Harm]:
    """Find a message with a ✓ that the winner of a later epoch lacks. An earlier coordinator may lack it."""
    halted_names = [note.name for note in stage.notes if note.about == "committed_truncated"]
    for text, write in stage.writes.items():
        coordinators_with_text = [
            server.name for server in states if server.role == "coordinator" and text in server.chat
        ]
        for state in states:
            node = stage.servers[state.name].node
            coordinator_state = node.replica.coordinator_state if node else None
            if coordinator_state is None or write.confirmed_in is None or coordinator_state.epoch <= write.confirmed_in:
                continue
            if any(tile.text == text for tile in state.log):
                continue
            if state.role == "coordinator" and coordinators_with_text:
                yield Harm("histories", text, state.name, coordinators_with_text[0])
            elif state.role == "coordinator":
                yield Harm("gone", text, state.name)
            elif halted_names:
                yield Harm("halted", text, state.name, halted_names[0])
