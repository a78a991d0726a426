"""Reads a lesson: one Markdown file that is the teacher's plan, the presenter's cards and the students' sheet.

Teachers write such files too, so this is a stored format. docs/en/lessons/README.md describes it. A card is:

    ### One sentence, or a question

    What a learner must know first.

    - A: a choice, if the class votes
    - B: another one

    ```
    > /kill {coordinator}        the action: what is typed at the prompt
    > oi
    ```

    ```check
    A: refused                   what the cluster does if this choice is right
    B: stored
    ```

    **Answer B · Log.** What the class sees afterwards, in this lens.

    **Why?** More about the result.

    **Why not A?** What is wrong with that choice.

A block marked `sandbox` has the moves of the lens's sandbox, and one marked `script` a chapter of a protocol script.
Any other block with a language is shown on the card. Everything else is a note for the teacher.

Format 2 added the roles in braces and the block `check`. In a file of format 1 they stay text and code to show.
Format 3 added what somebody alone needs: explanations, reasons, steps, and the sections that end a lesson (what was
learned, a challenge, the code). In older formats these stay notes for the teacher.
Format 4 added the lenses Sockets and Bytes with their moves, more checks, and the section "What next".
"""

from __future__ import annotations

import re
import textwrap
import unicodedata
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import takewhile
from typing import Literal, NamedTuple

import msgspec

from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE, roles_in, with_names
from coreto.teaching.manual import chapters
from coreto.teaching.sockets.moves import COUNTS, PROGRAM, read_moves
from coreto.texts import _
from coreto.texts.user_text import UnreadableError, as_typed, excerpt
from coreto.wire.names import comparable

FORMAT = 4
"""The newest format. A file may name its own in a line `<!-- lesson format 4 -->`; without one it has format 1."""
CARDS_MAX = 60
LINES_MAX = 10
LINE_CHARACTERS_MAX = 200
"""Maximum lines in the action of a card, and characters in each."""
MOVES_MAX = 100
"""Maximum moves in a sandbox, as on the page."""
FACTS_MAX = 20
"""Maximum lines in the check of a card."""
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

