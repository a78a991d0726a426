"""A program in an emulated terminal, whose screen a test reads as a person does. Only for POSIX."""

import os
import signal
import subprocess
import termios
import threading
from contextlib import suppress

import pyte

ROWS, COLUMNS = 300, 400
"""Large, so that nothing wraps or scrolls."""
WHOLE_SCREEN = 2


class Screen(pyte.Screen):
    """Keeps the lines that a program clears."""

    def __init__(self):
        self.cleared_lines = []
        super().__init__(COLUMNS, ROWS)

    def erase_in_display(self, how=0, *arguments, **keywords):
        if how == WHOLE_SCREEN:
            self.cleared_lines += map(self.line, range(self.cursor.y))
        super().erase_in_display(how, *arguments, **keywords)

    def cells(self, row):
        cells = self.buffer[row]
        return [cells[column] for column in range(max(cells, default=-1) + 1)]

    def line(self, row):
        return "".join(cell.data for cell in self.cells(row)).rstrip()


class Terminal:
    """`options` are those of `subprocess.Popen`."""

    def __init__(self, args, **options):
        self._keyboard, terminal = os.openpty()
        termios.tcsetwinsize(terminal, (ROWS, COLUMNS))
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), terminal)
        self.process = subprocess.Popen(args, start_new_session=True, **options, **streams)
        os.close(terminal)
        self._screen = Screen()
        self._screen.write_process_input = self.type
        self._drawing = threading.Lock()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def type(self, text):
        with suppress(OSError):
            os.write(self._keyboard, text.encode())

    def signal(self, number):
        """Signal the program and its children, as the terminal does for Ctrl-C."""
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def close(self):
        self.signal(signal.SIGKILL)
        self.process.wait()

    def _read(self):
        stream = pyte.ByteStream(self._screen)
        with suppress(OSError):
            while data := os.read(self._keyboard, 65536):
                with self._drawing:
                    stream.feed(data)
                    self._on_drawn()
        os.close(self._keyboard)

    def _on_drawn(self):
        """Called in the reading thread after each change of the screen."""
