"""What each key of the web interface allows."""

import asyncio
from pathlib import Path

import pytest

from coreto.commands.handlers import COMMANDS as TABLE
from coreto.launcher.admin.control_client import ControlClient
from coreto.web.server.access_keys import ACCESS_LEVELS, AccessLevel, Keys, allows
from coreto.web.server.prompt_route import TabPrompts
from tests.commands.conftest import FakeChat

pytestmark = pytest.mark.processes


def test_only_the_three_generated_keys_grant_web_access():
    keys = Keys()
    assert [keys.access_level_of(keys.key(right)) for right in ACCESS_LEVELS] == list(ACCESS_LEVELS)
    assert keys.access_level_of("") is keys.access_level_of("é") is None


@pytest.mark.parametrize(
    ("right", "allowed", "refused"),
    [("chat", "publish", "servers"), ("watch", "why", "kill"), ("teach", "kill", "quit")],
)
def test_access_level_includes_only_itself_and_lower_levels(right, allowed, refused):
    assert allows(right, allowed)
    assert allows(right, "login")
    assert not allows(right, refused)


def test_no_access_level_includes_a_command_that_reads_or_writes_files():
    for command in (command for command in TABLE if command.browser in ACCESS_LEVELS):
        assert not any(argument.kind == "file" for argument in command.arguments)


def test_command_above_the_access_level_of_a_browser_is_refused():
    people = TabPrompts(lambda _machine: FakeChat(), ControlClient(Path("none")))
    try:
        asked: list[tuple[AccessLevel, str]] = [
            ("chat", "/kill s3"),
            ("watch", "/kill s3"),
            ("chat", "/servers"),
            ("teach", "/quit"),
        ]
        for right, line in asked:
            assert "You cannot use" in asyncio.run(people.run("0123456789abcdef", right, line, "en", line))["error"]
    finally:
        people.close()