_FORMAT = re.compile(r"<!--\s*lesson format (\S+?)\s*-->", re.IGNORECASE)
_FENCE = re.compile(r"\s*(`{3,}|~{3,})\s*([\w+#-]*)")
_HEADING = re.compile(r"(#{1,6})(?:\s+|(?<=##))([^#\s].*)")
_CHOICE = re.compile(r"(?:[-*+•\u2010-\u2015]\s*([A-Za-z])[:).]|([A-Ea-e])[:)])\s+(.*)")
_NUMBERED = re.compile(r"\d{1,3}[.)]\s+(.*)")
_BULLET = re.compile(r"[-*+•\u2010-\u2015]\s+(.*)")
_QUESTIONS_HEADING = re.compile(r"\b(?:question|pergunta|quest[õoãa]|exerc)", re.IGNORECASE)
_TERMS_HEADING = re.compile(r"(?:terms|termos)\b", re.IGNORECASE)
_HEADING_PREFIX = r"[*_]*(?:\d[^:]*:\s*|\d+[.)]\s*)?"
"""Bold, a number, or the minutes of a plan, in front of the name of a section."""
_SUMMARY_HEADING = re.compile(
    rf"{_HEADING_PREFIX}(?:what (?:you|we) (?:have )?learn|summary|o que (?:voc[eê]s? )?aprende|resumo)\w*",
    re.IGNORECASE,
)
_CHALLENGE_HEADING = re.compile(rf"{_HEADING_PREFIX}(?:challenge|desafio)(?![^\W_])", re.IGNORECASE)
_CODE_HEADING = re.compile(rf"{_HEADING_PREFIX}(?:the |o )?(?:code|c[oó]digo)[\W_]*$", re.IGNORECASE)
_ONWARD_HEADING = re.compile(
    rf"{_HEADING_PREFIX}(?:what(?:.s| is| comes)? next|next steps|e agora|pr[oó]ximos passos)[\W_]*$", re.IGNORECASE
)
WHY_PARAGRAPH = re.compile(
    r"(?:\*\*|__)\s*(?:why|por ?qu[eê])(?:\s+(?:not|n[ãa]o)\s+(?:a\s+(?=[a-z]\b))?"
    r"([a-z](?:(?:, ?| (?:n?or|ou|nem) )[a-z])*))?[\s?:.]*(?:\*\*|__)[?:.]?\s*(.*)",
    re.IGNORECASE,
)
"""The label of a reason: its letters, if any, and its text."""
_FUNCTION_LINK = re.compile(r"(.*?)\s*\[`?(\w+)(?:\(\))?`?\]\([./]*app/coreto/([\w/.-]+)\)\.?")
_CODE_LINK = re.compile(r"\s*\[[^]]+\]\([./]*app/coreto/([\w/.-]+)\)$")
FACT_LINE = re.compile(r"(?:([A-Za-z])\s*[:)]\s*)?(\S+)\s*(.*)")
_NAMES = r"[^\s,]+(?:\s*,\s*[^\s,]+)*"
FACTS_ABOUT_SERVERS = ("has", "lacks", "coordinator", "corrected", "untouched", "down")
FACT_VALUES = {
    **dict.fromkeys(("stored", "refused", "waiting"), ""),
    **dict.fromkeys(FACTS_ABOUT_SERVERS, _NAMES),
    **dict.fromkeys(("disks", "missing", "killed", "believers"), r"[0-9]{1,3}"),
    "alive": "",
    "vector": r"[0-9]{1,2},[0-9]{1,2},[0-9]{1,2}",
    "ahead": r"[+-]?[0-9]{1,6} ?s",
    "cut": "",
    "apart": r"[1-9][0-9]{0,5} ?s",
    "author": r"\S{1,32}",
    **dict.fromkeys(COUNTS, rf"(?:{PROGRAM}) [0-9]{{1,2}}"),
}
"""The kinds of facts, and the pattern of what follows each. `page/files/model/facts.js` judges those about the
cluster, and `page/files/sockets/sandbox.js` the counts of an experiment."""
FACT_FORMATS = {
    **dict.fromkeys(("untouched", "down", "missing", "killed", "believers", "alive", "vector"), 3),
    **dict.fromkeys(("author", "cut", "apart", *COUNTS), 4),
}
"""The format that added each kind of fact, if it is later than 2."""
SOCKET_LENSES = ("sockets", "sockets-bytes")
QUESTION_MARK = "?"
"""In a sandbox, the line after the moves that are shown while the question is open."""
BOLD_LABEL = re.compile(r"\*\*(.+?)\*\*(?!\*)[.:]?\s*(.*)")
_ANSWER = re.compile(r"(?:answer|resposta):?\s+([a-z])\b[\s·•,.:|\u2010-\u2015-]*(.*)", re.IGNORECASE)
_LINKS = re.compile(r"(?:\[[^]]+\]\([^)]*\)[ ·]*)+")
_FURTHER = re.compile(r"`coreto learn ([a-z][\w-]*)`")
_REMARK = re.compile(r" {3}|\t")
"""Where the remark after a line of an action begins."""
_PEOPLE = "(ana|bia|caio)"
_LAMPORT_MOVE = re.compile(rf"event {_PEOPLE}|(?:send|deliver) {_PEOPLE} (?!\2){_PEOPLE}")
_BULLY_MOVE = re.compile(r"(?:kill|restart|cut|call) s[123]|heal")

LineValidator = Callable[[Literal["action", "script"], str], str]
"""Returns why a line of an action, or the line that names a script, cannot be played; or an empty string."""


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


class NumberedLine(NamedTuple):
    number: int
    text: str


class Block(NamedTuple):
    """A heading, a paragraph, an item of a list, or the lines between two fences."""

    line: int
    kind: str
    """`#` to `######`, `text`, `choice`, `numbered`, `bullet` or `code`."""
    text: str
    mark: str = ""
    """The letter of a choice, or the language of code."""
    format: int = FORMAT
    """The format of its file. Before format 4, a paragraph that begins with **Sockets.** does not end a card."""


def plans(pages: Mapping[str, bytes], language: str) -> list[Plan]:
    """Return our lessons, in the order of the course. `pages`: see `manual.documents`."""
    lesson_chapters = [
        chapter for chapter in chapters(pages, language) if re.search("/lessons/(?!README)", chapter.path)
    ]
    return [read_plan(chapter.name, pages[chapter.path].decode()) for chapter in lesson_chapters]


def lessons(pages: Mapping[str, bytes], language: str) -> list[Lesson]:
    return [plan.lesson for plan in plans(pages, language)]


