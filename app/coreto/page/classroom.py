"""The lesson that the teacher presents on the page, and the votes of the class.

Votes stay in this process and never go through the log, because a lesson may have no majority. For the same reason a
voter needs no login: a phone votes under a random name of its own.
"""

from __future__ import annotations

import asyncio
import secrets
from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from coreto.page.routes import Answer, Call, Part, Route, StatusError, changes
from coreto.texts import LANGUAGES

if TYPE_CHECKING:
    from coreto.lab.cards import Card, Lesson

VOTERS_MAX = 500
"""Maximum votes on one card."""
Place = Annotated[int, msgspec.Meta(ge=0)]


class Outcome(msgspec.Struct, frozen=True):
    """What became of a message that a card sent. `code` is that of its error, or empty if it was stored."""

    text: str
    code: str = ""


class Present(msgspec.Struct, frozen=True):
    """A request to show a card. The sheet follows the last card. Without `lesson`, the lesson ends."""

    lesson: str = ""
    card: Place = 0
    is_answered: bool = False
    """Whether the card's action was carried out, which closes the vote."""
    outcomes: tuple[Outcome, ...] = ()


class Vote(msgspec.Struct):
    """A prediction. A later one by the same voter replaces it."""

    round: str
    voter: Annotated[str, msgspec.Meta(min_length=16, max_length=64)]
    choice: Place


class Classroom(Part):
    """Used only in the event loop."""

    def __init__(self) -> None:
        self._present = Present()
        self._run = ""
        """Identifies this presentation of the lesson."""
        self._votes: defaultdict[int, dict[str, int]] = defaultdict(dict)
        """For each card, the choice of each voter."""
        self._screen: dict[str, Any] | None = None
        """What the projector gets."""
        self._poll: dict[str, Any] | None = None
        """What phones get: neither the votes of others, nor the answer before its time."""

    def routes(self) -> Iterator[Route]:
        yield Route("GET", "/cards", "watch", _all_lessons)
        yield Route("POST", "/present", "teach", self._show)
        yield Route("POST", "/vote", "chat", self._vote)

    def news(self, call: Call) -> Iterator[bytes]:
        return changes("poll", lambda: self._poll) if call.right == "chat" else changes("card", lambda: self._screen)

    async def _show(self, call: Call) -> Answer:
        asked = call.body(Present)
        lesson = (await asyncio.to_thread(_lessons))["en"].get(asked.lesson)
        if asked.lesson and (lesson is None or asked.card > len(lesson.cards)):
            raise StatusError(400)
        if asked.lesson != self._present.lesson:
            self._run = secrets.token_hex(4)
            self._votes.clear()
        self._present = asked
        self._publish()
        return {"card": self._screen}

    async def _vote(self, call: Call) -> Answer:
        asked, poll = call.body(Vote), self._poll
        if poll is None or poll["round"] != asked.round or self._present.is_answered:
            return {"error": "closed"}
        if asked.choice >= len(poll["texts"]["en"]["choices"]):
            raise StatusError(400)
        votes = self._votes[self._present.card]
        if asked.voter not in votes and len(votes) >= VOTERS_MAX:
            return {"error": "full"}
        votes[asked.voter] = asked.choice
        self._publish()
        return {"choice": asked.choice}

    def _publish(self) -> None:
        present = self._present
        self._screen = self._poll = None
        if not present.lesson:
            return
        card, counts = self._card("en"), Counter(self._votes[present.card].values())
        choices = range(len(card.choices) if card else 0)
        self._screen = {**msgspec.structs.asdict(present), "votes": [counts[choice] for choice in choices]}
        if card and card.choices:
            cards = {lang: self._card(lang) or card for lang in LANGUAGES}
            self._poll = {
                "round": f"{self._run}.{present.card}",
                "texts": {lang: {"question": one.sentence, "choices": one.choices} for lang, one in cards.items()},
                "answer": card.answer if present.is_answered else None,
            }

    def _card(self, lang: str) -> Card | None:
        cards = _lessons()[lang][self._present.lesson].cards
        return cards[self._present.card] if self._present.card < len(cards) else None


async def _all_lessons(_call: Call) -> Answer:
    return {lang: list(named.values()) for lang, named in (await asyncio.to_thread(_lessons)).items()}


@cache
def _lessons() -> dict[str, dict[str, Lesson]]:
    """Return the lessons by language and name. They are read when first needed, so that the page opens faster."""
    from coreto.lab.cards import lessons
    from coreto.lab.guide import documents

    pages = documents()
    return {lang: {lesson.name: lesson for lesson in lessons(pages, lang)} for lang in LANGUAGES}
