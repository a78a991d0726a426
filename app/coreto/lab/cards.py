"""Reads a lesson: one Markdown file that is the teacher's plan, the presenter's cards and the students' sheet.

Teachers write such files too, so this is a stored format. docs/en/lessons/README.md describes it. A card is:

    ### One sentence, or a question

    - A: a choice, if the class votes
    - B: another one

    ```
    > /kill s3        the action: what is typed at the prompt
    > oi
    ```

    **Answer B · Log.** What the class sees afterwards, in this lens.

A block marked `sandbox` has the moves of the lens's sandbox, and one marked `script` a chapter of a protocol script.
Any other block with a language is shown on the card. Other paragraphs are notes for the teacher.
"""

from __future__ import annotations

import re
import textwrap
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Literal, NamedTuple

import msgspec

from coreto.lab.guide import chapters
from coreto.texts import _
from coreto.texts.written import UnreadableError, as_typed, excerpt
from coreto.wire.names import comparable

FORMAT = 1
"""The number of the format. A file may name it in a line `<!-- lesson format 1 -->`; without one it has format 1."""
CARDS_MAX = 60
LINES_MAX, LINE_CHARACTERS_MAX = 10, 200
"""Maximum lines in the action of a card, and characters in each."""
MOVES_MAX = 100
"""Maximum moves in a sandbox, as on the page."""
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
    "chat": ("Chat",),
    "chat-by-clock": ("Chat by wall clock", "Chat por hora"),
    "learn": ("Learn", "Aprender"),
}
"""What a card can show, and how a lesson names it. A key begins with the name of a tab of the page."""

_FORMAT = re.compile(r"<!--\s*lesson format (\S+?)\s*-->", re.IGNORECASE)
_FENCE = re.compile(r"\s*(`{3,}|~{3,})\s*([\w+#-]*)")
_HEADING = re.compile(r"(#{1,6})(?:\s+|(?<=##))([^#\s].*)")
_CHOICE = re.compile(r"(?:[-*+•\u2010-\u2015]\s*([A-Za-z])[:).]|([A-Ea-e])[:)])\s+(.*)")
_NUMBERED = re.compile(r"\d{1,3}[.)]\s+(.*)")
_BOLD = re.compile(r"\*\*(.+?)\*\*(?!\*)[.:]?\s*(.*)")
_ANSWER = re.compile(r"(?:answer|resposta):?\s+([a-z])\b[\s·•,.:|\u2010-\u2015-]*(.*)", re.IGNORECASE)
_LINKS = re.compile(r"(?:\[[^]]+\]\([^)]*\)[ ·]*)+")
_FURTHER = re.compile(r"`coreto learn ([a-z][\w-]*)`")
_REMARK = re.compile(r" {3}|\t")
"""Where the remark after a line of an action begins."""
_PEOPLE = "(ana|bia|caio)"
_LAMPORT_MOVE = re.compile(rf"event {_PEOPLE}|(?:send|deliver) {_PEOPLE} (?!\2){_PEOPLE}")
_BULLY_MOVE = re.compile(r"(?:kill|restart|cut|call) s[123]|heal")

Check = Callable[[Literal["action", "script"], str], str]
"""Returns why a line of an action, or the line that names a script, cannot be played; or an empty string."""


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


class _Block(NamedTuple):
    """A heading, a paragraph, an item of a list, or the lines between two fences."""

    line: int
    kind: str
    """`#` to `######`, `text`, `choice`, `numbered` or `code`."""
    text: str
    mark: str = ""
    """The letter of a choice, or the language of code."""


def lessons(pages: Mapping[str, bytes], language: str) -> list[Lesson]:
    """Return our lessons, in the order of the course. `pages`: see `guide.documents`."""
    plans = [chapter for chapter in chapters(pages, language) if re.search("/lessons/(?!README)", chapter.path)]
    return [read_lesson(chapter.name, pages[chapter.path].decode()) for chapter in plans]


