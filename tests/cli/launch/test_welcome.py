"""The first lines that a new user sees."""

from argparse import Namespace

import pytest

from coreto.cli.launch.up import _welcome_lines
from coreto.texts import LANGUAGES, activate

INFO = {
    "servers": [{"name": f"s{number}"} for number in (1, 2, 3)],
    "broker": "tcp://127.0.0.1:5555",
    "proxy": "tcp://127.0.0.1:5558",
    "data": "/home/ana/coreto",
}
COLUMNS = 79
"""One column less than a terminal has: the last one stays free."""


@pytest.mark.parametrize("processes", [False, True])
@pytest.mark.parametrize("lang", LANGUAGES)
def test_welcome_text_names_the_servers_and_the_first_commands(lang, processes):
    activate(lang)
    lines = _welcome_lines(INFO, Namespace(processes=processes, ephemeral=False, foreign_servers=False))
    assert len(lines) == 3
    assert max(map(len, lines)) <= COLUMNS
    assert "s1, s2, s3" in lines[0]
    assert all(command in lines[2] for command in ("/kill coord", "/learn", "/help", "/quit"))


def test_welcome_text_suggests_the_kill_coordinator_command():
    assert (
        "/kill coordinator."
        in _welcome_lines(
            INFO | {"servers": INFO["servers"][:1]}, Namespace(processes=False, ephemeral=False, foreign_servers=False)
        )[2]
    )
