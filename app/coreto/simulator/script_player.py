"""Lessons: protocol scripts that are played step by step (`coreto play`).

Theory of operation. A game is a lesson in progress, stored as the list of executed commands. Scripts have no
randomness, so going back one step replays all commands but the last. This module produces no output; a terminal or a
page shows the data in `Step`.

A lesson is a script with a line `# lesson: TITLE | TÍTULO` at its top. Each comment is followed by its Portuguese
translation, which starts with `pt:`. A line `# rule:` names the protocol rule that the lesson explains, in English and
Portuguese.
"""

from __future__ import annotations

import re
from contextlib import nullcontext
from pathlib import Path

import msgspec

from coreto.journal.event import Event
from coreto.journal.event_sentences import INVARIANTS
from coreto.simulator.checkers import ViolationError
from coreto.simulator.cluster import Server
from coreto.simulator.removed_rules import without
from coreto.simulator.script import SCRIPTS, Command, Item, Run, ScriptError, parse
from coreto.simulator.script_commands import COMMANDS, ExpectationError
from coreto.simulator.script_stage import Selector
from coreto.simulator.script_text import Line, entry_text, epoch_text, role_text
from coreto.texts import N_
from coreto.texts.user_text import as_typed, read_file

EXPECT = "expect"
"""The command that checks a condition."""
SCRIPT_BYTES_MAX = 1_000_000
"""Maximum size of a script."""
TWIN = "pt:"
_KEY = re.compile(r"^(lesson|rule|mutation|verdict|watch|chapter|without|ending|ending-without): (.+)$")
_NUMBER = re.compile(r"^[A-Z]+\d+\. ")


class Words(msgspec.Struct, frozen=True):
    """The same text in English and Portuguese."""

    en: str = ""
    pt: str = ""

    def in_language(self, language: str) -> str:
        """Return the text in this language, or in English if there is no translation."""
        return self.pt if language == "pt" and self.pt else self.en


class ServerView(msgspec.Struct, frozen=True):
    """The visible state of a server between two steps."""

    name: str
    role: str
    """`coordinator`, `follower`, `candidate`, `establishing`, `learner`, `damaged` or `down`."""
    promised: str
    entries: tuple[tuple[str, str], ...]
    """The epoch and a short description of each log entry."""
    commit: int
    disk: int
    """Number of entries on its disk."""
    is_writing: bool = False
    """Whether it waits for a write to reach its disk."""


class Message(msgspec.Struct, frozen=True):
    """A message on its way."""

    source: str
    target: str
    text: str
    kind: str
    """The word that selects such messages in a command."""


class Step(msgspec.Struct, frozen=True):
    """The effects of one command, and the state after it."""

    command: str
    story: Words = Words()
    """The text of the lesson before this command."""
    shown: tuple[tuple[Line, int], ...] = ()
    """The output lines. Identical lines are listed once, with their count."""
    checks: tuple[str, ...] = ()
    """The successful checks after this command."""
    servers: tuple[ServerView, ...] = ()
    messages: tuple[Message, ...] = ()
    broken: Line | None = None
    """A sentence about the violation that ended the game; None if there was none."""
    events: tuple[Event, ...] = ()
    """The part of the journal that this step added."""


class Part(msgspec.Struct, frozen=True):
    """A command of a lesson, with the text before it and the checks after it."""

    command: Command
    story: Words
    checks: tuple[Command, ...]
    title: Words = Words()
    """The title of the chapter that begins here."""
    story_without: Words = Words()
    """The text that replaces `story` if the rule is switched off."""
    watched: str = ""
    """The entry that the page's Log lens follows from here on."""


class ScriptPlayer(msgspec.Struct, frozen=True):
    """A script that can be played."""

    name: str
    title: Words
    summary: Words
    rule: Words
    """The protocol rule that the lesson explains."""
    removal: str
    """The name of this rule in `without`; empty if the script names none."""
    parts: tuple[Part, ...]
    is_lesson: bool
    ending: Words = Words()
    ending_without: Words = Words()
    """The texts after the last step, with the rule and without it."""


class PlayError(Exception):
    """Raised if a command cannot be executed. `why` is the reason, and `usage` is the syntax of the command."""

    def __init__(self, why: Line, usage: str = "", line: int = 0) -> None:
        super().__init__(why.written)
        self.line = line
        """The line of the command in its script."""
        self.why = why
        self.usage = usage


