"""The lesson that the teacher presents on the page, and the votes of the class.

Votes stay in this process and never go through the log, because a lesson may have no majority. For the same reason a
voter needs no login: a phone votes under a random name of its own.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections import defaultdict
from collections.abc import Iterator
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import msgspec
from msgspec.structs import asdict, replace

from coreto.launcher.data.folder import PEOPLE
from coreto.page.teaching.progress import FOLDER, ProgressFile, SolvedPuzzle
from coreto.page.teaching.votes import Votes, table
from coreto.page.web.routes import Answer, Call, Content, Language, Part, Route, StatusError, changes
from coreto.prompt.chat.saved_users import FileMemory
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE
from coreto.texts import LANGUAGES, speaking

if TYPE_CHECKING:
    from coreto.page.teaching.own_lessons import OwnLessons
    from coreto.teaching.lesson_file import Card, Lesson, Plan

"""The folder of the teacher's own lessons, in the data folder."""
UPLOAD_BYTES_MAX = 200_000
"""Maximum size of a request that carries a lesson: a file just above its own limit, in Base64."""
PRESENT_BYTES_MAX = 100_000
"""Maximum size of a request that names the servers of a large class several times."""
Place = Annotated[int, msgspec.Meta(ge=0)]


class Outcome(msgspec.Struct, frozen=True):
    """What became of a message that a card sent. `code` is that of its error, or empty if it was stored."""

    text: str
    code: str = ""
    index: Place = 0
    """Its place in the log, if it was stored."""
    user: str = ""


class Surprise(msgspec.Struct, frozen=True):
    """Something that the cluster did against a card's claim; the page has a sentence for each `kind`."""

    kind: str
    names: tuple[str, ...] = ()
    text: str = ""


class Condition(msgspec.Struct, frozen=True):
    """What is broken on purpose after a card; `model/condition.js` explains the fields."""

    down: tuple[str, ...] = ()
    faults: dict[str, str] = {}
    shift: float = 0.0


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
    cast: dict[str, tuple[str, ...]] = {}
    """The servers that have each role. Without any, the card stays as it was when it was last shown."""
    surprises: tuple[Surprise, ...] = ()
    """If there are any, the card's answer is not announced."""
    acted: float = 0.0
    """When the action began, in Unix seconds."""
    is_alone: bool = False
    """Whether somebody learns without a class; only then is the place stored."""
    is_solved: bool = False
    """Whether the lesson's challenge has just been solved."""
    moment: float = 0.0
    """Where the stretch of the journal that the card describes begins, in Unix seconds."""
    condition: Condition = msgspec.field(default_factory=Condition)


class Fit(msgspec.Struct):
    """A request to check a lesson against the cluster, as the page sees it."""

    lesson: str
    programs: list[str]
    voters: int
    lang: Language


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
        self.began = time.time()
        self.shown: dict[int, Present] = {}
        """The latest state of each card."""

    def take(self, asked: Present) -> Present:
        """Store and return the state of a card, with what a request leaves out taken from its earlier state."""
        before = self.shown.get(asked.card, asked)
        if asked.is_answered and not asked.cast:
            asked = replace(
                asked, outcomes=asked.outcomes or before.outcomes, surprises=before.surprises, acted=before.acted
            )
            asked = replace(asked, moment=before.moment, condition=before.condition)
        if asked.acted > before.acted:  # the later cards were answered without this action
            self.shown = {place: shown for place, shown in self.shown.items() if place < asked.card}
        self.shown[asked.card] = replace(asked, cast=asked.cast or before.cast)
        return self.shown[asked.card]

    def card(self, place: int, lang: str) -> Card:
        """Return a card with the names of the servers that it was shown with. After a surprise it has no answer."""
        from coreto.page.teaching.lesson_fit import cast_card

        lesson, shown = self.texts[lang], self.shown.get(place, Present())
        card = lesson.cards[place]
        if lesson.format > 1:
            with speaking(lang):
                card = cast_card(card, shown.cast or self.shown.get(0, shown).cast or DEFAULT_SERVERS_BY_ROLE)
        return replace(card, answer=None) if shown.surprises else card

    def challenge(self, place: int, lang: str) -> Card | None:
        from coreto.page.teaching.lesson_fit import cast_card

        card = self.texts[lang].challenge
        with speaking(lang):
            return card and cast_card(card, self.shown[place].cast or DEFAULT_SERVERS_BY_ROLE)

    def vacant(self, place: int) -> list[str]:
        from coreto.page.teaching.lesson_fit import vacant_roles

        lesson = self.texts["en"]
        return (
            vacant_roles(lesson.cards[place], self.shown[place].cast or DEFAULT_SERVERS_BY_ROLE)
            if lesson.format > 1
            else []
        )