def read_plan(name: str, text: str, check: LineValidator = lambda _kind, _line: "") -> Plan:
    """Raise `UnreadableError`, with the line, at the first mistake."""
    text = textwrap.dedent(as_typed(without_padding(text)))
    version = format_of(text)
    text = unicodedata.normalize("NFC", text) if version > 2 else text
    lines, unclosed = without_comments(text)
    blocks = list(read_blocks(lines, version))
    sections = _sections(blocks, version)
    cards = [section for section in sections if section[0].kind == "###"]
    goal = [block for block in sections[0] if block.kind == "text" and not _LINKS.fullmatch(block.text)][:1]
    terms: dict[Block, Term] = {}
    sheet: dict[Block, tuple[str, str]] = {}
    for section in sections:
        heading = section[0]
        for block in section:
            if term := _term(block, heading, version):
                terms[block] = term
            if question_and_answer := _question(block, heading):
                sheet[block] = question_and_answer
    further = []
    for block in blocks:
        if block.kind in ("text", "bullet"):
            further += _FURTHER.findall(block.text)
    summary = _list_items(_blocks_under(_SUMMARY_HEADING, sections, version))
    onward = _list_items(_blocks_under(_ONWARD_HEADING, sections, version)) if version > 3 else []
    code = _function_links(_blocks_under(_CODE_HEADING, sections, version))
    challenge = _challenge_as_card(_blocks_under(_CHALLENGE_HEADING, sections, version))
    on_cards = [block for section in (*cards, challenge) for block in parts_of_card(section, version)]
    around_cards = [blocks[0], *goal, *terms, *sheet, *summary, *onward, *code]
    if version > 1:
        _check_roles(on_cards, around_cards)
    lesson = Lesson(
        name=name,
        title=blocks[0].text,
        goal=goal[0].text if goal else "",
        cards=tuple(read_card(section, version, check) for section in cards),
        sheet=tuple(sheet.values()),
        further=tuple(dict.fromkeys(further)),
        terms=tuple(terms.values()),
        format=version,
        summary=tuple(block.text for block in summary),
        challenge=_challenge(challenge, check) if challenge else None,
        code=next(iter(code.values()), None),
        onward=tuple(block.text for block in onward),
    )
    visible_lines = {block.line for block in (*on_cards, *around_cards)}
    notes = [(block.line, block.text) for block in blocks if block.line not in visible_lines and block.kind != "##"]
    check_lines = code_lines(on_cards, "check") if version > 1 else []
    return Plan(
        lesson=lesson,
        actions=[(number, line.removeprefix("> ")) for number, line in code_lines(on_cards, "")],
        facts=[(number, read_fact(number, line, version)) for number, line in check_lines],
        notes=notes + unclosed,
        warnings=_warnings(blocks, on_cards, version),
    )


def _warnings(blocks: list[Block], on_cards: list[Block], version: int) -> tuple[tuple[int, str], ...]:
    """Return the first line that was probably written for a newer format than the file names, with what to do."""
    format_by_line = {}
    for block in blocks:
        why = WHY_PARAGRAPH.match(block.text)
        if block.kind == "text" and why and why[1]:
            format_by_line[block.line] = 3
    format_by_line |= {block.line: 2 for block in on_cards if set(roles_in(block.text)) & set(DEFAULT_SERVERS_BY_ROLE)}
    for number, line in code_lines(on_cards, "check"):
        if (match := FACT_LINE.fullmatch(line)) and match[2].lower() in FACT_VALUES:
            format_by_line[number] = FACT_FORMATS.get(match[2].lower(), 2)
    too_new_lines = {
        number: required_format for number, required_format in format_by_line.items() if required_format > version
    }
    if not too_new_lines:
        return ()
    reason = _(
        "roles in braces, checks and reasons are read as plain text unless the file begins with {line}",
        line=f"`<!-- lesson format {max(too_new_lines.values())} -->`",
    )
    return ((min(too_new_lines), reason),)


def _blocks_under(heading: re.Pattern[str], sections: list[list[Block]], version: int) -> list[Block]:
    """Return the blocks of one of the sections that format 3 added."""
    matching_sections = [section for section in sections if section[0].kind == "##" and heading.match(section[0].text)]
    if version > 2 and len(matching_sections) > 1:
        raise UnreadableError(_("a lesson has this section only once"), matching_sections[1][0].line)
    return matching_sections[0][1:] if matching_sections and version > 2 else []


