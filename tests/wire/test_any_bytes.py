"""Any bytes at any port are refused, or everything read from them can be stored and sent."""

from collections.abc import Callable

import msgpack
import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.wire.broker_messages import read_backend
from coreto.wire.codec import UndecodableError
from coreto.wire.envelope import read, read_reply
from coreto.wire.message_head import service_of, stamp_of
from coreto.wire.peer import read_peer
from coreto.wire.publication import read_announcement, read_publication
from coreto.wire.request_readers import READERS

KEYS = ["user", "src", "dst", "channel", "message", "name", "address", "replica", "coordinator", "id", "peer", "after"]
BROKEN = [b"\xff", b"a\x80", b"\xed\xa0\x80", b"\xc3", b"\xf5\x80\x80\x80", b"ana"]
"""Different kinds of bytes that are not UTF-8, and some that are."""


def packed(text, *, as_text):
    """One value of MessagePack: a text, or binary data."""
    return (bytes([0xA0 | len(text)]) if as_text else bytes([0xC4, len(text)])) + text


@st.composite
def envelopes(draw):
    """A request of some service with texts that are not UTF-8, in MessagePack or JSON."""
    service = draw(st.sampled_from([name.encode() for name in READERS]) | st.sampled_from(BROKEN))
    fields = draw(st.dictionaries(st.sampled_from(KEYS), st.sampled_from(BROKEN), max_size=6))
    if draw(st.booleans()):
        data = b",".join(b'"%s": "%s"' % (key.encode(), value) for key, value in fields.items())
        return b'{"service": "%s", "data": {%s}}' % (service, data)
    as_text = draw(st.booleans())
    pairs = [msgpack.packb(key) + packed(value, as_text=as_text) for key, value in fields.items()]
    data = bytes([0x80 | len(pairs)]) + b"".join(pairs)
    return b"\x82" + msgpack.packb("service") + packed(service, as_text=as_text) + msgpack.packb("data") + data


PORTS: dict[str, Callable[[bytes], object]] = {
    "clients, reference, servers": read,
    "peers": read_peer,
    "backend": read_backend,
    "answers": read_reply,
    "publications": lambda raw: read_publication(b"a\x80", raw),
    "announcements": lambda raw: read_announcement((b"servers", raw)),
    "announcements in text": lambda raw: read_announcement((b"servers " + raw,)),
    "journal of requests": stamp_of,
    "journal of messages": service_of,
}


@pytest.mark.parametrize("port", PORTS.values(), ids=PORTS.keys())
@given(envelopes() | st.binary(max_size=200))
def test_any_received_bytes_are_decoded_to_text_that_can_be_sent_again(port, raw):
    try:
        found = port(raw)
    except UndecodableError:
        return
    msgspec.msgpack.encode(msgspec.to_builtins(found, enc_hook=vars))


@given(st.sampled_from(["login", "publish", "message", "channel", "rank", "heartbeat"]), st.sampled_from(BROKEN[:-1]))
def test_request_is_refused_if_a_name_is_not_valid_utf8(service, broken):
    names = ["user", "src", "dst", "channel"]
    data = b"\x84" + b"".join(msgpack.packb(key) + packed(broken, as_text=True) for key in names)
    raw = b"\x82" + msgpack.packb("service") + msgpack.packb(service) + msgpack.packb("data") + data
    refusal = read(raw).refusal
    assert refusal is not None
    assert refusal.rule == "name_characters"