class Classroom(Part):
    """Used only in the event loop."""

    def __init__(self, data: Path) -> None:
        """`data` is the data folder of the cluster."""
        self._folder = data / FOLDER
        self._progress = ProgressFile(self._folder)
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
        yield Route("POST", "/present", "teach", self._show, PRESENT_BYTES_MAX)
        yield Route("POST", "/cards/fit", "teach", self._fit, PRESENT_BYTES_MAX)
        yield Route("GET", "/cards/now", "watch", _now)
        yield Route("GET", "/code", None, _code)
        yield Route("POST", "/vote", "chat", self._vote)
        yield Route("GET", "/votes", "teach", self._table)
        yield Route("POST", "/solved", "teach", self._note_puzzle)

    def news(self, call: Call) -> Iterator[bytes]:
        if call.right == "chat":
            return changes("poll", lambda: self._poll)
        lesson = changes("lesson", lambda: run.texts if (run := self._runs.get(self._present.lesson)) else None)
        return map(bytes.__add__, lesson, changes("card", lambda: self._screen))

    async def _list(self, call: Call) -> Answer:
        """Return the lessons in each language. Only the teacher gets the own ones, and what is wrong with them.

        Our cards name the servers of the usual cluster, unless the query has `roles`.
        """
        lang = call.names.get("lang", "")
        ours = await asyncio.to_thread(_ours)
        listed: dict[str, Any] = {lang: [plan.lesson for plan in named.values()] for lang, named in ours.items()}
        if "roles" not in call.names:
            listed = {lang: [_with_usual_names(lesson, lang) for lesson in lessons] for lang, lessons in listed.items()}
        if call.right != "teach":
            return listed
        own, problems = await asyncio.to_thread(self._read_own, lang if lang in LANGUAGES else "en")
        voted = [name for name, run in self._runs.items() if any(cast.most_from_one for cast in run.votes.values())]
        listed |= {"own": [plan.lesson for plan in own], "notes": {plan.lesson.name: plan.notes for plan in own}}
        listed["progress"] = await asyncio.to_thread(self._progress.read)
        listed["user"] = await asyncio.to_thread(FileMemory(self._folder.with_name(PEOPLE)).current)
        return listed | {"problems": problems, "folder": str(self._folder), "voted": voted}

    async def _note_puzzle(self, call: Call) -> Answer:
        await asyncio.to_thread(self._progress.note_puzzle, call.body(SolvedPuzzle).puzzle)
        return {}

    def _own(self) -> OwnLessons:
        from coreto.page.teaching.own_lessons import OwnLessons  # many files, which the page does not need to open

        return OwnLessons(self._folder)

    def _read_own(self, lang: str) -> tuple[list[Plan], list[str]]:
        with speaking(lang):
            return self._own().read()

    async def _add(self, call: Call) -> Answer:
        return await asyncio.to_thread(self._keep, call.body(Upload))

    def _keep(self, asked: Upload) -> Answer:
        from coreto.page.teaching.own_lessons import LessonError

        with speaking(asked.lang):
            try:
                return {"name": self._own().add(asked.name, asked.content)}
            except LessonError as error:
                return {"error": str(error)}

    def _plans(self, name: str) -> dict[str, Plan]:
        """Return a lesson in each language, or nothing if there is no such lesson."""
        if name in _ours()["en"]:
            return {lang: named[name] for lang, named in _ours().items()}
        own = next((plan for plan in self._own().read()[0] if plan.lesson.name == name), None)
        return {} if own is None else dict.fromkeys(LANGUAGES, own)

    def _begin(self, name: str) -> _Run | None:
        plans = self._plans(name)
        return _Run({lang: plan.lesson for lang, plan in plans.items()}) if plans else None

    async def _fit(self, call: Call) -> Answer:
        return {"obstacles": await asyncio.to_thread(self._obstacles, call.body(Fit))}

    def _obstacles(self, asked: Fit) -> list[str]:
        from coreto.page.teaching.lesson_fit import obstacles

        if not (plans := self._plans(asked.lesson)):
            raise StatusError(400)
        with speaking(asked.lang):
            return obstacles(plans[asked.lang], asked.programs, asked.voters)

    async def _show(self, call: Call) -> Answer:
        asked = call.body(Present)
        if asked.lesson:
            is_running = asked.lesson == self._present.lesson
            run = self._runs[asked.lesson] if is_running else await asyncio.to_thread(self._begin, asked.lesson)
            if run is None or asked.card > len(run.texts["en"].cards):
                raise StatusError(400)
            self._runs[asked.lesson] = run
            asked = run.take(asked)
        self._present = asked
        self._publish()
        screen = self._screen
        if asked.lesson and asked.is_alone:
            is_last = asked.card == len(self._runs[asked.lesson].texts["en"].cards)
            note = partial(self._progress.note, is_finished=is_last, is_solved=asked.is_solved)
            await asyncio.to_thread(note, asked.lesson, asked.card)
        return {"card": screen}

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
        lesson = run.texts[lang]
        shown = replace(lesson, cards=tuple(run.card(place, lang) for place in range(len(lesson.cards))))
        with speaking(lang):
            return Content(table(shown, run.votes, lang).encode(), "text/csv")

    def _publish(self) -> None:
        present, place = self._present, self._present.card
        self._screen = self._poll = None
        if not present.lesson:
            return
        run = self._runs[present.lesson]
        cards = {lang: run.card(place, lang) for lang, lesson in run.texts.items() if place < len(lesson.cards)}
        card, votes = cards.get("en"), run.votes[place]
        before = [run.shown[number] for number in range(place) if number in run.shown]
        self._screen = {
            **asdict(present),
            "texts": cards,
            "challenge": {} if card else {lang: run.challenge(place, lang) for lang in run.texts},
            "vacant": run.vacant(place) if card else [],
            "began": run.began,
            "answered": [number for number, shown in run.shown.items() if shown.is_answered],
            "results": [
                {"card": number, "moment": shown.moment, "condition": shown.condition}
                for number, shown in sorted(run.shown.items())
                if shown.is_answered
            ],
            "earlier": [one for shown in before for one in shown.outcomes if one.index],
            "votes": votes.counts(len(card.choices) if card else 0, is_one_each=present.is_one_each),
            "most_from_one": votes.most_from_one,
        }
        if card and card.choices:
            self._poll = {
                "round": f"{run.name}.{place}",
                "texts": {lang: {"question": one.sentence, "choices": one.choices} for lang, one in cards.items()},
                "answer": card.answer if present.is_answered else None,
                **({"is_void": True} if present.surprises else {}),
            }