def _list_items(blocks: list[Block]) -> list[Block]:
    """Return the items of the list; without a list, the paragraphs."""
    items = [block for block in blocks if block.kind in ("bullet", "numbered")]
    return items or [block for block in blocks if block.kind == "text"]


def _function_links(blocks: list[Block]) -> dict[Block, Term]:
    links = {block: _FUNCTION_LINK.fullmatch(block.text) for block in blocks if block.kind == "text"}
    return {block: Term(link[2], link[1], link[3]) for block, link in links.items() if link}


def _check_ending(section: list[Block], version: int) -> None:
    """Refuse a section that ends a lesson, if it would be read as something else."""
    heading = section[0]
    names = (_SUMMARY_HEADING, _CHALLENGE_HEADING, _CODE_HEADING)
    match = next(filter(None, (name.match(heading.text) for name in names)), None)
    if match is None:
        return
    is_only_the_name = not heading.text[match.end() :].strip(" *_:.")
    if version > 2 and heading.kind != "##" and is_only_the_name:
        raise UnreadableError(_("this section needs a heading with `## `"), heading.line)
    if version < 3 and heading.kind == "##" and match.re is _CHALLENGE_HEADING and any(map(is_card_result, section)):
        reason = _("a challenge needs the first line {line}", line="`<!-- lesson format 3 -->`")
        raise UnreadableError(reason, heading.line)


def _challenge_as_card(blocks: list[Block]) -> list[Block]:
    """A challenge is written like a card, with its task as a paragraph instead of a heading."""
    if blocks and (blocks[0].kind != "text" or card_result(blocks[0])):
        raise UnreadableError(_("a challenge begins with a paragraph that gives the task"), blocks[0].line)
    return [blocks[0]._replace(kind="###"), *blocks[1:]] if blocks else []


def _challenge(section: list[Block], check: LineValidator) -> Card:
    card = read_card(section, section[0].format, check)
    if not card.facts or card.choices or card.script:
        raise UnreadableError(_("a challenge needs a block `check`, and has no choices and no script"), section[0].line)
    return card


def _sections(blocks: list[Block], version: int) -> list[list[Block]]:
    """Return the blocks in groups that each begin with a heading."""
    if not blocks or blocks[0].kind != "#":
        raise UnreadableError(
            _("a lesson begins with its title, such as `# Elections`"), blocks[0].line if blocks else 1
        )
    sections: list[list[Block]] = []
    for block in blocks:
        if block.kind in ("#", "##", "###"):
            sections.append([])
        sections[-1].append(block)
    for section in sections[1:]:
        _check_ending(section, version)
    cards = [section for section in sections if section[0].kind == "###"]
    challenge = _blocks_under(_CHALLENGE_HEADING, sections, version)
    for block in (block for section in sections if section[0].kind != "###" for block in section):
        if block.kind == "text" and card_result(block) is not None and block not in challenge:
            raise UnreadableError(_("this ends a card, but no line with `### ` has begun one"), block.line)
    if not cards:
        raise UnreadableError(_("the lesson has no card: begin one with `### ` and a sentence"), blocks[-1].line)
    if len(cards) > CARDS_MAX:
        raise UnreadableError(_("a lesson has at most {limit} cards", limit=CARDS_MAX), cards[CARDS_MAX][0].line)
    return sections


def _question(block: Block, heading: Block) -> tuple[str, str] | None:
    """Return the question and the answer, if the block belongs to the sheet."""
    is_under_questions = heading.kind == "##" and bool(_QUESTIONS_HEADING.search(heading.text))
    is_item = block.kind in ("numbered", "bullet")
    if not (is_item or (is_under_questions and block.kind == "text")):
        return None
    if bold := BOLD_LABEL.fullmatch(block.text):
        is_question = block.kind == "numbered" or "?" in bold[1] or (is_item and is_under_questions)
        return (bold[1], bold[2]) if is_question else None
    if not (is_item and is_under_questions):
        return None
    question, mark, answer = block.text.rpartition("?")
    return (question + mark, answer.strip()) if mark else (block.text, "")


def _term(block: Block, heading: Block, version: int) -> Term | None:
    bold = BOLD_LABEL.fullmatch(block.text)
    name = re.sub(f"^{_HEADING_PREFIX}", "", heading.text) if version > 2 else heading.text
    if not (bold and block.kind == "bullet" and _TERMS_HEADING.match(name)):
        return None
    link = _CODE_LINK.search(bold[2])
    return Term(bold[1].rstrip(":."), _CODE_LINK.sub("", bold[2]), link[1] if link else "")


