"""Answers the questions of a program.

The answers come from the program's `check.toml`. If there are none, common questions, menus and lists of commands in
Portuguese and English are recognised. If a program asks nothing, each message is typed as a plain line.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Literal, get_args

from coreto.tools.capture.meaning.words import pattern, says

Goal = Literal["login", "join", "write", "direct", "create", "users", "channels"]

_OPTION = re.compile(r"^\W*(\d{1,2}|[a-z])(?!:\d)\W*[-\u2013.:)\]]\W*(\w.*)$", re.IGNORECASE)
"""A line of a menu: a number or letter, punctuation, and words. A time of day is none."""
_COMMAND = re.compile(r"^[\s*•-]*(/[a-z_]+|[a-z_]+(?= [<\[]| {2,}-))((?: [<\[][^>\]]+[>\]])*)(.*)$", re.IGNORECASE)
"""A line in a list of commands: the command, its arguments in brackets, and a description."""
_QUESTIONS = {f"{{{name}}}": pattern(f"asks for {name}") for name in ("other", "text", "channel", "user")}
"""Patterns for what a question asks for. The earliest match counts, but `{user}` counts only if nothing else
matches."""
_OWN, _CHOICE = pattern("asks for oneself"), pattern("asks for a choice")
_PROMPT = re.compile(r"^.{0,100}[:?>$»]$")
_OPEN_PROMPT = re.compile(r"[>$»]$")


def fill(text: str, words: Mapping[str, str]) -> str:
    """Replace the placeholders in a string, and leave other braces as they are."""
    for name, value in words.items():
        text = text.replace(f"{{{name}}}", value)
    return text


def open_question(screen: str) -> str:
    """Return the question with which the output ends, or an empty string if it ends with a line of a log."""
    last = screen.strip().rpartition("\n")[2].strip()
    return last if _PROMPT.match(last) and not _OPEN_PROMPT.search(last) else ""


def _glued_options(lines: Sequence[str]) -> dict[str, str]:
    """Return the options that a numbered menu seems to lack, because another thread printed into their lines."""
    matches = {place: found for place, line in enumerate(lines) if (found := _OPTION.match(line))}
    numbered = {place: found for place, found in matches.items() if found[1].isdigit()}
    if len(numbered) < 2:
        return {}
    numbers, model = {int(found[1]) for found in numbered.values()}, numbered[max(numbered)]
    sign = re.escape(model.string[model.end(1) : model.start(2)])
    near = [line for place, line in enumerate(lines) if place not in matches and {place - 1, place + 1} & set(numbered)]
    missing = set(range(1, max(numbers) + 2)) - numbers
    glued = (re.search(rf"({number}){sign}(\w.*)$", line) for number in missing for line in near)
    return {found[2]: found[1] for found in glued if found}


class Typist:
    """Answers the questions of one running program."""

    def __init__(self, script: Sequence[Sequence[str]], words: Mapping[str, str]) -> None:
        """`script` contains the questions, each with its answers in order. `words` contains the values of the
        placeholders."""
        self._script = [(question, list(answers)) for question, *answers in script if answers]
        self._words = words
        self._menu: dict[str, str] = {}
        """What to type for each option that the program has shown, by its description. Some show their menu once."""
        self.has_chosen = False
        """Whether an option was typed for the current goal."""

    def reply(self, screen: str, goal: Goal, text: str) -> str | None:
        """Return the line to type now, or None if the question is not understood or nothing has to be typed.

        `text` is the message, or the name of a new channel.
        """
        words = {**self._words, "text": text} | ({"channel": text} if goal == "create" else {})
        answer = self._scripted(screen) if self._script else self._guessed(screen, goal)
        return None if answer is None else fill(answer, words)

    def offers(self, screen: str, goal: Goal) -> bool:
        """Whether the program has shown an option for this goal."""
        self._read_menu(screen)
        return not self._script and (self._option(goal) is not None or (goal == "direct" and not self._menu))

    def _scripted(self, screen: str) -> str | None:
        places = [(screen.rfind(question), number) for number, (question, _answers) in enumerate(self._script)]
        place, number = max(places)
        if place < 0:
            return None
        answers = self._script[number][1]
        return answers.pop(0) if len(answers) > 1 else answers[0]

    def _guessed(self, screen: str, goal: Goal) -> str | None:
        self._read_menu(screen)
        lines = [line.strip() for line in screen.splitlines() if line.strip()]
        for line in reversed(lines):  # a publication may have been printed after the question
            is_question = _PROMPT.match(line) or (line is lines[-1] and screen.endswith(" "))
            if _OPTION.match(line) or _COMMAND.match(line):
                return self._choose(goal)
            if is_question and (asked := self._asked_for(line, goal)):
                return self._number_of(asked, lines) if _CHOICE.search(line) or "n\u00famero" in line.lower() else asked
            if is_question and self._menu and (_CHOICE.search(line) or _OPEN_PROMPT.search(line)):
                return self._choose(goal)
        if self._menu and not any(answer.isalnum() for answer in self._menu.values()):
            return self._choose(goal)  # commands can be typed at any time
        return None if self._menu or open_question(screen) else self._plain_line(goal)

    def _choose(self, goal: Goal) -> str | None:
        option = self._option(goal)
        if option is None:
            return None if any(answer.isalnum() for answer in self._menu.values()) else self._plain_line(goal)
        if self.has_chosen:
            return None
        self.has_chosen = True
        return option

    def _plain_line(self, goal: Goal) -> str | None:
        return {"write": "{text}", "direct": "@{other} {text}"}.get(goal)

    def _read_menu(self, screen: str) -> None:
        lines = [line.strip() for line in screen.splitlines()]
        options = {found[2].strip(): found[1] for line in lines if (found := _OPTION.match(line))}
        options |= _glued_options([line for line in lines if line])
        for line in lines:
            if found := _COMMAND.match(line):
                arguments = re.findall(r"[<\[]([^>\]]+)", found[2])
                goal: Goal = "direct" if says("option direct", line) else "write"
                names = [self._asked_for(argument, goal) or "{channel}" for argument in arguments]
                if len(names) == 1 and says("room", line):
                    names = ["{text}" if names == ["{text}"] else "{channel}"]
                options[line.lstrip("*•- ")] = " ".join([found[1], *names]) + ("" if names else " ")
        if len(options) > 1 and any(self._option(goal, options) for goal in get_args(Goal)):
            self._menu = options

    def _option(self, goal: Goal, menu: Mapping[str, str] | None = None) -> str | None:
        wanted, unwanted = pattern(f"option {goal}"), pattern(f"not option {goal}")
        options = (self._menu if menu is None else menu).items()
        return next(
            (key.strip() for words, key in options if wanted.search(words) and not unwanted.search(words)), None
        )

    def _asked_for(self, question: str, goal: Goal) -> str:
        found = {name: match.start() for name, words in _QUESTIONS.items() if (match := words.search(question))}
        if len(found) > 1:
            found.pop("{user}", None)
        asked = min(found, key=found.__getitem__) if found else ""
        if asked == "{user}" and goal in ("create", "join") and not says("asks for a person", question):
            return "{channel}"
        return "{other}" if asked == "{user}" and goal == "direct" and not _OWN.search(question) else asked

    def _number_of(self, asked: str, lines: Sequence[str]) -> str:
        """Return the number of the answer in a list on the screen, or the answer itself if there is no such list."""
        options = (found for line in lines if (found := _OPTION.match(line)))
        return next((found[1] for found in options if found[2].strip() == fill(asked, self._words)), asked)
