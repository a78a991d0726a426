"""Requests to one role at its own address, with different timestamp formats."""

import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import get_args

import msgpack
import pytest
import zmq

from coreto.client import direct_requests
from coreto.client.chat import ask_reference
from coreto.client.direct_requests import ask_direct, publish_direct
from coreto.client.errors import ProtocolError, UnreachableError
from coreto.net.security import make_key
from coreto.net.sockets import bound_socket, inner_socket
from coreto.wire.timestamps import TimestampKind, timestamp_kind
from tests.support.foreign import ForeignReference
from tests.support.guarded import guarded, key
from tests.support.sockets import free_address

__all__ = ["guarded", "key"]


@pytest.fixture
def reference():
    """An external reference and its address."""
    address = free_address()
    with ForeignReference(address) as made:
        yield made, address


@pytest.mark.parametrize("kind", get_args(TimestampKind))
def test_request_has_the_requested_timestamp_format(context, reference, kind):
    known, address = reference
    assert ask_direct(context, address, "rank", timestamp=kind, user="s9").data["rank"] == 1
    assert ask_reference(context, address, "list", kind)["list"] == [{"name": "s9", "rank": 1}]
    assert [timestamp_kind(request["data"]["timestamp"]) for request in known.asked] == [kind, kind]


def test_default_timestamp_is_float_seconds(context, reference):
    known, address = reference
    ask_direct(context, address, "list")
    ask_reference(context, address, "list")
    assert [type(request["data"]["timestamp"]) for request in known.asked] == [float, float]


def test_error_for_publishing_without_the_cluster_key_suggests_the_join_flag(guarded, key):
    address = free_address()
    with inner_socket(guarded, zmq.XSUB, [address], "--xsub", key):
        with pytest.raises(UnreachableError, match="--join CODE"):
            publish_direct(guarded, address, [b"geral", b"oi"])
        assert publish_direct(guarded, address, [b"geral", b"oi"], key=key) is False


@contextmanager
def port_that_closes(times):
    """A port that closes its first connections at once. Then it greets like a socket that requires a key (RFC 37)."""
    kept = []

    def serve(listener):
        for _time in range(times):
            listener.accept()[0].close()
        kept.append(listener.accept()[0])
        kept[0].sendall(b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"CURVE".ljust(20, b"\x00") + b"\x01" + bytes(31))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, args=(listener,), daemon=True)
        thread.start()
        yield f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        thread.join()
        kept[0].close()


@pytest.mark.parametrize(
    "call", [lambda *place: publish_direct(*place, [b"geral"]), lambda *place: ask_direct(*place, "list")]
)
def test_missing_key_is_reported_even_if_the_first_connections_close_silently(context, monkeypatch, call):
    monkeypatch.setattr(direct_requests, "CONNECT_MS", 60_000)
    with port_that_closes(times=4) as address, pytest.raises(UnreachableError, match="requires the cluster key"):
        call(context, address)


def test_publishing_with_another_clusters_key_fails(guarded, key):
    address = free_address()
    with inner_socket(guarded, zmq.XSUB, [address], "--xsub", key), pytest.raises(UnreachableError, match="closed"):
        publish_direct(guarded, address, [b"geral", b"oi"], key=make_key())


def test_publishing_to_an_unresponsive_port_fails(context):
    """The port of a suspended proxy does that."""
    with socket.create_server(("127.0.0.1", 0)) as listener, pytest.raises(UnreachableError, match="No response"):
        publish_direct(context, f"tcp://127.0.0.1:{listener.getsockname()[1]}", [b"geral", b"oi"])


def answer_as_old_zeromq(listener):
    """Answer one request like a REP socket of ZMTP 2.0, which has no handshake."""
    connection, _address = listener.accept()
    with connection:
        connection.sendall(b"\xff" + bytes(8) + b"\x7f" + b"\x01" + b"\x04" + b"\x00\x00")
        heard = b""
        while b"timestamp" not in heard:
            heard += connection.recv(1000)
        body = msgpack.packb({"service": "clock", "data": {"time": 7.5}})
        connection.sendall(b"\x01\x00" + b"\x00" + bytes([len(body)]) + body)
        connection.recv(1000)


def test_request_to_a_program_with_an_old_zeromq_version_is_answered(context):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=answer_as_old_zeromq, args=(listener,))
        thread.start()
        assert ask_direct(context, f"tcp://127.0.0.1:{listener.getsockname()[1]}", "clock").data["time"] == 7.5
        thread.join()


def test_malformed_reply_is_a_protocol_error(context):
    with bound_socket(context, zmq.REP, ["inproc://echo"], "--bind") as echo, ThreadPoolExecutor(1) as executor:
        answer = executor.submit(ask_direct, context, "inproc://echo", "status", timeout_ms=30_000)
        assert echo.poll(30_000)
        echo.recv()
        echo.send(b"World")
        with pytest.raises(ProtocolError, match=r"can't be read: .* got 'World'"):
            answer.result()


def test_too_high_port_gives_a_clear_error(context, key):
    with pytest.raises(UnreachableError, match=r"port in tcp://127\.0\.0\.1:65535 is too high"):
        ask_direct(context, "tcp://127.0.0.1:65535", "clock", key=key)