def _check_roles(on_cards: list[Block], around_cards: list[Block]) -> None:
    texts = [(block.line, block.text) for block in on_cards if block.kind != "code"]
    for number, text in sorted([*texts, *code_lines(on_cards, ""), *code_lines(on_cards, "check")]):
        if unknown := [role for role in roles_in(text) if role not in DEFAULT_SERVERS_BY_ROLE]:
            reason = _(
                "there is no role {name}; the roles are {names}",
                name=unknown[0],
                names=", ".join(DEFAULT_SERVERS_BY_ROLE),
            )
            raise UnreadableError(reason, number)
    for block in around_cards:
        if any(role in DEFAULT_SERVERS_BY_ROLE for role in roles_in(block.text)):
            raise UnreadableError(_("a role in braces gets its names only on a card"), block.line)


# Markdown.


def without_padding(plan: str) -> str:
    """Remove NULs from the end, and refuse one elsewhere: it stands where text was lost."""
    plan = plan.rstrip("\0") or plan
    if "\0" in plan:
        reason = _("this line has a NUL character, so the file is damaged or is not plain text: type the line again")
        raise UnreadableError(reason, plan.count("\n", 0, plan.index("\0")) + 1)
    return plan


def format_of(plan: str) -> int:
    match = _FORMAT.search(plan)
    if match is None:
        return 1
    if match[1] not in map(str, range(1, FORMAT + 1)):
        reason = _(
            "the lesson has format {number}, and this Coreto reads format {known}: use a newer Coreto",
            number=excerpt(match[1]),
            known=FORMAT,
        )
        raise UnreadableError(reason, plan.count("\n", 0, match.start()) + 1)
    return int(match[1])


def without_comments(plan: str) -> tuple[list[str], list[tuple[int, str]]]:
    """Return the lines of a plan, with an empty one for each line of a comment. Also return the lines of a comment
    that is never closed, with their numbers: it hides the rest of the file, which is rarely meant."""

    def blank(comment: re.Match[str]) -> str:
        return "\n" * comment[0].count("\n") if comment[1] else comment[0]

    lines = re.sub(r"(?ms)^<!--.*?(-->|\Z)", blank, plan).split("\n")
    unclosed_indexes = (index for index, line in enumerate(lines) if line.startswith("<!--") and "-->" not in line)
    end = next(unclosed_indexes, len(lines))
    return lines[:end], [(number, line) for number, line in enumerate(lines[end:], end + 1) if line.strip()]


def read_blocks(lines: list[str], version: int) -> Iterator[Block]:
    open_block: Block | None = None
    """The paragraph or item that the next line may continue."""
    heading = ""
    numbered = enumerate(lines, 1)
    for number, line in numbered:
        block = _read_code_block(number, line, numbered) or _parse_line(number, " ".join(line.split()))
        block = block._replace(format=version)
        if block.kind in ("#", "##", "###"):
            heading = block.kind
        if block.kind == "text" and (item := _BULLET.fullmatch(block.text)) and _begins_item(heading, open_block, line):
            block = block._replace(kind="bullet", text=item[1])
        stands_alone = (
            block.text.startswith(">") or card_result(block) or (version > 2 and WHY_PARAGRAPH.match(block.text))
        )
        if open_block and block.kind == "text" and block.text and not stands_alone:
            open_block = open_block._replace(text=f"{open_block.text} {block.text}")
            continue
        if open_block:
            yield open_block
        open_block = block if block.kind in ("text", "choice", "numbered", "bullet") and block.text else None
        if open_block is None and block.kind != "text":
            yield block
    if open_block:
        yield open_block


def _begins_item(heading: str, open_block: Block | None, line: str) -> bool:
    """A line with a dash is no item of its own if it is part of the goal, of a card's text, or of a sheet's answer."""
    if open_block is None:
        return heading != "#"
    if open_block.kind == "bullet":
        return not line[0].isspace() or "?" in line or "**" in line
    return heading == "##" and (open_block.kind == "text" or "?" in line)


def _parse_line(number: int, line: str) -> Block:
    if match := _HEADING.fullmatch(line):
        return Block(number, match[1], match[2])
    if match := _CHOICE.fullmatch(line):
        return Block(number, "choice", match[3], (match[1] or match[2]).upper())
    if match := _NUMBERED.fullmatch(line):
        return Block(number, "numbered", match[1])
    return Block(number, "text", line)


