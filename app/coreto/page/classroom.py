"""The lesson that the teacher presents on the page, and the votes of the class.

Votes stay in this process and never go through the log, because a lesson may have no majority. For the same reason a
voter needs no login: a phone votes under a random name of its own.
"""

from __future__ import annotations

import asyncio
import secrets
from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from coreto.page.routes import Answer, Call, Content, Language, Part, Route, StatusError, changes
from coreto.page.votes import Votes, table
from coreto.texts import LANGUAGES, speaking

if TYPE_CHECKING:
    from coreto.lab.cards import Lesson
    from coreto.page.own_lessons import OwnLessons

FOLDER = "lessons"
"""The folder of the teacher's own lessons, in the data folder."""
UPLOAD_BYTES_MAX = 200_000
"""Maximum size of a request that carries a lesson: a file just above its own limit, in Base64."""
Place = Annotated[int, msgspec.Meta(ge=0)]


class Outcome(msgspec.Struct, frozen=True):
    """What became of a message that a card sent. `code` is that of its error, or empty if it was stored."""

    text: str
    code: str = ""
    index: Place = 0
    """Its place in the log, if it was stored."""
    user: str = ""


class Present(msgspec.Struct, frozen=True):
    """A request to show a card. The sheet follows the last card. Without `lesson`, the lesson ends."""

    lesson: str = ""
    card: Place = 0
    is_answered: bool = False
    """Whether the card's action was carried out, which closes the vote."""
    outcomes: tuple[Outcome, ...] = ()
    """Without any, an answered card keeps those that it had."""
    is_one_each: bool = False
    """Whether only one vote from each address counts."""


class Vote(msgspec.Struct):
    """A prediction. A later one by the same voter replaces it."""

    round: str
    voter: Annotated[str, msgspec.Meta(min_length=16, max_length=64)]
    choice: Place


class Upload(msgspec.Struct):
    """A request to keep a teacher's file."""

    name: str
    content: bytes
    lang: Language


class _Run:
    """One presentation of a lesson. It keeps the lesson as it was at the start, even if its file changes."""

    def __init__(self, texts: dict[str, Lesson]) -> None:
        self.name = secrets.token_hex(4)
        self.texts = texts
        """The lesson in each language."""
        self.votes: defaultdict[int, Votes] = defaultdict(Votes)
        self.outcomes: dict[int, tuple[Outcome, ...]] = {}


