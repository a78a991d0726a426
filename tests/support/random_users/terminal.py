"""A random user's hands and eyes at the prompt. The network fails by pausing the only server."""

import asyncio
import re
import time
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory

from prompt_toolkit.input import create_pipe_input

from coreto.client.chat import NetworkChat
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import DataFolder
from coreto.wire.name_codes import code_in
from tests.commands.fake_screen import Person, Screen, wait_for
from tests.support.random_users.model import MARKER, View, require

CTRL_D, CTRL_U = "\x04", "\x15"
MESSAGE = re.compile(r"^\d\d:\d\d:\d\d .*(?:\n *│.*)*", re.MULTILINE)
LOGOUT_SECONDS = 6
"""Far more than a logout needs, and less than a request's time limit."""


class Terminal:
    is_projected = False
    starts_afresh = True
    outage_stops_servers = True

    def __init__(self, cluster, _phones, _browser):
        self.cluster = cluster
        self.errors = []
        self._home = TemporaryDirectory()
        self._window = ExitStack()
        self._typed = ""
        self._open_window()

    def close(self):
        self.set_online(True)
        self._close_window()
        self._home.cleanup()

    def is_idle(self):
        return True

    def settle(self):
        self.person.waits_for_replies()
        self._wait_for_loop()

    def set_online(self, is_online):
        self.cluster.run("/resume s1" if is_online else "/pause s1")

    def editor(self):
        return self._typed

    def clear(self):
        self.person.types(CTRL_U)
        self._typed = ""

    def type(self, text):
        self.person.types(text)
        self._typed += text

    def paste(self, text):
        self.type(f"\x1b[200~{text}\x1b[201~")

    def submit(self):
        count = len(self._inputs)
        self.person.types("\r")
        self._typed = ""
        wait_for(lambda: len(self._inputs) > count, self.person.screen)
        self._wait_for_loop()

    def choose(self, name, *, waits):
        if self._typed:
            self.submit()
        self._enter(f"/join {name}")
        return True

    def reload(self):
        self._close_window()
        self._open_window()
        self.settle()

    def log_in(self, user):
        self._enter(f"/login {user}")
        self.settle()

    def protect(self, _user):
        self._enter("/protect")
        code = self._read_code()
        self._enter("")
        return code

    def switch(self, user):
        self.clear()
        self.log_in(user)
        if "To continue, type yes" in self._last_lines():
            self._enter("yes")
            self.settle()

    def log_out(self):
        self.clear()
        self._enter("/logout")
        end = time.monotonic() + LOGOUT_SECONDS
        wait_for(lambda: "Write down your code" in self._last_lines() or time.monotonic() > end, self.person.screen)
        require(time.monotonic() <= end, "logout", "it waits for the servers")
        self._enter("")
        self.person.sees("The code is no longer shown")
        self.person.types("\x1b[A" * 30 + "\x19" + CTRL_U)  # the up arrow and Ctrl-Y bring back what is left

    def heading(self):
        return re.findall(r"You are in (\w+)", self.person.screen.text())[-1]

    def view(self):
        """Opening a conversation prints its history again, so only the lines after that count."""
        text = self.person.screen.text()
        messages = MESSAGE.findall(text.rpartition("You are in ")[2])
        ticked = [message for message in messages if "✓" in message]
        status = re.findall(r"· unread: (.*)", text)
        unread = {name: int(count) for name, count in re.findall(r"(\S+) (\d+)", "".join(status[-1:]))}
        markers = (MARKER.findall(" ".join(lines)) for lines in (messages, ticked))
        return View(self.person.session.shown_conversation, *markers, unread)

    def storage(self):
        return "".join(file.read_text("utf-8") for file in Path(self._home.name).rglob("*") if file.is_file())

    def traces(self):
        return self.storage() + self.person.screen.text() + "".join(self.person._prompt._history.get_strings())

    def findable_text(self):
        """The up arrow reaches every line in the history."""
        return "\n".join([*self.person._prompt._history.get_strings(), self._typed])

    def markers_in(self, name, expected):
        self.clear()
        self._enter(f"/history {name}")
        self.settle()
        shown = self.person.screen.text().rpartition(f"> /history {name}\n")[2]
        return MARKER.findall(shown.partition(f"History of {name}:")[2])

    def _enter(self, line):
        self.paste(line)
        self.submit()

    def _read_code(self):
        self.settle()
        return code_in(self.person.sees("Enter hides it"))

    def _last_lines(self):
        return " ".join(self.person.screen.text().rstrip().splitlines()[-4:])

    def _wait_for_loop(self):
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), self.person._prompt._loop).result()

    def _open_window(self):
        info = ControlClient(DataFolder(self.cluster.folder).control).info()
        chat = NetworkChat(**{role: info[role] for role in ("broker", "proxy", "reference")})
        chat.serve_person()
        home = Path(self._home.name)
        session = ChatSession(self._window.enter_context(closing(chat)), Mode.TERMINAL)
        session.memory = self._window.enter_context(closing(FileMemory(home / "address")))
        session.opens_conversations = True
        logins = [f"/login {user}"] if (user := session.memory.latest()) else []
        keys = self._window.enter_context(create_pipe_input())
        self.person = Person(keys, Screen(200), session, *logins, history_file=home / "history")
        self._wait_for_loop()
        self._inputs = []
        gate = self.person._prompt._gate
        gate.take = lambda text, take=gate.take: self._inputs.append(text) or take(text)

    def _close_window(self):
        self.clear()
        self.person.types(CTRL_D)
        self.person.leaves()
        self._window.close()