def _read_code_block(number: int, line: str, remaining_lines: Iterator[tuple[int, str]]) -> Block | None:
    """If this line is a fence, take the lines up to the next one."""
    fence = _FENCE.fullmatch(line.rstrip())
    if fence is None:
        return None
    lines: list[str] = []
    for _number, code_line in remaining_lines:
        if code_line.strip() == fence[1]:
            return Block(number, "code", "\n".join(lines), fence[2].lower())
        lines.append(code_line.rstrip())
    raise UnreadableError(_("this block is never closed with {fence}", fence=fence[1]), number)


def _numbered_lines(block: Block) -> Iterator[NumberedLine]:
    """Yield the lines of code that are not empty, each with its number and without its remark."""
    for number, line in enumerate(block.text.split("\n"), block.line + 1):
        if line.strip():
            text = re.sub(r"^>\s*", "> ", line.strip())
            without_remark = _REMARK.split(text)[0]
            yield NumberedLine(number, without_remark.strip())


def code_lines(blocks: list[Block], mark: str) -> list[NumberedLine]:
    """Return the lines of all blocks of code that have this mark."""
    return [line for block in blocks if block.kind == "code" and block.mark == mark for line in _numbered_lines(block)]


# A card.


class CardResult(NamedTuple):
    """The paragraph that ends a card."""

    letter: str
    lens: str
    """Empty if the paragraph has an answer, but no lens that exists."""
    text: str


def card_result(block: Block) -> CardResult | None:
    bold = BOLD_LABEL.fullmatch(block.text)
    if bold is None:
        return None
    answer = _ANSWER.fullmatch(bold[1].strip())
    lens_name = comparable((answer[2] if answer else bold[1]).strip(" .:").replace("\u2019", "'"))
    lens = next((lens for lens, names in LENSES.items() if lens_name in map(comparable, names)), "")
    if lens in SOCKET_LENSES and block.format < 4:
        lens = ""
    if not answer and not lens:
        return None
    letter = answer[1].upper() if answer else ""
    return CardResult(letter, lens, bold[2])


def parts_of_card(section: list[Block], version: int) -> list[Block]:
    """Return the blocks that are no notes for the teacher."""
    parts = [block for block in section if block.kind in ("###", "choice", "code") or is_card_result(block)]
    return [*parts, *_explanation(section), *_why_paragraphs(section), *_steps(section)] if version > 2 else parts


def is_card_result(block: Block) -> bool:
    return block.kind == "text" and card_result(block) is not None


def _explanation(section: list[Block]) -> list[Block]:
    before_result = takewhile(lambda block: not is_card_result(block), section)
    return [
        block for block in before_result if block.kind in ("text", "bullet") and not WHY_PARAGRAPH.match(block.text)
    ]


def _why_paragraphs(section: list[Block]) -> dict[Block, tuple[list[str], str]]:
    """Return the letters and the text of each `**Why not A or C?**`; a `**Why?**` has one empty letter."""
    paragraphs = {}
    for block in section:
        match = WHY_PARAGRAPH.fullmatch(block.text)
        if block.kind == "text" and match:
            letters = re.findall(r"\b\w\b", (match[1] or "").upper())
            paragraphs[block] = (letters or [""], match[2])
    return paragraphs


def _steps(section: list[Block]) -> list[Block]:
    return [block for block in section if block.kind == "numbered" and not BOLD_LABEL.fullmatch(block.text)]


def _with_explanations(card: Card, section: list[Block]) -> Card:
    """Return the card with the texts for somebody who learns alone."""
    letters = LETTERS[: len(card.choices)]
    text_by_letter: dict[str, str] = {}
    reasons = [
        (block, letter, text)
        for block, (named_letters, text) in _why_paragraphs(section).items()
        for letter in named_letters
    ]
    for block, letter, text in reasons:
        if letter not in letters:
            raise UnreadableError(_("the card has no choice {letter}", letter=letter), block.line)
        if letter and letters.index(letter) == card.answer:
            raise UnreadableError(_("{letter} is the right answer", letter=letter), block.line)
        text_by_letter[letter] = f"{text_by_letter.get(letter, '')} {text}".strip()
    return msgspec.structs.replace(
        card,
        explanation=tuple(block.text for block in _explanation(section)),
        why=text_by_letter.get("", ""),
        reasons=tuple(text_by_letter.get(letter, "") for letter in letters),
        steps=tuple(block.text for block in _steps(section)),
    )


