"""Chats with a teacher and two students, with and without protected names."""

from coreto.wire.envelope import read_reply
from coreto.wire.services import TEACHER
from tests.core.server.chat_server import ChatServer
from tests.support.machines import request

ANAS_MACHINE, BIAS_MACHINE = "192.168.0.23", "192.168.0.24"
GREETING = {"channel": "geral", "message": "oi"}
OWN_CODE, OTHER_CODE = "kfm7-pqa3-zzt9-wec4", "abc2-def3-ghj4-kmn5"
PRIVATE = "(private message)"
ACCEPTED = ""
"""What `write` and `protect` return if no rule refuses the request."""


class ModeratedChat(ChatServer):
    """A class whose students write from machines of their own."""

    def write(self, user, machine="", **data):
        """Publish as a student; return the rule that refuses it, or `ACCEPTED`."""
        return self.ask(request("publish", user=user, **{**GREETING, **data}), source=machine).get("rule", ACCEPTED)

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
        return [row["message"] for row in self.send("history", channel="geral")["messages"]]


class ProtectedChat(ModeratedChat):
    def protect(self, user, code=OWN_CODE, source=ANAS_MACHINE):
        return self.ask(request("protect", user=user, name_code=code), source=source).get("rule", ACCEPTED)

    def mail(self, user, **data):
        return [row["message"] for row in self.send("history", user=user, **data)["messages"]]

    def found(self, user, **data):
        return [row["message"] for row in self.send("search", user=user, text="nota", **data)["messages"]]

    def restart(self):
        self.wait(2 * self.settings.flush_after)
        self.start()
        self.wait(1)
