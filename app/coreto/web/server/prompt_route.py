"""A prompt in each browser tab, behind the `/run` route: for faults, questions about the cluster, and scripts.

A line from a browser is executed like a line at the prompt, in the language of the browser.

A tab's access level decides which commands it may use.
"""

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any

import msgspec

from coreto.client.chat import NetworkChat
from coreto.client.errors import ClientError
from coreto.commands.errors import FAILURES
from coreto.commands.interpreter.execute import execute
from coreto.commands.interpreter.execution_lanes import Lanes
from coreto.commands.interpreter.parse import parse
from coreto.commands.question import YES
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.admin.control_client import ControlClient
from coreto.output.json_data import data_of, error_data, message_data
from coreto.output.results import Drawing, Facts, Rows
from coreto.output.tables import screen_reader_lines
from coreto.texts import _, speaking
from coreto.web.chat.commands import table_of
from coreto.web.server.access_keys import AccessLevel, allows

TABS_MAX = 200
"""Maximum browser tabs with a prompt."""
ANSWERS_KEPT = 20
"""Replies that are kept for each browser tab, in case it sends a line again."""
IDLE_SECONDS = 120.0
"""The prompt of a browser tab is closed after this many seconds without a request."""
REFUSED = 1
"""The exit status of a refused command."""


class TabPrompt(msgspec.Struct, eq=False):
    """The chat session of one browser tab."""

    session: ChatSession
    lanes: Lanes
    answers: dict[str, Future[dict[str, Any]]]
    """The latest replies, by the number of the line."""
    last_seen_at: float

    def close(self) -> None:
        """Cancel the requests of this browser tab, and close its chat client."""
        self.session.chat.cancel_background()
        self.session.chat.give_up(for_good=True)
        self.lanes.close()
        self.session.chat.close()


class TabPromptError(Exception):
    """Raised if a line typed in a browser tab cannot be executed."""


class TabPrompts:
    """The prompts of all browser tabs; thread-safe."""

    def __init__(self, connect: Callable[[str], NetworkChat], control: ControlClient) -> None:
        """`connect` creates a chat client for a browser. Its argument is the address of the browser's computer, or an
        empty string for the teacher's browser."""
        self._connect = connect
        self._control = control
        self._prompts: dict[str, TabPrompt] = {}
        self._lock = threading.Lock()
        self._sync_lock = threading.Lock()

    async def run(
        self,
        tab: str,
        access_level: AccessLevel,
        line: str,
        lang: str,
        number: str,
        machine: str = "",
        *,
        is_script: bool = False,
    ) -> dict[str, Any]:
        """Execute a line for a browser tab. Return the result or the error as data (`output.json_data`).

        `machine`: the address of the browser's computer, or an empty string for the teacher's browser. `number`: a line
        that is sent again with the same number is executed only once. `is_script`: nobody can answer a question.

        A result also contains the `user` and the open conversation (`place`). If the command has asked for a
        confirmation, `confirm` is the line that answers yes.
        """
        prompt = self._prompts.get(tab)
        if prompt is None:
            try:
                with speaking(lang):
                    prompt = await asyncio.to_thread(self._find_or_create, tab, machine, is_script)
            except TabPromptError as error:
                return error_data(error, REFUSED)
        prompt.last_seen_at = time.monotonic()
        if number not in prompt.answers:
            work = partial(self._execute, prompt.session, access_level, line, lang)
            prompt.answers[number] = prompt.lanes.submit(line, work)
            if len(prompt.answers) > ANSWERS_KEPT:
                del prompt.answers[next(iter(prompt.answers))]
        # Without the shield, a broken connection would cancel a line that still waits for its turn.
        answer = await asyncio.shield(asyncio.wrap_future(prompt.answers[number]))
        if "messages" in answer:  # too large to keep; a command that only reads can be executed again
            prompt.answers.pop(number, None)
        return answer

    def _execute(self, session: ChatSession, access_level: AccessLevel, line: str, lang: str) -> dict[str, Any]:
        with speaking(lang):
            try:
                command = parse(line).command.name
                if command and not allows(access_level, command):
                    raise TabPromptError(_("You cannot use /{name} on this page.", name=command))
                result = execute(session, line)
                answer = {**data_of(result), "user": session.user, "place": session.open_conversation}
                if isinstance(result, Rows | Facts | Drawing):
                    answer |= {"sentences": screen_reader_lines(result), "table": table_of(result)}
                return answer | ({"confirm": YES[0]} if session.question else {})
            except TabPromptError as error:
                return error_data(error, REFUSED)
            except FAILURES as error:
                return error_data(error, error.status)

    def received(self, tab: str) -> list[dict[str, Any]]:
        """Return the messages that have arrived for a browser tab since the last call."""
        prompt = self._prompts.get(tab)
        if prompt is None:
            return []
        prompt.last_seen_at = time.monotonic()
        return [message_data(message) for message in prompt.session.take_received()]

    def sync_tabs(self) -> None:
        """Synchronize the read positions of all browser tabs with the servers, and close the prompts of inactive tabs.

        Call this every `SYNC_SECONDS`, from a separate thread.
        """
        with self._sync_lock:
            for tab, prompt in tuple(self._prompts.items()):
                with self._lock:
                    is_idle = time.monotonic() - prompt.last_seen_at > IDLE_SECONDS
                    if is_idle:
                        del self._prompts[tab]
                if is_idle:
                    prompt.close()
                else:
                    prompt.session.sync_read_positions()

    def close(self) -> None:
        # Cancel first: `sync_tabs` holds `_sync_lock` while it waits for the cluster.
        prompts = tuple(self._prompts.values())
        for prompt in prompts:
            prompt.session.chat.cancel_background()
        with self._sync_lock, self._lock:
            prompts, self._prompts = tuple(self._prompts.values()), {}
        for prompt in prompts:
            prompt.close()

    def _find_or_create(self, tab: str, machine: str, is_script: bool) -> TabPrompt:
        with self._lock:
            prompt = self._prompts.get(tab)
            if prompt is None:
                if len(self._prompts) >= TABS_MAX:
                    raise TabPromptError(
                        _("{limit} people are here already: wait until somebody leaves.", limit=TABS_MAX)
                    )
                session = ChatSession(self._connect(machine), Mode.SCRIPT if is_script else Mode.PAGE)
                session.opens_conversations = True
                try:
                    session.attach(self._control)
                except ClientError:  # the supervisor does not answer now, but may when a command needs it
                    session.control = self._control
                prompt = self._prompts[tab] = TabPrompt(session, Lanes(), {}, time.monotonic())
            return prompt
