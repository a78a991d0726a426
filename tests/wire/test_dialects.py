"""Every known format of a request is understood, and answered in the same format."""

import math
from datetime import datetime

import pytest

from coreto.wire.codec import decode
from coreto.wire.envelope import read, write
from coreto.wire.timestamps import write_timestamp
from tests.support.dialects import ALIASES, DIALECTS, SECONDS

NOW = SECONDS + 0.25
WRITTEN = {
    "float": NOW,
    "int": SECONDS,
    "int_ms": SECONDS * 1000 + 250,
    "float_ms": SECONDS * 1000 + 250.0,
    "hms": datetime.fromtimestamp(NOW).strftime("%H:%M:%S"),
    "iso": datetime.fromtimestamp(NOW).astimezone().isoformat(timespec="milliseconds"),
}
every_dialect = pytest.mark.parametrize("dialect", DIALECTS, ids=lambda dialect: dialect.name)


@every_dialect
def test_request_in_any_dialect_is_read(dialect):
    incoming = read(dialect.raw)
    assert incoming.refusal is None
    assert incoming.request == dialect.request
    assert incoming.clock == dialect.clock


@every_dialect
def test_answer_has_the_format_of_the_request(dialect):
    incoming = read(dialect.raw)
    envelope, encoding = decode(write(incoming.shape, incoming.service, {"users": ["ana"]}, 8, NOW))
    assert encoding == dialect.encoding
    wanted = WRITTEN[dialect.timestamp]
    stamps = [envelope["timestamp"], envelope["data"]["timestamp"]]
    assert stamps == [wanted, wanted]
    assert {type(stamp) for stamp in stamps} == {type(wanted)}
    assert (envelope["clock"], envelope["data"]["clock"]) == (8, 8)


@pytest.mark.parametrize("kind", ["iso", "hms"])
@pytest.mark.parametrize("seconds", [1e12, 1e300, -1e12])
def test_timestamp_too_large_for_a_calendar_date_is_written_in_seconds(kind, seconds):
    assert write_timestamp(seconds, kind) == seconds


def test_documented_table_contains_every_alias():
    keys = {key for _, fields, _ in ALIASES for key in fields}
    assert keys >= {"user", "username", "src", "from", "dst", "to", "message", "content", "text", "channel", "name"}


def test_clock_read_from_any_dialect_is_finite_or_missing():
    for dialect in DIALECTS:
        incoming = read(dialect.raw)
        assert incoming.clock is None or math.isfinite(incoming.clock)
