"""Messages between our servers: each type reads back, and other bytes are refused."""

from typing import get_args

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.wire.envelope import write_request
from coreto.wire.log import Config, Entry, Epoch, Noop, Position, RequestKey, Voter, make_batch
from coreto.wire.peer import (
    AnyPeerMessage,
    Append,
    AppendAccepted,
    AppendRejected,
    ClockAdjust,
    ClockReply,
    ClockRequest,
    Entries,
    Fetch,
    Forward,
    ForwardReply,
    HandoverRequest,
    Hello,
    HelloReply,
    Join,
    JoinRedirect,
    JoinRefused,
    Leave,
    Ping,
    Pong,
    Prepare,
    PreVote,
    PreVoteReply,
    Promise,
    RepairReply,
    RepairRequest,
    SnapshotPart,
    SnapshotRefused,
    SnapshotRequest,
    SnapshotSent,
    StaleEpoch,
    StillFollowing,
    TimeoutNow,
    read_peer,
    write_peer,
)
from coreto.wire.services import Incoming, Login, Shape, Users
from coreto.wire.vitals import UnfitReason, Vitals

WRITE = Incoming(Shape(), "login", Login("ana"), id="x")
READ = Incoming(Shape("json", "int"), "users", Users(), 4, level="linear", min_index=9)
EPOCH = Epoch(7, "r-a")
AT = Position(EPOCH, 12)
BATCHES = (make_batch(13, EPOCH, [Entry(4, 1.5, Noop())], 99),)
CONFIG = Config((Voter("r-a", "a"),))
HEADER = {"cluster": "c", "sender": "r-a", "receiver": "r-b", "incarnation": 3, "clock": 8, "timestamp": 1.5}

EXAMPLES = [
    Hello(promised=EPOCH, last=12, nonce=4),
    HelloReply(nonce=4, accepted=False, promised=EPOCH, match=13),
    Join(name="s4", address="tcp://h:1"),
    Leave(),
    JoinRedirect(replica="r-a", name="a", address="tcp://h:2"),
    JoinRefused(rule="name_taken"),
    RepairRequest(after=4, upto=12),
    RepairReply(batches=BATCHES, commit=12, commit_epoch=EPOCH),
    SnapshotRequest(transfer=(1, 2), number=3),
    SnapshotPart(transfer=(1, 2), number=3, body=b"rows", checksum=4, ends_page=True),
    SnapshotSent(transfer=(1, 2), number=3, losses=1),
    SnapshotRefused(transfer=(1, 2)),
    PreVote(round=1, rank=2, max_epoch_counter=3),
    PreVoteReply(round=1, rank=2, eligible=True, coordinator_is_alive=False, max_epoch_counter=3),
    Prepare(epoch=EPOCH, commit=4, handover=True),
    Promise(epoch=EPOCH, last=AT, commit=4, config=CONFIG, config_index=9),
    Promise(epoch=EPOCH, last=AT, commit=4),
    StaleEpoch(promised=EPOCH),
    HandoverRequest(epoch=EPOCH, last=AT),
    TimeoutNow(epoch=EPOCH),
    StillFollowing(epoch=EPOCH),
    Ping(
        sent_at=1.5,
        needs_comparison=True,
        vitals=Vitals(
            rank=3,
            reaches_majority=True,
            reaches_proxy=True,
            own_seconds=0.6,
            write_seconds=0.6,
            slowest_part="disk",
            unfit_reason=UnfitReason("disk", 0.6, 0.01),
        ),
    ),
    Pong(sent_at=1.5),
    Fetch(epoch=EPOCH, after=4, upto=12),
    Entries(epoch=EPOCH, prev=AT, batches=BATCHES),
    Append(epoch=EPOCH, prev=AT, batches=BATCHES, commit=4, published=3, seq=6),
    AppendAccepted(epoch=EPOCH, match=12, seq=6),
    AppendRejected(epoch=EPOCH, hint=3, seq=6),
    Forward(
        epoch=EPOCH,
        number=5,
        key=RequestKey(1, 2, 3),
        incoming=WRITE,
        left_ms=900,
        min_index=7,
    ),
    Forward(
        epoch=EPOCH,
        number=5,
        key=None,
        incoming=READ,
        left_ms=0,
    ),
    ForwardReply(number=5, code="ok", index=13, body=b"\x80"),
    ClockRequest(epoch=EPOCH, round=2, attempt=1),
    ClockReply(epoch=EPOCH, round=2, attempt=1, time=1_700_000_000.25, resolution=0.001),
    ClockAdjust(epoch=EPOCH, round=2, seconds=-0.5, round_trip=0.004, error=0.003),
]


def test_every_kind_of_message_has_an_example():
    assert {type(message) for message in EXAMPLES} == set(get_args(AnyPeerMessage))


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda message: type(message).__name__)
def test_peer_message_can_be_read_back_with_its_header(message):
    stamped = msgspec.structs.replace(message, **HEADER)
    assert read_peer(write_peer(stamped)) == stamped


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda message: type(message).__name__)
def test_peer_message_has_the_envelope_of_the_course_protocol(message):
    envelope = msgspec.msgpack.decode(write_peer(message))
    assert envelope["service"] == envelope["data"]["type"]
    assert {"clock", "timestamp"} <= envelope["data"].keys()


@pytest.mark.parametrize("receiver", ["", "r-b"])
def test_peer_message_contains_its_receiver(receiver):
    data = msgspec.msgpack.decode(write_peer(Join(name="s4", address="", receiver=receiver)))["data"]
    assert data["receiver"] == receiver


def test_receiver_of_a_peer_message_is_optional():
    envelope = msgspec.msgpack.decode(write_peer(msgspec.structs.replace(EXAMPLES[0], **HEADER)))
    del envelope["data"]["receiver"]
    message = read_peer(msgspec.msgpack.encode(envelope))
    assert message is not None
    assert message.receiver == ""


@given(st.binary(max_size=300))
def test_arbitrary_bytes_decode_to_a_message_or_none(raw):
    assert read_peer(raw) is None or isinstance(read_peer(raw), get_args(AnyPeerMessage))


@pytest.mark.parametrize("service", ["login", "election", "clock", "status"])
def test_request_of_the_course_protocol_is_not_read_as_a_peer_message(service):
    assert read_peer(write_request(service, {"user": "ana"}, 1, 0.0)) is None


def test_deeply_nested_peer_message_is_rejected():
    assert read_peer(b"\x81\xa4data" + b"\x91" * 100_000) is None
