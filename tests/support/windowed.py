"""The program in a terminal that a test can read, pause and close. Only for POSIX."""

import os
import select
import subprocess
import threading
from contextlib import suppress

from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.waiting import wait_until


class Windowed:
    """`home` gets everything that the program keeps for its user."""

    def __init__(self, home, *arguments, command=COMMAND):
        import termios

        self._master_fd, self._terminal_fd = os.openpty()
        termios.tcsetwinsize(self._terminal_fd, (50, 500))
        settings = {"HOME": str(home), "XDG_DATA_HOME": str(home), "TERM": "xterm", "CORETO_LANG": "en"}
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), self._terminal_fd)
        self.process = subprocess.Popen([*command, *map(str, arguments)], env=environment() | settings, **streams)
        self._output = bytearray()
        self._is_closed = False
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_error):
        self.process.kill()
        self.process.wait()
        self.close_window()
        if kind is not None:
            print(self.shown[-4000:])

    @property
    def shown(self):
        return self._output.decode(errors="replace")

    def sees(self, text):
        wait_until(lambda: text in self.shown, f"the window shows {text!r}", END_SECONDS)

    def types(self, line):
        os.write(self._master_fd, f"{line}\r".encode())

    def pause_output(self):
        """Do what Ctrl-S does, also to a terminal in raw mode."""
        import termios

        termios.tcflow(self._terminal_fd, termios.TCOOFF)

    def close_window(self):
        if not self._is_closed:
            self._is_closed = True
            self._reader.join()
            os.close(self._master_fd)
            os.close(self._terminal_fd)

    def wait(self):
        """Return the exit status; `shown` is complete then."""
        status = self.process.wait(END_SECONDS)
        self.close_window()
        return status

    def _read(self):
        with suppress(OSError):
            while True:
                was_closed = self._is_closed
                if select.select([self._master_fd], [], [], 0.05)[0]:
                    self._output += os.read(self._master_fd, 65536)
                elif was_closed:
                    return