def read_card(section: list[Block], version: int, check: LineValidator) -> Card:
    line, result = _card_ending(section)
    choices = [block for block in section if block.kind == "choice"]
    for index, choice in enumerate(choices):
        if choice.mark != LETTERS[index : index + 1]:
            raise UnreadableError(_("the choices are A, B, C, D and E, in this order"), choice.line)
    if len(choices) == 1:
        raise UnreadableError(_("a vote needs at least two choices"), choices[0].line)
    if choices and not result.letter:
        raise UnreadableError(_("the card has choices, so name the right one, as in `**Answer B · Log.**`"), line)
    if result.letter and result.letter not in LETTERS[: len(choices)]:
        raise UnreadableError(_("the card has no choice {letter}", letter=result.letter), line)
    playable_marks = ("", "sandbox", "script", "check") if version > 1 else ("", "sandbox", "script")
    moves = code_lines(section, "sandbox")
    scripts = code_lines(section, "script")
    shown_before = None
    move_texts = [move.text for move in moves]
    if version > 2 and QUESTION_MARK in move_texts:
        question_index = move_texts.index(QUESTION_MARK)
        shown_before = _moves(moves[:question_index], result.lens)
        del moves[question_index]
    if result.lens in SOCKET_LENSES and (not moves or code_lines(section, "")):
        raise UnreadableError(_("the lenses Sockets and Bytes need a block `sandbox`, and take no action"), line)
    if version > 2 and len(scripts) > 1:
        shown_before = (_script([scripts.pop(0)], result.lens, check),)
    code_to_show = [block.text for block in section if block.kind == "code" and block.mark not in playable_marks]
    card = Card(
        sentence=section[0].text,
        choices=tuple(choice.text for choice in choices),
        answer=LETTERS.index(result.letter) if result.letter else None,
        action=_action(code_lines(section, ""), version, check),
        lens=result.lens,
        result=result.text,
        shown="\n\n".join(code_to_show),
        moves=_moves(moves, result.lens),
        script=_script(scripts, result.lens, check),
        before=shown_before,
    )
    if version > 1:
        card = msgspec.structs.replace(card, facts=_facts(code_lines(section, "check"), card, version))
    return _with_explanations(card, section) if version > 2 else card


def _card_ending(section: list[Block]) -> tuple[int, CardResult]:
    texts = [block for block in section if block.kind == "text"]
    for block in texts:
        if block.text.startswith(">"):
            raise UnreadableError(_("put the lines of an action between two lines of ```"), block.line)
    results = [(block.line, result) for block in texts if (result := card_result(block))]
    if len(results) > 1:
        second_line, _second_result = results[1]
        raise UnreadableError(_("this ends a card, but no line with `### ` has begun one"), second_line)
    bold_lines = [block.line for block in texts if block.text.startswith("**")]
    error_line = bold_lines[0] if bold_lines else section[0].line
    if results:
        line, result = results[0]
        if result.lens:
            return line, result
        error_line = line
    for block in texts:
        if (result_in_newest_format := card_result(block._replace(format=FORMAT))) and result_in_newest_format.lens:
            raise UnreadableError(_needs_format(FORMAT), block.line)
    reason = _(
        "a card ends with its lens in bold, as in `**Log.**`; the lenses are Log, Election, Clocks, Lamport and "
        "Network, and `coreto guide lessons` has more names"
    )
    raise UnreadableError(reason, error_line)


def _needs_format(version: int) -> str:
    return _("this needs the first line {line}", line=f"`<!-- lesson format {version} -->`")


def _action(lines: list[NumberedLine], version: int, check: LineValidator) -> tuple[str, ...]:
    for index, (number, line) in enumerate(lines):
        if not line.startswith("> "):
            reason = _("a line of an action begins with `> `; code to show needs a language, as in ```python")
        elif index >= LINES_MAX or len(line[2:]) > LINE_CHARACTERS_MAX:
            reason = _(
                "an action has at most {lines} lines of {characters} characters",
                lines=LINES_MAX,
                characters=LINE_CHARACTERS_MAX,
            )
        else:
            reason = check("action", _with_any_name(line[2:]) if version > 1 else line[2:])
        if reason:
            raise UnreadableError(reason, number)
    return tuple(line[2:] for _number, line in lines)


def _with_any_name(text: str) -> str:
    """Replace each role with one name, so that the form of a line can be checked without a cluster."""
    return with_names(text, dict.fromkeys(DEFAULT_SERVERS_BY_ROLE, ("s1",)))