async def _now(_call: Call) -> Answer:
    """Return the time by which frames are stamped, so that a browser can tell whether it has them all."""
    return {"now": time.time()}


async def _code(call: Call) -> Answer:
    """Return the source file of a term, or only its `function`."""
    from coreto.teaching.manual import source_of, source_of_function

    file = call.names.get("file", "")
    source: bytes | None
    if "function" in call.names:
        source = (await asyncio.to_thread(source_of_function, file, call.names["function"])).encode()
    else:
        source = await asyncio.to_thread(source_of, file)
    if not source:
        raise StatusError(404)
    return Content(source)


@cache
def _ours() -> dict[str, dict[str, Plan]]:
    """Return our lessons by language and name. They are read when first needed, so that the page opens faster."""
    from coreto.teaching.lesson_file import plans
    from coreto.teaching.manual import documents

    pages = documents()
    return {lang: {plan.lesson.name: plan for plan in plans(pages, lang)} for lang in LANGUAGES}


def _with_usual_names(lesson: Lesson, lang: str) -> Lesson:
    from coreto.page.teaching.lesson_fit import cast_card

    cast = {
        **DEFAULT_SERVERS_BY_ROLE,
        "down": DEFAULT_SERVERS_BY_ROLE["critical"],
    }  # a card restarts the servers that earlier ones killed
    with speaking(lang):
        cards = tuple(cast_card(card, cast) for card in lesson.cards)
        return replace(lesson, cards=cards, challenge=lesson.challenge and cast_card(lesson.challenge, cast))
