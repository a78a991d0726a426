"""Waits for a state, never for a fixed time."""

import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack

import zmq

from tests.support.plain import NoAnswerError, PlainClient

PAUSE_SECONDS = 0.005
PAUSE_GROWTH = 1.2
PAUSE_SECONDS_MAX = 0.1
"""The pause between two looks grows, or looking would take the processor from the program that the test waits for."""
STATE_SECONDS = 30.0
"""Maximum wait in seconds: enough for starting programs on a busy machine."""


def wait_until(condition: Callable[[], object], what: str, seconds: float = STATE_SECONDS) -> None:
    """Return when the condition is true; fail with `what` if that takes too long."""
    deadline = time.monotonic() + seconds
    pause = PAUSE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"{what}: not within {seconds} s"
        time.sleep(pause)
        pause = min(pause * PAUSE_GROWTH, PAUSE_SECONDS_MAX)


def wait_applied(addresses: Iterable[str], seconds: float = STATE_SECONDS) -> None:
    """Return when these servers, the coordinator among them, have applied every write that was acknowledged so far.

    An acknowledgement needs only a majority. Call this before a test stops the cluster to look at one server's files,
    kills a server, or reads from one that may lag.
    """
    with zmq.Context() as context, ExitStack() as stack:
        servers = [stack.enter_context(PlainClient(context, address)) for address in addresses]

        def have_caught_up() -> bool:
            try:
                states = [server.ask("status") for server in servers]
            except NoAnswerError:
                return False
            last_indexes = [state["last"] for state in states if state.get("role") == "coordinator"]
            return bool(last_indexes) and all(state.get("applied", -1) >= max(last_indexes) for state in states)

        wait_until(have_caught_up, "every server has applied the log", seconds)
