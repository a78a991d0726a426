"""A terminal to look at: what the prompt writes, as it stands on a screen of so many columns and rows."""

import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import get_args

import pyte
from prompt_toolkit.data_structures import Size
from prompt_toolkit.input import PipeInput
from prompt_toolkit.output.vt100 import Vt100_Output

from coreto.commands.interpreter.parse import Lane
from coreto.commands.session import ChatSession
from coreto.launcher.program.stop_request import StopRequested
from coreto.prompt.terminal import TerminalPrompt

DEADLINE = 15
KEPT_ROWS = 5_000
ERASE_WITH_SCROLLBACK = 3


class _ScrollingScreen(pyte.Screen):
    """Keeps the rows that scroll away. `pyte.HistoryScreen` intercepts every attribute, which makes it much slower."""

    def reset(self) -> None:
        super().reset()
        self.earlier_rows: deque[str] = deque(maxlen=KEPT_ROWS)

    def erase_in_display(self, how: int = 0, *arguments: object, **options: object) -> None:
        super().erase_in_display(how, *arguments, **options)
        if how == ERASE_WITH_SCROLLBACK:
            self.earlier_rows.clear()

    def index(self) -> None:
        top, bottom = self.margins or (0, self.lines - 1)
        if self.cursor.y == bottom:
            self.earlier_rows.append(_text_of(self.buffer[top]))
        super().index()


class Screen:
    """The file that the output writes to, and the terminal behind it."""

    encoding = "utf-8"

    def __init__(self, columns: int = 80, rows: int = 24) -> None:
        self.size = Size(rows=rows, columns=columns)
        self.raw = ""
        """Everything that was written, in order."""
        self._screen = _ScrollingScreen(columns, rows)
        self._stream = pyte.Stream(self._screen)
        self._lock = threading.Lock()
        self._rows: list[str] | None = None
        """Kept until the next change. Reading them at every poll would starve a cluster in the same process."""

    def output(self) -> Vt100_Output:
        """Return what a prompt writes to."""
        return Vt100_Output(self, lambda: self.size, term="xterm", enable_cpr=False)  # type: ignore[arg-type]  # as much of a file as it needs

    def write(self, data: str) -> None:
        """Take what was written."""
        with self._lock:
            self.raw += data
            self._stream.feed(data)
            self._rows = None

    def narrow(self, columns: int) -> None:
        """Fold the rows, as terminals do whose window gets narrower."""
        with self._lock:
            old, self._screen = self._screen, _ScrollingScreen(columns, self.size.rows)
            self._stream = pyte.Stream(self._screen)
            self.size = Size(rows=self.size.rows, columns=columns)
            written = [old.buffer[row] for row in range(old.cursor.y + 1)]
            rows = ["".join(row[place].data for place in range(max(row, default=-1) + 1)) for row in written]
            self._stream.feed("\r\n".join(rows))
            self._rows = None

    def flush(self) -> None:
        """Nothing is held back."""

    def isatty(self) -> bool:
        """It is a terminal."""
        return True

    def fileno(self) -> int:
        """Raise an error: there is no file behind it."""
        raise OSError

    def text(self) -> str:
        """Return all rows from the first, those that scrolled away too, without spaces at their ends."""
        with self._lock:
            if self._rows is None:
                visible = [self._screen.buffer[number] for number in range(self._screen.lines)]
                self._rows = [*self._screen.earlier_rows, *map(_text_of, visible)]
            return "\n".join(self._rows)

    def typed(self) -> str:
        """Return the row with the cursor: the line being typed."""
        with self._lock:
            return _text_of(self._screen.buffer[self._screen.cursor.y])


def _text_of(row) -> str:
    return "".join(row[place].data for place in range(max(row, default=-1) + 1)).rstrip()


class Person:
    """Types at a prompt of their own, and waits for what should come of it."""

    def __init__(
        self, keys: PipeInput, screen: Screen, session: ChatSession, *commands: str, **options: object
    ) -> None:
        self.screen = screen
        self.session = session
        self._keys = keys
        self._prompt = TerminalPrompt(session, terminal_input=keys, terminal_output=screen.output(), **options)  # type: ignore[arg-type]  # what a test gives
        self.status: int | None = None
        self.thread = threading.Thread(target=self._run, args=(list(commands),))
        self.thread.start()
        self.sees("Welcome!")

    def _run(self, commands: list[str]) -> None:
        with suppress(StopRequested):
            self.status = self._prompt.run(["Welcome!"], commands)

    def types(self, keys: str) -> None:
        """Type."""
        self._keys.send_text(keys)

    def sees(self, text: str) -> str:
        """Wait until a text is on the screen, or was; return the screen at that moment.

        A second look might miss a banner or the status line, which are erased and drawn again around each new line.
        """
        shown = ""

        def has_text() -> bool:
            nonlocal shown
            shown = self.screen.text()
            return text in shown

        wait_for(has_text, self.screen)
        return shown

    def has_typed(self, line: str) -> None:
        """Wait until the line being typed is this."""
        wait_for(lambda: self.screen.typed() == line, self.screen)

    def waits_for_replies(self) -> None:
        """Wait until every line has ended. A message's ✓ may come with its publication, before its reply."""
        wait_for(lambda: not any(map(self._prompt._queues.is_busy, get_args(Lane))), self.screen)

    def narrows(self, columns: int) -> None:
        """Make the window narrower between two drawings, and wait until the prompt has drawn itself anew.

        No signal tells this prompt of the new size. A drawing that began with the old size would hide the change.
        """
        renderer = self._prompt._prompt.app.renderer
        self._prompt._loop.call_soon_threadsafe(self.screen.narrow, columns)
        wait_for(lambda: renderer._last_size == self.screen.size._replace(columns=columns), self.screen)

    def leaves(self) -> None:
        """Wait for the end."""
        self._ends()
        assert self.status == 0

    def is_stopped(self) -> None:
        """Wait for an end that somebody else asked for."""
        self._ends()
        assert self.status is None

    def _ends(self) -> None:
        self.thread.join(DEADLINE)
        assert not self.thread.is_alive()


def wait_for(condition: Callable[[], object], screen: Screen) -> None:
    """Return as soon as the condition holds; fail with what is on the screen."""
    pause = threading.Event()
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, screen.text()
        pause.wait(0.005)