def read_fact(number: int, line: str, version: int) -> Fact:
    match = FACT_LINE.fullmatch(line)
    assert match is not None  # the line is not empty
    letter = match[1]
    kind = match[2].lower()
    value = re.sub(r"^[\u2010-\u2015\u2212]", "-", match[3])
    if version < FACT_FORMATS.get(kind, 2):
        raise UnreadableError(_needs_format(FACT_FORMATS[kind]), number)
    if kind in COUNTS:
        value = " ".join(value.lower().split())
    if kind not in FACT_VALUES or not re.fullmatch(FACT_VALUES[kind], _with_any_name(value)):
        reason = _(
            "a line of a check is `stored`, `refused`, `waiting`, `disks 2`, `has s1,s2`, `lacks s1`, "
            "`coordinator s3`, `corrected s1` or `ahead +5s`; `coreto guide lessons` has more"
        )
        raise UnreadableError(reason, number)
    return Fact(kind, value, ord(letter.upper()) - ord("A") if letter else None)


def _facts(lines: list[NumberedLine], card: Card, version: int) -> tuple[Fact, ...]:
    if len(lines) > FACTS_MAX:
        raise UnreadableError(_("a check has at most {limit} lines", limit=FACTS_MAX), lines[FACTS_MAX].number)
    facts = tuple(read_fact(number, line, version) for number, line in lines)
    for (number, line), fact in zip(lines, facts, strict=True):
        if fact.kind == "vector" and not (card.moves and card.lens == "lamport-by-vectors"):
            raise UnreadableError(_("`vector` needs a sandbox of the lens Vector clocks"), number)
        if (fact.kind in COUNTS) != (card.lens in SOCKET_LENSES):
            raise UnreadableError(
                _("the lenses Sockets and Bytes, and only they, check counts such as `got ana 1`"), number
            )
        if fact.kind not in ("vector", *COUNTS) and (card.script or card.moves):
            raise UnreadableError(_("a check looks at the cluster, not at a sandbox or a script"), number)
        if fact.choice is not None and fact.choice >= len(card.choices):
            raise UnreadableError(_("the card has no choice {letter}", letter=line[0].upper()), number)
    checked = {fact.choice for fact in facts} - {None}
    if card.answer is not None and checked and card.answer not in checked:
        reason = _("the answer is {letter}, but no line of the check begins with it", letter=LETTERS[card.answer])
        raise UnreadableError(reason, lines[0].number)
    return facts


def _moves(lines: list[NumberedLine], lens: str) -> tuple[str, ...]:
    if lens in SOCKET_LENSES:
        return tuple(move.line for move in read_moves(list(lines)))
    moves = [" ".join(line.lower().split()) for _number, line in lines]
    in_flight = Counter[str]()
    for index, ((number, _line), move) in enumerate(zip(lines, moves, strict=True)):
        verb, _space, people = move.partition(" ")
        in_flight[people] += {"send": 1, "deliver": -1}.get(verb, 0)
        reason = ""
        if index >= MOVES_MAX:
            reason = _("a sandbox has at most {limit} moves", limit=MOVES_MAX)
        elif lens == "election-bully":
            if not _BULLY_MOVE.fullmatch(move):
                reason = _("the moves are `kill s3`, `restart s3`, `cut s3`, `call s3` and `heal`, for s1, s2 and s3")
        elif not lens.startswith("lamport"):
            reason = _("only Lamport, Vector clocks, Bully, Sockets and Bytes have a sandbox")
        elif not _LAMPORT_MOVE.fullmatch(move):
            reason = _("the moves are `event ana`, `send ana bia` and `deliver ana bia`, for ana, bia and caio")
        elif in_flight[people] < 0:
            reason = _("no such message is on its way")
        if reason:
            raise UnreadableError(reason, number)
    return tuple(moves)


def _script(lines: list[NumberedLine], lens: str, check: LineValidator) -> str:
    if not lines:
        return ""
    number, text = lines[-1]
    line = " ".join(text.lower().split())
    if len(lines) > 1 or lens not in ("log", "election") or not re.fullmatch(r"[\w-]+ [1-9][0-9]?", line):
        reason = _("a card in Log or Election can show one script and its chapter, as in `figure-8 3`")
    else:
        reason = check("script", line)
    if reason:
        raise UnreadableError(reason, number)
    return line
