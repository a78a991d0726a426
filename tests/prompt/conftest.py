"""The terminal's tests use the same chat in memory as those of the commands."""

from tests.commands.conftest import chat, control, message, session

__all__ = ["chat", "control", "message", "session"]
