"""Chats with a teacher and two students, with and without protected names."""

from coreto.wire.envelope import read_reply
from coreto.wire.services import TEACHER
from tests.core.server.chatting import Town
from tests.support.machines import request

ANAS, BIAS = "192.168.0.23", "192.168.0.24"
OI = {"channel": "geral", "message": "oi"}
MINE, OTHER = "kfm7-pqa3-zzt9-wec4", "abc2-def3-ghj4-kmn5"
PRIVATE = "(private message)"


class Class(Town):
    """A class whose students write from machines of their own."""

    def write(self, user, machine="", **data):
        """Publish as a student; return the rule that refuses it, empty if none does."""
        return self.ask(request("publish", user=user, **{**OI, **data}), source=machine).get("rule", "")

    def decide(self, action, source=TEACHER, **data):
        """Send a decision; return the answer."""
        return self.ask(request("moderate", action=action, **data), source=source)

    def late_answers(self):
        """Let the disk finish its writes; return the answers that waited for them."""
        self.replies.clear()
        self.slow_disk = False
        self.sync()
        return [read_reply(reply.body)[1] for reply in self.replies]

    def texts(self):
        return [row["message"] for row in self.tell("history", channel="geral")["messages"]]


class Room(Class):
    def protect(self, user, code=MINE, source=ANAS):
        return self.ask(request("protect", user=user, name_code=code), source=source).get("rule", "")

    def mail(self, user, **data):
        return [row["message"] for row in self.tell("history", user=user, **data)["messages"]]

    def found(self, user, **data):
        return [row["message"] for row in self.tell("search", user=user, text="nota", **data)["messages"]]

    def restart(self):
        self.wait(2 * self.settings.flush_after)
        self.start()
        self.wait(1)
