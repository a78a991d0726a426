"""Reads the presenter's cards out of a lesson's plan, so that plan, sheet and cards have one source.

A card is a section of the plan:

    ### One sentence, or a question

    - A: a choice, if the class votes
    - B: another one

    ```
    > /kill s3        the action: what is typed at the prompt
    > oi
    ```

    **Answer B · Log.** What the class sees afterwards, in this lens.

A code block with a language is shown on the card. Other paragraphs are notes for the teacher.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

import msgspec

from coreto.lab.guide import chapters

LENSES = {
    "overview": ("Overview", "Visão geral"),
    "log": ("Log",),
    "election": ("Election", "Eleição"),
    "clocks": ("Clocks", "Relógios"),
    "lamport": ("Lamport",),
    "lamport-by-course": ("Lamport by the course's rule", "Lamport pela regra da disciplina"),
    "chat": ("Chat",),
    "chat-by-clock": ("Chat by wall clock", "Chat por hora"),
    "learn": ("Learn", "Aprender"),
}
"""The tabs of the page, and how a plan names them."""

_LINES = r"(.+(?:\n(?!\n|1\. |- ).+)*)"
"""The rest of a paragraph or of a list item."""
_CARD = re.compile(r"^### (.+)\n((?:(?!##).*\n)*)", re.MULTILINE)
_CHOICE = re.compile(rf"^- [A-E]: {_LINES}", re.MULTILINE)
_TYPED = re.compile(r"^> (.+?)(?: {2,}.*)?$", re.MULTILINE)
_SHOWN = re.compile(r"^```\w+\n(.*?)\n```$", re.MULTILINE | re.DOTALL)
_RESULT = re.compile(rf"^\*\*(?:\w+ ([A-E]) · )?([^*\n]+)\.\*\* {_LINES}", re.MULTILINE)
_GOAL = re.compile(rf"\A# .+\n\n\[.+\n\n{_LINES}")
_ANSWERED = re.compile(rf"^1\. \*\*([^*]+)\*\*\s{_LINES}", re.MULTILINE)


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


class Lesson(msgspec.Struct, frozen=True):
    """A lesson in one language."""

    name: str
    title: str
    goal: str
    cards: tuple[Card, ...]
    sheet: tuple[tuple[str, str], ...]
    """Questions with their answers."""


def lessons(pages: Mapping[str, bytes], language: str) -> list[Lesson]:
    """Return the chapters that have cards, in the order of the course. `pages`: see `guide.documents`."""
    plans = [chapter for chapter in chapters(pages, language) if "/lessons/" in chapter.path]
    found = [read_lesson(chapter.name, chapter.title, pages[chapter.path].decode()) for chapter in plans]
    return [lesson for lesson in found if lesson.cards]


def read_lesson(name: str, title: str, plan: str) -> Lesson:
    """Raise `ValueError` if a card names no lens, or an answer that it does not offer."""
    cards = tuple(_card(sentence, text) for sentence, text in _CARD.findall(plan)) if _ANSWERED.search(plan) else ()
    goal = _GOAL.match(plan)
    sheet = tuple((_joined(question), _joined(answer)) for question, answer in _ANSWERED.findall(plan))
    return Lesson(name, title, _joined(goal[1]) if goal else "", cards, sheet)


def _card(sentence: str, text: str) -> Card:
    found = _RESULT.search(text)
    lens = next((lens for lens, names in LENSES.items() if found and found[2] in names), None)
    if found is None or lens is None:
        raise ValueError(f"the card {sentence!r} does not end with a lens in bold, such as **Log.**")
    choices = tuple(map(_joined, _CHOICE.findall(text)))
    answer = "ABCDE".index(found[1]) if found[1] else None
    if (answer is None) != (not choices) or (answer or 0) > max(0, len(choices) - 1):
        raise ValueError(f"the answer of the card {sentence!r} is not one of its choices")
    shown = "\n\n".join(_SHOWN.findall(text))
    return Card(sentence, choices, answer, tuple(_TYPED.findall(text)), lens, _joined(found[3]), shown)


def _joined(text: str) -> str:
    return " ".join(text.split())