def read_lesson(name: str, plan: str, check: Check = lambda _kind, _line: "") -> Lesson:
    """Raise `UnreadableError`, with the line, at the first mistake."""
    blocks = list(_blocks(_without_comments(textwrap.dedent(as_typed(plan)))))
    if not blocks or blocks[0].kind != "#":
        raise UnreadableError(
            _("a lesson begins with its title, such as `# Elections`"), blocks[0].line if blocks else 1
        )
    sections: list[list[_Block]] = []
    for block in blocks:
        if block.kind in ("#", "##", "###"):
            sections.append([])
        sections[-1].append(block)
    cards = [section for section in sections if section[0].kind == "###"]
    for block in (block for section in sections if section[0].kind != "###" for block in section):
        if block.kind == "text" and _result(block) is not None:
            raise UnreadableError(_("this ends a card, but no line with `### ` has begun one"), block.line)
    if not cards:
        raise UnreadableError(_("the lesson has no card: begin one with `### ` and a sentence"), blocks[-1].line)
    if len(cards) > CARDS_MAX:
        raise UnreadableError(_("a lesson has at most {limit} cards", limit=CARDS_MAX), cards[CARDS_MAX][0].line)
    goal = next((block.text for block in sections[0] if block.kind == "text" and not _LINKS.fullmatch(block.text)), "")
    answered = [_BOLD.fullmatch(block.text) for block in blocks if block.kind == "numbered"]
    further = [name for block in blocks if block.kind == "text" for name in _FURTHER.findall(block.text)]
    return Lesson(
        name,
        blocks[0].text,
        goal,
        tuple(_card(section, check) for section in cards),
        tuple((found[1], found[2]) for found in answered if found),
        tuple(dict.fromkeys(further)),
    )


# Markdown.


def _without_comments(plan: str) -> list[str]:
    """Return the lines of a plan, with an empty one for each line of a comment. Refuse another format."""
    if (found := _FORMAT.search(plan)) and found[1] != str(FORMAT):
        reason = _(
            "the lesson has format {number}, and this Coreto reads format {known}: use a newer Coreto",
            number=excerpt(found[1]),
            known=FORMAT,
        )
        raise UnreadableError(reason, plan.count("\n", 0, found.start()) + 1)
    return re.sub(r"(?ms)^<!--.*?(?:-->|\Z)", lambda comment: "\n" * comment[0].count("\n"), plan).split("\n")


def _blocks(lines: list[str]) -> Iterator[_Block]:
    opened: _Block | None = None
    """The paragraph or item that the next line may continue."""
    numbered = enumerate(lines, 1)
    for number, line in numbered:
        block = _code(number, line, numbered) or _begun(number, " ".join(line.split()))
        if opened and block.kind == "text" and block.text and not block.text.startswith(">") and not _result(block):
            opened = opened._replace(text=f"{opened.text} {block.text}")
            continue
        if opened:
            yield opened
        opened = block if block.kind in ("text", "choice", "numbered") and block.text else None
        if opened is None and block.kind != "text":
            yield block
    if opened:
        yield opened


def _begun(number: int, line: str) -> _Block:
    if found := _HEADING.fullmatch(line):
        return _Block(number, found[1], found[2])
    if found := _CHOICE.fullmatch(line):
        return _Block(number, "choice", found[3], (found[1] or found[2]).upper())
    if found := _NUMBERED.fullmatch(line):
        return _Block(number, "numbered", found[1])
    return _Block(number, "text", line)


def _code(number: int, line: str, following: Iterator[tuple[int, str]]) -> _Block | None:
    """If this line is a fence, take the lines up to the next one."""
    fence = _FENCE.fullmatch(line.rstrip())
    if fence is None:
        return None
    lines: list[str] = []
    for _number, inside in following:
        if inside.strip() == fence[1]:
            return _Block(number, "code", "\n".join(lines), fence[2].lower())
        lines.append(inside.rstrip())
    raise UnreadableError(_("this block is never closed with {fence}", fence=fence[1]), number)


def _lines(block: _Block) -> Iterator[tuple[int, str]]:
    """Yield the lines of code that are not empty, each with its number and without its remark."""
    for number, line in enumerate(block.text.split("\n"), block.line + 1):
        if line.strip():
            yield number, _REMARK.split(re.sub(r"^>\s*", "> ", line.strip()))[0].strip()


# A card.


class _Result(NamedTuple):
    """The paragraph that ends a card."""

    letter: str
    lens: str
    """Empty if the paragraph has an answer, but no lens that exists."""
    text: str


def _result(block: _Block) -> _Result | None:
    bold = _BOLD.fullmatch(block.text)
    if bold is None:
        return None
    answer = _ANSWER.fullmatch(bold[1].strip())
    wanted = comparable((answer[2] if answer else bold[1]).strip(" .:").replace("\u2019", "'"))
    lens = next((lens for lens, names in LENSES.items() if wanted in map(comparable, names)), "")
    return _Result(answer[1].upper() if answer else "", lens, bold[2]) if answer or lens else None