# Reading.


def read_lessons() -> list[ScriptPlayer]:
    """Read every built-in script. Scripts with a `# lesson:` line come first."""
    return sorted(map(_read, sorted(SCRIPTS.glob("*.txt"))), key=lambda lesson: not lesson.is_lesson)


def read_script(file: Path) -> ScriptPlayer:
    """Read a script that a user wrote. Raise `OSError`, `UnreadableError` or `ScriptError` if it cannot be played."""
    lines = as_typed(read_file(file, SCRIPT_BYTES_MAX)).splitlines()
    return _lesson(file, "\n".join("" if line.startswith("```") else line.rstrip() for line in lines))


def _read(file: Path) -> ScriptPlayer:
    return _lesson(file, file.read_text("utf-8"))


def _lesson(file: Path, text: str) -> ScriptPlayer:
    commands = _commands(parse(text))
    if not commands:
        raise ScriptError(1, Line(N_("a script begins with `stage` or `genesis`")))
    keys = _keys(commands[0][0])
    parts: list[Part] = []
    story = Words()
    for comments, command in commands:
        story = _words(comments) if comments else story
        if command.words[0] == EXPECT and parts:
            parts[-1] = msgspec.structs.replace(parts[-1], checks=(*parts[-1].checks, command))
        else:
            own = _keys(comments)
            title, other = _pair(own.get("chapter", "")), _pair(own.get("without", ""))
            parts.append(Part(command, story, (), title, other, own.get("watch", parts[-1].watched if parts else "")))
            story = Words()
    first = parts[0].story
    summary = Words(first.en.partition("\n")[0], first.pt.partition("\n")[0])
    return ScriptPlayer(
        name=file.stem.partition("-")[2] if "lesson" in keys and file.parent == SCRIPTS else file.stem,
        title=_pair(keys["lesson"]) if "lesson" in keys else Words(file.stem),
        summary=summary,
        rule=_pair(keys.get("rule", keys.get("mutation", ""))),
        removal=keys.get("mutation", ""),
        parts=tuple(parts),
        is_lesson="lesson" in keys,
        ending=_pair(keys.get("ending", "")),
        ending_without=_pair(keys.get("ending-without", "")),
    )


def _keys(comments: list[list[str]]) -> dict[str, str]:
    return {found[1]: found[2] for comment in comments for line in comment if (found := _KEY.match(line))}


def _commands(items: list[Item]) -> list[tuple[list[list[str]], Command]]:
    """Return each command with the comments before it. An empty line begins a new comment."""
    found: list[tuple[list[list[str]], Command]] = []
    comments: list[list[str]] = [[]]
    for item in items:
        if item.command is not None:
            found.append(([comment for comment in comments if comment], item.command))
            comments = [[]]
        elif item.lines == [""]:
            comments.append([])
        else:
            comments[-1].extend(line.removeprefix("#").strip() for line in item.lines)
    return found


def _words(comments: list[list[str]]) -> Words:
    """Return the text of these comments in English and Portuguese."""
    en: list[str] = []
    pt: list[str] = []
    for comment in comments:
        lines = [line for line in comment if not _KEY.match(line)]
        at = next((place for place, line in enumerate(lines) if line.startswith(TWIN)), len(lines))
        en += ["", *lines[:at]]
        pt += ["", *(line.removeprefix(TWIN).strip() for line in lines[at:])]
    return Words(_NUMBER.sub("", _paragraphs(en)), _paragraphs(pt))


def _paragraphs(lines: list[str]) -> str:
    parts = "\n".join(lines).split("\n\n")
    return "\n".join(" ".join(part.split()) for part in parts if part.strip())


def _pair(text: str) -> Words:
    en, _, pt = text.partition(" | ")
    return Words(en, pt)


# Playing.


