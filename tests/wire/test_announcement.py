"""Announcements of coordinators are understood in every shape that servers write (protocol.md §3)."""

import json

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.wire.dialect import Publications, write_announcement_in
from coreto.wire.publication import Announcement, read_announcement, write_announcement

OURS = Announcement("s3", 3, 7, 1.7e9, 9, "c1")
EXTERNAL = {"coordinator": "s3", "timestamp": 1.7e9, "clock": 9}


def pack(value):
    return msgpack.packb(value)


def text(value):
    return json.dumps(value).encode()


@pytest.mark.parametrize(
    "frames",
    [
        write_announcement("s3", 3, 7, 9, 1.7e9, "c1"),
        write_announcement_in(Publications("text"), OURS),
        write_announcement_in(Publications("json"), OURS),
    ],
)
def test_coordinator_announcement_round_trips_through_encoding(frames):
    assert read_announcement(frames) == OURS


@pytest.mark.parametrize(
    "fields",
    [
        {"service": "election", **EXTERNAL},
        {"service": "election", "data": EXTERNAL},
        EXTERNAL,
        {"data": EXTERNAL},
        {"data": {**EXTERNAL, "clock": "9", "timestamp": 1.7e12}},
        {**EXTERNAL, "rank": "first", "epoch": -1},
    ],
    ids=lambda fields: str(sorted(fields)),
)
@pytest.mark.parametrize("shape", ["msgpack", "json", "text", "text with more space"])
def test_announcement_of_an_external_server_can_be_read(fields, shape):
    frames = {
        "msgpack": (b"servers", pack(fields)),
        "json": (b"servers", text(fields)),
        "text": (b"servers " + text(fields),),
        "text with more space": (b"servers  " + text(fields) + b"\n",),
    }[shape]
    assert read_announcement(frames) == Announcement("s3", 0, 0, 1.7e9, 9)


def test_coordinator_name_sent_as_bytes_is_read():
    assert read_announcement((b"servers", pack({"coordinator": b"s3"}))) == Announcement("s3")


@pytest.mark.parametrize("clock", [float("nan"), -1, True, None, 2**63])
def test_impossible_clock_in_an_announcement_is_ignored(clock):
    frames = (b"servers", pack({"coordinator": "s3", "clock": clock, "timestamp": clock}))
    assert read_announcement(frames) == Announcement("s3")


@pytest.mark.parametrize(
    "frames",
    [
        (),
        (b"servers",),
        (b"servers ",),
        (b"servers s3",),
        (b"serversX", pack(EXTERNAL)),
        (b"geral", pack(EXTERNAL)),
        (b"servers", pack(EXTERNAL), b""),
        (b"servers", pack({"service": "publish", **EXTERNAL})),
        (b"servers", pack({"service": "election"})),
        (b"servers", pack({**EXTERNAL, "coordinator": ""})),
        (b"servers", pack({**EXTERNAL, "coordinator": "a\nb"})),
        (b"servers", pack({**EXTERNAL, "coordinator": 3})),
        (b"servers", pack(["s3"])),
        (b"servers", b"\xc1"),
    ],
)
def test_malformed_frames_and_other_messages_are_not_read_as_an_announcement(frames):
    assert read_announcement(frames) is None


@given(st.lists(st.sampled_from([b"servers", b"servers {"]) | st.binary(max_size=60), max_size=3))
def test_arbitrary_frames_are_read_without_an_error(frames):
    read_announcement(frames)
