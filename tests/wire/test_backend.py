"""Messages between the broker and our servers: each type reads back, and other bytes are refused."""

from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.wire.broker_messages import (
    PROBE,
    AnswerItem,
    Answers,
    AnyBackendMessage,
    Echo,
    Frontend,
    OtherCluster,
    Overdue,
    Ready,
    RegisterSession,
    SessionRegistered,
    Work,
    WorkItem,
    read_backend,
    write_backend,
)
from coreto.wire.log import Epoch, RequestKey
from coreto.wire.services import Incoming, Login, Shape, Users

WRITE = Incoming(Shape(), "login", Login("ana"), id="x")
READ = Incoming(Shape("json", "int"), "users", Users(), 4, level="linear", min_index=9)

READY = Ready(
    name="a", replica="r-a", cluster="c", incarnation=2, role="coordinator", epoch=Epoch(3, "r-a"), commit=9, applied=8
)
EXAMPLES = [
    READY,
    Work(
        broker="br",
        number=1,
        incarnation=2,
        items=(WorkItem(1, RequestKey(2, 1, 1), 4500, 0, WRITE), WorkItem(-1, None, 100, 9, READ)),
        clock=4,
    ),
    Answers(broker="br", items=(AnswerItem(1, "ok", 9, b"body"),), clock=5, timestamp=1.5),
    RegisterSession(nonce="b.1"),
    SessionRegistered(nonce="b.1", session_id=2),
    OtherCluster(),
    Echo(sent_at=1.5),
    Overdue(),
    Frontend(port=7000),
]


def test_every_kind_of_message_has_an_example():
    assert {type(message) for message in EXAMPLES} == set(get_args(AnyBackendMessage))


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda message: type(message).__name__)
def test_backend_message_can_be_read_back(message):
    assert read_backend(write_backend(message)) == message


@given(st.binary(max_size=200))
def test_arbitrary_bytes_decode_to_a_message_or_none(raw):
    assert read_backend(raw) is None or isinstance(read_backend(raw), get_args(AnyBackendMessage))


def test_connection_probe_is_one_byte_and_does_not_decode_as_a_message():
    assert len(PROBE) == 1
    assert read_backend(PROBE) is None
