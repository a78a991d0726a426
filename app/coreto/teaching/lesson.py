"""A lesson as data: its cards, its terms and its sheet. `lesson_file` reads it from Markdown."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

FORMAT = 4
"""The newest format. A file may name its own in a line `<!-- lesson format 4 -->`; without one it has format 1."""
LETTERS = "ABCDE"
LENSES = {
    "overview": ("Overview", "Início", "Visão geral"),
    "log": ("Log",),
    "log-at-commit": ("Log at the commit", "Log na confirmação"),
    "election": ("Election", "Eleição"),
    "election-bully": ("Bully",),
    "clocks": ("Clocks", "Relógios"),
    "lamport": ("Lamport",),
    "lamport-by-course": ("Lamport by the course's rule", "Lamport pela regra da disciplina"),
    "lamport-by-vectors": ("Vector clocks", "Relógios vetoriais"),
    "network": ("Network", "Rede"),
    "sockets": ("Sockets",),
    "sockets-bytes": ("Bytes",),
    "chat": ("Chat",),
    "chat-by-clock": ("Chat by wall clock", "Chat por hora"),
    "learn": ("Learn", "Aprender"),
}
"""What a card can show, and how a lesson names it. A key begins with the name of a tab of the page."""
FACTS_ABOUT_SERVERS = ("has", "lacks", "coordinator", "corrected", "untouched", "down")
SOCKET_LENSES = ("sockets", "sockets-bytes")


class Fact(msgspec.Struct, frozen=True):
    """One line of a card's check: something that can be observed on the cluster."""

    kind: str
    value: str = ""
    choice: int | None = None
    """The choice that claims this; None if the card claims it whatever its answer."""


class Term(msgspec.Struct, frozen=True):
    """A term of the textbooks."""

    name: str
    meaning: str
    code: str = ""
    """The file that implements it, as a path in the package."""


class Card(msgspec.Struct, frozen=True):
    """One sentence, one lens and one action."""

    sentence: str
    choices: tuple[str, ...]
    answer: int | None
    """The position of the right choice; None without a vote."""
    action: tuple[str, ...]
    """Lines for the prompt: commands and messages."""
    lens: str
    result: str
    shown: str
    """Code to show on the card."""
    moves: tuple[str, ...] = ()
    """What happens in the sandbox of the lens, from its start."""
    script: str = ""
    """The name of a protocol script and the number of a chapter, which the lens shows instead of the cluster."""
    facts: tuple[Fact, ...] = ()
    explanation: tuple[str, ...] = ()
    """The paragraphs that a learner reads first; of a challenge, its hint."""
    why: str = ""
    """More about the result."""
    reasons: tuple[str, ...] = ()
    """For each choice, what is wrong with it, or an empty string."""
    steps: tuple[str, ...] = ()
    """A text for each phase that the lens steps through."""
    before: tuple[str, ...] | None = None
    """The moves, or the script, that the lens shows while the question is open; None if it shows none."""


class Lesson(msgspec.Struct, frozen=True):
    """A lesson in one language."""

    name: str
    title: str
    goal: str
    cards: tuple[Card, ...]
    sheet: tuple[tuple[str, str], ...]
    """Questions with their answers."""
    further: tuple[str, ...] = ()
    """The scenarios and scripts that the plan names as `coreto learn NAME`."""
    terms: tuple[Term, ...] = ()
    format: int = 1
    summary: tuple[str, ...] = ()
    challenge: Card | None = None
    """Its sentence is the task, its facts are the goal, and its action or moves are one solution."""
    code: Term | None = None
    """A function of Coreto that does what the lesson teaches."""
    onward: tuple[str, ...] = ()
    """What to do after this lesson."""


class Plan(NamedTuple):
    """A lesson, and parts of its file with the numbers of their lines."""

    lesson: Lesson
    actions: list[tuple[int, str]]
    facts: list[tuple[int, Fact]]
    notes: list[tuple[int, str]]
    """Everything that the class does not see, except headings and comments."""
    warnings: tuple[tuple[int, str], ...] = ()
    """What a newer format would read, but the file's own does not."""
