"""The hot path stays fast: each part is compared with a similar task without our code, measured at the same time.

Each figure is the minimum of many alternating rounds, because other programs can only make a round slower. The limits
are between the measured value and the one without the optimisation, or twice the measured value.
"""

import sqlite3
import timeit
from collections.abc import Callable
from contextlib import closing

import msgpack
import pytest

from coreto.store.log import LOG_SCHEMA, StoredLog
from coreto.wire.envelope import read, write
from coreto.wire.log import make_batch
from coreto.wire.names import clean_channel
from coreto.wire.services import Shape
from tests.core.chat.applying import Log
from tests.support.logs import EPOCH, after, entry

READ_MAX, WRITE_MAX, NAME_MAX = 4.0, 1.7, 3.0
"""Measured 2.5, 0.9 and 1.4; without the optimisations 6.0, 2.6 and 27."""
BATCH_MAX, APPLY_MAX, LOG_MAX = 2.5, 16.0, 10.0
"""Measured 0.9, 7.5 and 4.5."""
ROUNDS = 400
CALLS = 20
"""Small, so that a round often runs without an interruption on a busy machine."""
FLUSH_EACH = 256
"""Entries between two writes of the tables, as with a real batch."""

DATA = {"user": "bench-user-1", "channel": "bench-1", "message": "x" * 100, "timestamp": 1.5, "clock": 3}
REQUEST = msgpack.packb({"service": "publish", "data": DATA})
ANSWER = {"status": "OK", "message": "", "seq": 12345, "id": "e12345", "index": 12345, "server": "s3", "epoch": 4}
ENTRIES = [entry("x" * 100) for _ in range(100)]


def ratio(ours: Callable[[], object], yardstick: Callable[[], object]) -> float:
    """Return the minimum time of our code as a multiple of the minimum of the other."""
    times: tuple[list[float], list[float]] = ([], [])
    for _ in range(ROUNDS):
        for kept, act in zip(times, (ours, yardstick), strict=True):
            kept.append(timeit.timeit(act, number=CALLS))
    return min(times[0]) / min(times[1])


def unpack() -> object:
    return msgpack.unpackb(REQUEST)


def pack() -> object:
    return msgpack.packb({"service": "publish", "data": ANSWER})


def test_reading_a_publication_is_nearly_as_fast_as_unpacking_it_with_msgpack():
    assert ratio(lambda: read(REQUEST), unpack) < READ_MAX


def test_writing_an_answer_is_nearly_as_fast_as_packing_it_with_msgpack():
    shape = Shape()
    assert ratio(lambda: write(shape, "publish", ANSWER, 4, 1.5), pack) < WRITE_MAX


def test_checking_an_ordinary_name_is_nearly_as_fast_as_converting_it_to_upper_case():
    assert ratio(lambda: clean_channel("bench-1a2b3c"), lambda: "bench-1a2b3c".upper().lower()) < NAME_MAX


def test_encoding_and_decoding_a_batch_is_nearly_as_fast_as_msgpack_alone():
    texts = [[1, 1.5, ["publish", [1, 1, 1], "", "ana", "geral", "x" * 100]] for _ in ENTRIES]

    def ours() -> object:
        return make_batch(1, EPOCH, ENTRIES, 0).entries()

    assert ratio(ours, lambda: msgpack.unpackb(msgpack.packb(texts))) < BATCH_MAX


def test_applying_a_publication_is_not_much_slower_than_unpacking_it_with_msgpack():
    log = Log()
    log.login()
    log.channel()

    def ours() -> None:
        log.publish("x" * 100)
        if log.chat.applied % FLUSH_EACH == 0:
            log.save()

    assert ratio(ours, unpack) < APPLY_MAX


def test_adding_a_batch_to_the_log_is_nearly_as_fast_as_a_plain_insert():
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        for statement in (*LOG_SCHEMA, "CREATE TABLE bare (first INTEGER PRIMARY KEY, body)"):
            connection.execute(statement)
        log, batch = StoredLog(connection), after(None, ENTRIES)
        log.write((batch,))

        def ours() -> None:
            nonlocal batch
            batch = after(batch, ENTRIES[:1])
            log.write((batch,))

        def bare() -> None:
            connection.execute("INSERT INTO bare (body) VALUES (?)", (ENTRIES[0].body.text,))  # type: ignore[union-attr]

        assert ratio(ours, bare) < LOG_MAX


@pytest.fixture(autouse=True, scope="module")
def _warm():
    """Objects that are created on first use exist before the measurement."""
    read(REQUEST)
    pack()
