"""A prompt in each browser tab, behind the route `/run`: for faults, questions about the cluster, and scripts.

A line from a browser is executed like a line at the prompt, in the language of the browser.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any

import msgspec

from coreto.client.errors import ClientError
from coreto.launcher.admin.control_client import ControlClient
from coreto.output.json_data import data_of, error_data, message_data
from coreto.output.results import Drawing, Facts, Rows
from coreto.output.tables import screen_reader_lines
from coreto.page.chat.commands import table_of
from coreto.page.web.access_keys import Right, allows
from coreto.prompt.errors import FAILURES
from coreto.prompt.interfaces import ChatConnection
from coreto.prompt.interpreter.execute import execute
from coreto.prompt.interpreter.execution_lanes import Lanes
from coreto.prompt.interpreter.parse import parse
from coreto.prompt.session import ChatSession
from coreto.texts import _, speaking

PEOPLE_MAX = 200
"""Maximum browser tabs with a prompt."""
ANSWERS_KEPT = 20
"""Replies that are kept for each browser tab, in case it sends a line again."""
AWAY_SECONDS = 120.0
"""The prompt of a browser tab is closed after this many seconds without a request."""
REFUSED = 1
"""The exit status of a refused command."""


class Person(msgspec.Struct, eq=False):
    """The chat session of one browser tab."""

    session: ChatSession
    lanes: Lanes
    answers: dict[str, Future[dict[str, Any]]]
    """The latest replies, by the number of the line."""
    seen: float

    def close(self) -> None:
        """Cancel the requests of this browser tab, and close its chat client."""
        self.session.chat.cancel_background()
        self.session.chat.give_up(for_good=True)
        self.lanes.close()
        self.session.chat.close()


class PlaceError(Exception):
    """Raised if a line typed in a browser tab cannot be executed."""


class TabPrompts:
    """The prompts of all browser tabs; may be used from any thread."""

    def __init__(self, connect: Callable[[str], ChatConnection], control: ControlClient) -> None:
        """`connect` creates a chat client for a browser. Its argument is the address of the browser's computer, or an
        empty string for the teacher's browser."""
        self._connect = connect
        self._control = control
        self._people: dict[str, Person] = {}
        self._lock = threading.Lock()
        self._attending = threading.Lock()

    async def run(self, tab: str, right: Right, line: str, lang: str, number: str, machine: str = "") -> dict[str, Any]:
        """Execute a line for a browser tab. Return the result or the error as data (`prompt.data`).

        `machine`: the address of the browser's computer, or an empty string for the teacher's browser. `number`: a line
        that is sent again with the same number is executed only once.

        A result also contains the user and the open conversation, and `confirm` if a yes would execute that line.
        """
        person = self._people.get(tab)
        if person is None:
            try:
                with speaking(lang):
                    person = await asyncio.to_thread(self._find, tab, machine)
            except PlaceError as error:
                return error_data(error, REFUSED)
        person.seen = time.monotonic()
        if number not in person.answers:
            work = partial(self._execute, person.session, right, line, lang)
            person.answers[number] = person.lanes.submit(line, work)
            if len(person.answers) > ANSWERS_KEPT:
                del person.answers[next(iter(person.answers))]
        # Without the shield, a broken connection would cancel a line that still waits for its turn.
        answer = await asyncio.shield(asyncio.wrap_future(person.answers[number]))
        if "messages" in answer:  # too large to keep; a command that only reads can be executed again
            person.answers.pop(number, None)
        return answer

    def _execute(self, session: ChatSession, right: Right, line: str, lang: str) -> dict[str, Any]:
        with speaking(lang):
            try:
                command = parse(line).command.name
                if command and not allows(right, command):
                    raise PlaceError(_("You cannot use /{name} on this page.", name=command))
                result = execute(session, line)
                answer = {**data_of(result), "user": session.user, "place": session.open_conversation}
                if isinstance(result, Rows | Facts | Drawing):
                    answer |= {"sentences": screen_reader_lines(result), "table": table_of(result)}
                return answer | ({"confirm": session.pending_command} if session.pending_command else {})
            except PlaceError as error:
                return error_data(error, REFUSED)
            except FAILURES as error:
                return error_data(error, error.status)

    def received(self, tab: str) -> list[dict[str, Any]]:
        """Return the messages that have arrived for a browser tab since the last call."""
        person = self._people.get(tab)
        if person is None:
            return []
        person.seen = time.monotonic()
        return [message_data(spoken) for spoken in person.session.take_received()]

    def attend(self) -> None:
        """Synchronize the read positions of all browser tabs with the servers, and close the prompts of inactive tabs.

        Call this every `SHARE_SECONDS`, from a separate thread.
        """
        with self._attending:
            for tab, person in tuple(self._people.items()):
                with self._lock:
                    is_away = time.monotonic() - person.seen > AWAY_SECONDS
                    if is_away:
                        del self._people[tab]
                if is_away:
                    person.close()
                else:
                    person.session.sync_read_positions()

    def close(self) -> None:
        people = tuple(self._people.values())
        for person in people:
            person.session.chat.cancel_background()
        with self._attending, self._lock:
            people, self._people = tuple(self._people.values()), {}
        for person in people:
            person.close()

    def _find(self, tab: str, machine: str) -> Person:
        with self._lock:
            person = self._people.get(tab)
            if person is None:
                if len(self._people) >= PEOPLE_MAX:
                    raise PlaceError(
                        _("{limit} people are here already: wait until somebody leaves.", limit=PEOPLE_MAX)
                    )
                session = ChatSession(self._connect(machine), interactive=True)
                session.is_watched, session.start_channel = False, ""
                try:
                    session.attach(self._control)
                except ClientError:
                    session.control = self._control
                person = self._people[tab] = Person(session, Lanes(), {}, time.monotonic())
            return person