class Game:
    """A lesson in progress. It can also be played without the protocol rule that it explains."""

    def __init__(self, lesson: ScriptPlayer, *, lacks_rule: bool = False) -> None:
        self.lesson = lesson
        self.lacks_rule = lacks_rule
        self.steps: list[Step] = []
        self._done: list[Part] = []
        self._events: list[Event] = []
        self._run = Run(self._events.append)

    @property
    def place(self) -> int:
        """Number of lesson commands executed so far."""
        return sum(part in self.lesson.parts for part in self._done)

    @property
    def is_over(self) -> bool:
        """Whether there is no next step."""
        return self.place == len(self.lesson.parts) or bool(self.steps and self.steps[-1].broken)

    @property
    def is_scripted(self) -> bool:
        """Whether every step so far is one of the lesson. Otherwise its texts may be false, and are left out."""
        return self.place == len(self._done)

    @property
    def ending(self) -> Words:
        """The text that concludes the lesson; empty before its end."""
        if not (self.is_over and self.is_scripted):
            return Words()
        return self.lesson.ending_without if self.lacks_rule else self.lesson.ending

    def next(self) -> Step:
        """Execute the next command of the lesson; raise `PlayError` if there is none."""
        if self.is_over:
            raise PlayError(Line(N_("The script ends here.")))
        return self._take(self.lesson.parts[self.place])

    def do(self, text: str) -> Step:
        """Execute a command that the player typed; raise `PlayError` if the command is unknown or cannot be used
        now."""
        if self.steps and self.steps[-1].broken:
            raise PlayError(Line(N_("The script ends here.")))
        try:
            (item,) = parse(text)
        except (ScriptError, ValueError):
            item = Item([text])
        if item.command is None or item.command.words[0] not in COMMANDS:
            raise PlayError(Line(N_("there is no command `{name}`"), (("name", text.partition(" ")[0]),)))
        if not self._done:
            raise PlayError(Line(N_("no servers are running yet: begin with `next`")))
        return self._take(Part(item.command, Words(), ()))

    def back(self) -> None:
        """Undo the last step; raise `PlayError` if there is none."""
        if not self._done:
            raise PlayError(Line(N_("The script begins here.")))
        done = self._done[:-1]
        self.steps, self._done, self._run = [], [], Run(self._events.append)
        for part in done:
            self._take(part)

    def _take(self, part: Part) -> Step:
        with without(self.lesson.removal) if self.lacks_rule else nullcontext():
            step = self._play(part)
        self._done.append(part)
        self.steps.append(step)
        return step

    def _play(self, part: Part) -> Step:
        shown: list[tuple[Line, int]] = []
        broken: Line | None = None
        command = part.command
        try:
            shown += self._run.execute(command)
            for command in part.checks:
                self._run.execute(command)
        except ScriptError as error:
            raise PlayError(error.why, error.usage, error.line) from None
        except ViolationError as error:
            what = Line(INVARIANTS[error.invariant]) if error.invariant in INVARIANTS else str(error)
            broken = Line(N_("This must never happen: {what}."), (("what", what),))
            if self._run.stage is not None and self._run.stage.journal is not None:
                self._run.stage.journal.violated(error.invariant, str(error))
        except ExpectationError as error:
            wanted = command.text.removeprefix(EXPECT).strip()
            broken = Line(N_("Expected `{wanted}`, but {what}."), (("wanted", wanted), ("what", error.what)))
        if broken and self._run.stage is not None:
            shown += self._run.stage.take_output()
        checks = () if broken else tuple(check.text.removeprefix(EXPECT).strip() for check in part.checks)
        events = tuple(self._events)
        self._events.clear()
        servers, messages = self._servers(), self._messages()
        story = part.story_without if self.lacks_rule and part.story_without.en else part.story
        story = story if self.is_scripted else Words()
        return Step(part.command.text, story, tuple(shown), checks, servers, messages, broken, events)

    def _servers(self) -> tuple[ServerView, ...]:
        return tuple(_view(server) for server in self._run.stage.servers.values()) if self._run.stage else ()

    def _messages(self) -> tuple[Message, ...]:
        waiting = self._run.stage.links.select(Selector()) if self._run.stage else []
        return tuple(Message(item.source, item.target, item.text, item.kind) for item in waiting if not item.quiet)


def _view(server: Server) -> ServerView:
    disk = server.disk.batches[-1].last if server.disk.batches else 0
    if server.node is None:
        return ServerView(server.name, role_text(server), "", (), 0, disk)
    log, replica = server.node.log, server.node.replica
    entries = [
        (epoch_text(log.position_at(at).epoch), entry_text(entry)) for at, entry in log.entries(1, log.last.index)
    ]
    return ServerView(
        server.name,
        role_text(server),
        epoch_text(replica.promised),
        tuple(entries),
        replica.commit_index,
        disk,
        server.has_unsynced,
    )
