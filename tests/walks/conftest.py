"""A room whose machines have the default ports and a home of their own, and its terminals and browsers."""

from contextlib import ExitStack

import pytest

from tests.networks.conftest import hosts, room
from tests.networks.http_proxy import proxy_on
from tests.support.classroom import windows
from tests.walks.seats import RECORD_GUARDS, Shell

__all__ = ["hosts", "room"]


@pytest.fixture
def run(room):
    """Types a command line in a new terminal, by default on the first machine."""
    shells = []

    def start(command, on=room.first):
        shells.append(Shell(on, command))
        return shells[-1]

    yield start
    for shell in shells:
        shell.close()
        print(f"--- {shell.command}", *shell.lines(), sep="\n")


@pytest.fixture
def browse(room, browser, run):
    """Opens an address in a new browser on a machine. It asks for `run`, so that the browsers close first."""
    with ExitStack() as stack:
        proxies = {machine: stack.enter_context(proxy_on(machine, room)) for machine in room.machines}
        window = stack.enter_context(windows(browser))
        yield lambda address, size, on=room.first: window(address, size, RECORD_GUARDS, proxy=proxies[on])
