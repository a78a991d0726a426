"""Injected faults between writing and sending."""

import sqlite3
import threading

import pytest

from coreto.core.effects import Persist
from coreto.roles.storage_faults import StorageFaults

WRITE = Persist(1, log=(7,))
NO_WRITE = Persist(1, meta=(("commit", (3,)),))


class DiedError(Exception):
    """Raised when the server is killed."""


def die():
    raise DiedError


@pytest.fixture
def killed():
    return threading.Event()


@pytest.fixture
def stopping():
    return threading.Event()


@pytest.fixture
def faults(killed, stopping):
    return StorageFaults(killed, stopping, die)


def life(faults, persist=WRITE):
    """Return the actions before the kill: a write, and two messages."""
    steps = []
    try:
        faults.before_persist(persist)
        steps.append("stored")
        faults.after_persist(persist)
        for message in ("first", "second"):
            steps.append(message)
            faults.after_send()
    except DiedError:
        steps.append("died")
    return steps


def test_server_without_faults_writes_and_sends_normally(faults):
    assert life(faults) == ["stored", "first", "second"]


@pytest.mark.parametrize(
    ("cut", "steps"),
    [
        ("before-persist", ["died"]),
        ("after-persist", ["stored", "died"]),
        ("mid-batch", ["stored", "first", "died"]),
    ],
)
def test_server_is_killed_at_the_requested_point_of_a_write(faults, cut, steps):
    faults.cut = cut
    assert life(faults, NO_WRITE) == ["stored", "first", "second"], "only a write of the log counts"
    assert life(faults) == steps


def test_crash_injected_into_a_disk_write_is_not_triggered_by_a_network_send(faults):
    faults.cut = "mid-batch"
    faults.after_send()
    assert life(faults) == ["stored", "first", "died"]


def test_killed_server_stops_before_its_next_write(faults, killed):
    killed.set()
    assert life(faults, NO_WRITE) == ["died"]


def test_write_to_a_full_disk_raises_an_sqlite_error(faults):
    faults.is_full = True
    with pytest.raises(sqlite3.OperationalError, match="full") as caught:
        faults.before_persist(NO_WRITE)
    assert caught.value.sqlite_errorcode == sqlite3.SQLITE_FULL


def test_stopping_server_does_not_wait_for_a_slow_disk(faults, stopping):
    faults.slow_seconds = 3600.0
    stopping.set()
    assert life(faults) == ["stored", "first", "second"]