def _card(section: list[_Block], check: Check) -> Card:
    line, result = _ending(section)
    choices = [block for block in section if block.kind == "choice"]
    for place, choice in enumerate(choices):
        if choice.mark != LETTERS[place : place + 1]:
            raise UnreadableError(_("the choices are A, B, C, D and E, in this order"), choice.line)
    if len(choices) == 1:
        raise UnreadableError(_("a vote needs at least two choices"), choices[0].line)
    if choices and not result.letter:
        raise UnreadableError(_("the card has choices, so name the right one, as in `**Answer B · Log.**`"), line)
    if result.letter and result.letter not in LETTERS[: len(choices)]:
        raise UnreadableError(_("the card has no choice {letter}", letter=result.letter), line)
    code = [block for block in section if block.kind == "code"]
    return Card(
        section[0].text,
        tuple(choice.text for choice in choices),
        LETTERS.index(result.letter) if result.letter else None,
        _action([line for block in code if not block.mark for line in _lines(block)], check),
        result.lens,
        result.text,
        "\n\n".join(block.text for block in code if block.mark not in ("", "sandbox", "script")),
        _moves([line for block in code if block.mark == "sandbox" for line in _lines(block)], result.lens),
        _script([line for block in code if block.mark == "script" for line in _lines(block)], result.lens, check),
    )


def _ending(section: list[_Block]) -> tuple[int, _Result]:
    texts = [block for block in section if block.kind == "text"]
    for block in texts:
        if block.text.startswith(">"):
            raise UnreadableError(_("put the lines of an action between two lines of ```"), block.line)
    found = [(block.line, result) for block in texts if (result := _result(block))]
    if len(found) > 1:
        raise UnreadableError(_("this ends a card, but no line with `### ` has begun one"), found[1][0])
    if found and found[0][1].lens:
        return found[0]
    bold = [block.line for block in texts if block.text.startswith("**")]
    reason = _(
        "a card ends with its lens in bold, as in `**Log.**`; the lenses are Log, Election, Clocks, Lamport and "
        "Network, and `coreto guide lessons` has more names"
    )
    raise UnreadableError(reason, found[0][0] if found else [*bold, section[0].line][0])


def _action(lines: list[tuple[int, str]], check: Check) -> tuple[str, ...]:
    for place, (number, line) in enumerate(lines):
        if not line.startswith("> "):
            reason = _("a line of an action begins with `> `; code to show needs a language, as in ```python")
        elif place >= LINES_MAX or len(line[2:]) > LINE_CHARACTERS_MAX:
            reason = _(
                "an action has at most {lines} lines of {characters} characters",
                lines=LINES_MAX,
                characters=LINE_CHARACTERS_MAX,
            )
        else:
            reason = check("action", line[2:])
        if reason:
            raise UnreadableError(reason, number)
    return tuple(line[2:] for _number, line in lines)


def _moves(lines: list[tuple[int, str]], lens: str) -> tuple[str, ...]:
    moves = [" ".join(line.lower().split()) for _number, line in lines]
    sent = Counter[str]()
    for place, ((number, _line), move) in enumerate(zip(lines, moves, strict=True)):
        verb, _space, people = move.partition(" ")
        sent[people] += {"send": 1, "deliver": -1}.get(verb, 0)
        reason = ""
        if place >= MOVES_MAX:
            reason = _("a sandbox has at most {limit} moves", limit=MOVES_MAX)
        elif lens == "election-bully":
            if not _BULLY_MOVE.fullmatch(move):
                reason = _("the moves are `kill s3`, `restart s3`, `cut s3`, `call s3` and `heal`, for s1, s2 and s3")
        elif not lens.startswith("lamport"):
            reason = _("only Lamport, Vector clocks and Bully have a sandbox")
        elif not _LAMPORT_MOVE.fullmatch(move):
            reason = _("the moves are `event ana`, `send ana bia` and `deliver ana bia`, for ana, bia and caio")
        elif sent[people] < 0:
            reason = _("no such message is on its way")
        if reason:
            raise UnreadableError(reason, number)
    return tuple(moves)


def _script(lines: list[tuple[int, str]], lens: str, check: Check) -> str:
    if not lines:
        return ""
    number, line = lines[-1][0], " ".join(lines[-1][1].lower().split())
    if len(lines) > 1 or lens not in ("log", "election") or not re.fullmatch(r"[\w-]+ [1-9][0-9]?", line):
        reason = _("a card in Log or Election can show one script and its chapter, as in `figure-8 3`")
    else:
        reason = check("script", line)
    if reason:
        raise UnreadableError(reason, number)
    return line