class Classroom(Part):
    """Used only in the event loop."""

    def __init__(self, data: Path) -> None:
        """`data` is the data folder of the cluster."""
        self._folder = data / FOLDER
        self._present = Present()
        self._runs: dict[str, _Run] = {}
        """The latest presentation of each lesson, for the table of its votes."""
        self._screen: dict[str, Any] | None = None
        """What the projector gets."""
        self._poll: dict[str, Any] | None = None
        """What phones get: neither the votes of others, nor the answer before its time."""

    def routes(self) -> Iterator[Route]:
        yield Route("GET", "/cards", "watch", self._list)
        yield Route("POST", "/cards", "teach", self._add, UPLOAD_BYTES_MAX)
        yield Route("POST", "/present", "teach", self._show)
        yield Route("POST", "/vote", "chat", self._vote)
        yield Route("GET", "/votes", "teach", self._table)

    def news(self, call: Call) -> Iterator[bytes]:
        if call.right == "chat":
            return changes("poll", lambda: self._poll)
        lesson = changes("lesson", lambda: run.texts if (run := self._runs.get(self._present.lesson)) else None)
        return map(bytes.__add__, lesson, changes("card", lambda: self._screen))

    async def _list(self, call: Call) -> Answer:
        """Return the lessons in each language. Only the teacher gets the own ones, and what is wrong with them."""
        lang = call.names.get("lang", "")
        ours = await asyncio.to_thread(_ours)
        listed: dict[str, Any] = {lang: list(named.values()) for lang, named in ours.items()}
        if call.right != "teach":
            return listed
        own, problems = await asyncio.to_thread(self._read_own, lang if lang in LANGUAGES else "en")
        voted = [name for name, run in self._runs.items() if any(cast.most_from_one for cast in run.votes.values())]
        return listed | {"own": own, "problems": problems, "folder": str(self._folder), "voted": voted}

    def _own(self) -> OwnLessons:
        from coreto.page.own_lessons import OwnLessons  # many files, which the page does not need to open

        return OwnLessons(self._folder)

    def _read_own(self, lang: str) -> tuple[list[Lesson], list[str]]:
        with speaking(lang):
            return self._own().read()

    async def _add(self, call: Call) -> Answer:
        return await asyncio.to_thread(self._keep, call.body(Upload))

    def _keep(self, asked: Upload) -> Answer:
        from coreto.page.own_lessons import LessonError

        with speaking(asked.lang):
            try:
                return {"name": self._own().add(asked.name, asked.content)}
            except LessonError as error:
                return {"error": str(error)}

    def _begin(self, name: str) -> _Run | None:
        if name in _ours()["en"]:
            return _Run({lang: named[name] for lang, named in _ours().items()})
        own = next((lesson for lesson in self._own().read()[0] if lesson.name == name), None)
        return None if own is None else _Run(dict.fromkeys(LANGUAGES, own))

    async def _show(self, call: Call) -> Answer:
        asked = call.body(Present)
        if asked.lesson:
            is_running = asked.lesson == self._present.lesson
            run = self._runs[asked.lesson] if is_running else await asyncio.to_thread(self._begin, asked.lesson)
            if run is None or asked.card > len(run.texts["en"].cards):
                raise StatusError(400)
            self._runs[asked.lesson] = run
            if asked.outcomes or not asked.is_answered:
                run.outcomes[asked.card] = asked.outcomes
        self._present = asked
        self._publish()
        return {"card": self._screen}

    async def _vote(self, call: Call) -> Answer:
        asked, poll = call.body(Vote), self._poll
        if poll is None or poll["round"] != asked.round or self._present.is_answered:
            return {"error": "closed"}
        if asked.choice >= len(poll["texts"]["en"]["choices"]):
            raise StatusError(400)
        if not self._runs[self._present.lesson].votes[self._present.card].cast(asked.voter, call.remote, asked.choice):
            return {"error": "full"}
        self._publish()
        return {"choice": asked.choice}

    async def _table(self, call: Call) -> Answer:
        run, lang = self._runs.get(call.names.get("lesson", "")), call.names.get("lang", "")
        if run is None or lang not in LANGUAGES:
            raise StatusError(400)
        with speaking(lang):
            return Content(table(run.texts[lang], run.votes, lang).encode(), "text/csv")

    def _publish(self) -> None:
        present, place = self._present, self._present.card
        self._screen = self._poll = None
        if not present.lesson:
            return
        run = self._runs[present.lesson]
        cards = {lang: lesson.cards[place] for lang, lesson in run.texts.items() if place < len(lesson.cards)}
        card, votes = cards.get("en"), run.votes[place]
        self._screen = {
            **msgspec.structs.asdict(present),
            "outcomes": run.outcomes.get(place, ()),
            "earlier": [one for before in range(place) for one in run.outcomes.get(before, ()) if one.index],
            "votes": votes.counts(len(card.choices) if card else 0, is_one_each=present.is_one_each),
            "most_from_one": votes.most_from_one,
        }
        if card and card.choices:
            self._poll = {
                "round": f"{run.name}.{place}",
                "texts": {lang: {"question": one.sentence, "choices": one.choices} for lang, one in cards.items()},
                "answer": card.answer if present.is_answered else None,
            }


@cache
def _ours() -> dict[str, dict[str, Lesson]]:
    """Return our lessons by language and name. They are read when first needed, so that the page opens faster."""
    from coreto.lab.cards import lessons
    from coreto.lab.guide import documents

    pages = documents()
    return {lang: {lesson.name: lesson for lesson in lessons(pages, lang)} for lang in LANGUAGES}
