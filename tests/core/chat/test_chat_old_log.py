"""A log with entries of version 1 leads to the same state as with the program of that time."""

from collections.abc import Iterator
from itertools import count

from coreto.core.chat.chat import Chat
from coreto.core.chat.tables import Tables
from coreto.simulator.cluster.disk import Disk
from coreto.wire.log import OldCommand, RequestKey
from tests.support.machines import config_of, entry

STATE = 795_681_745
"""The state hash that the old program computed after these commands."""
SESSIONS = 4_100
"""More than the table remembers."""


def commands() -> Iterator[OldCommand]:
    """Ids of sessions and others: repeated, reused, too old, evicted."""
    ana, bia = f"{'ana' * 7:x<22}", f"{'bia' * 7:x<22}"
    numbers = count(1)

    def key() -> RequestKey:
        n = next(numbers)
        return RequestKey(1, n, max(1, n - 3))

    yield OldCommand("open", RequestKey(0, 0, 0), text="b.1")
    yield OldCommand("login", key(), f"{ana}:0", user="ana")
    yield OldCommand("login", key(), f"{bia}:0", user="bia")
    yield OldCommand("publish", key(), "1", "ana", "geral", "too early")
    yield OldCommand("channel", key(), "1", target="geral")
    yield OldCommand("channel", key(), "1", target="redes")
    yield OldCommand("publish", key(), "1", "ana", "geral", "too early")
    for number in range(300):
        yield OldCommand("publish", key(), f"{ana}:{number + 1}", "ana", "geral", f"text {number}")
        if number % 7 == 0:
            yield OldCommand("publish", key(), f"{ana}:{number + 1}", "ana", "geral", f"text {number}")
        if number % 50 == 0:
            yield OldCommand("message", key(), f"{ana}:{number // 2}", "ana", "bia", "again")
    for number in range(SESSIONS):
        yield OldCommand("login", key(), f"{number:022d}:0", user="bia")
    yield OldCommand("login", key(), f"{bia}:1", user="bia")
    yield OldCommand("message", key(), "mine", "ana", "bia", "oi")
    yield OldCommand("login", key(), "mine", user="bia")
    yield OldCommand("publish", key(), "", "ana", "geral", "oi")


def test_old_log_still_produces_the_same_state():
    chat = Chat(Tables(Disk("a", "r-a", "c1", config_of("a")), 0, 0))
    for index, command in enumerate(commands(), 1):
        chat.apply(index, entry(command, time=1.5))
    assert chat.digest == STATE
