"""Each format decodes a body, and changes one field of it."""

import struct

import msgpack
import pytest

from coreto.capture.formats.base import UnreplaceableError
from coreto.capture.formats.payloads import read_payload
from tests.capture.test_payloads import PROTO, decoder
from tests.support.captures import protobuf

WIDE = b"\x83\xa1n\xd3" + struct.pack(">q", 5) + b"\xa1l\x92\x01%b\xa1z\xc3"
"""A map as Go writes it, with a small number in eight bytes."""


def stamped(seconds):
    return msgpack.packb({"at": msgpack.Timestamp.from_unix(seconds)})


@pytest.mark.parametrize(
    ("body", "form", "value", "kind"),
    [
        (b"login|ana|12:00|7", "text", ["login", "ana", "12:00", 7], "login"),
        (b"PUB;geral;oi, gente;1.5\n", "text", ["PUB", "geral", "oi, gente", 1.5], "PUB"),
        (b"op=login&user=ana&clock=3", "text", {"op": "login", "user": "ana", "clock": 3}, "login"),
        (b"ana: oi, gente; tudo bem", "text", "ana: oi, gente; tudo bem", "ana"),
        (b"tcp://s1:5555", "text", "tcp://s1:5555", "tcp"),
        (b"Hello\0", "text", "Hello", "Hello"),
        (b'{"op": "x"}\0\0', "json", {"op": "x"}, "x"),
        ('{"op": "x"}'.encode("utf-16-le"), "json", {"op": "x"}, "x"),
        (stamped(1790000000.5), "msgpack", {"at": 1790000000.5}, ""),
        (b"\x08\x00", "protobuf", {"1": 0}, ""),
        (b"\0\0", "bytes", b"\0\0", ""),
    ],
)
def test_body_is_decoded(body, form, value, kind):
    payload = read_payload(body, decoder())
    assert (payload.format, payload.value, payload.kind) == (form, value, kind)


@pytest.mark.parametrize(
    ("body", "path", "value", "changed"),
    [
        (WIDE % b"\xa1a", ("l", "1"), "longer", WIDE % b"\xa6longer"),
        (WIDE % b"\xc4\x01a", ("l", 1), "b", WIDE % b"\xc4\x01b"),
        (stamped(1790000000), ("at",), 1790000009.5, stamped(1790000009.5)),
        (msgpack.packb({1: 2.0}), ("1",), 3, msgpack.packb({1: 3.0})),
        (b'{"a" : {"n": 1}, "b": [1, {"n":1} ]}\0', ("b", 1, "n"), 20, b'{"a" : {"n": 1}, "b": [1, {"n":20} ]}\0'),
        (b"say|ana|oi|7\0", (2,), "qz0001", b"say|ana|qz0001|7\0"),
        (b"op=say;n=7;", ("n",), 8, b"op=say;n=8;"),
        (b"hello\n", (), "bye", b"bye\n"),
        (protobuf({1: 7, 3: {1: "a", 2: 7}}), ("3", "2"), 300, protobuf({1: 7, 3: {1: "a", 2: 300}})),
        (protobuf({1: ["a", "b"], 2: 1.5}), ("1", 1), "c" * 200, protobuf({1: ["a", "c" * 200], 2: 1.5})),
        (protobuf({1: "a", 2: 1.5}), ("2",), 3, protobuf({1: "a", 2: 3.0})),
        (protobuf({1: "a"}), ("2",), 3, protobuf({1: "a", 2: 3})),
    ],
)
def test_replace_changes_one_field_and_keeps_its_type(body, path, value, changed):
    assert read_payload(body, decoder()).codec.replace(body, path, value) == changed


def test_replace_follows_the_names_of_a_schema():
    body = protobuf({1: 1, 2: {1: "ana"}})
    codec = read_payload(body, decoder(PROTO), pattern="request").codec
    for path, value in [(("login", "user"), "beatriz"), (("type",), "BAD"), (("clock",), 9)]:
        body = codec.replace(body, path, value)
    assert body == protobuf({1: -1, 2: {1: "beatriz"}, 20: 9})


@pytest.mark.parametrize("body", [msgpack.packb({"a": [1]}), b'{"a": [1], "c": 2}', b"a=1;c=2", protobuf({1: 1})])
@pytest.mark.parametrize("path", [("b",), ("a", 1), ("a", 0, 0), ("1", "1")])
def test_path_to_no_field_is_refused(body, path):
    with pytest.raises(UnreplaceableError):
        read_payload(body, decoder()).codec.replace(body, path, 5)


@pytest.mark.parametrize(
    ("proto", "fields", "member", "kind"),
    [
        (PROTO, {2: {1: "ana"}, 20: 4}, "login", "login"),
        (PROTO, {3: b"", 7: {1: 9}, 20: 4}, "point", "point"),
        (PROTO, {7: {1: 9}, 20: 4}, "", ""),
        ("", {1: {1: 4}, 11: b""}, "11", ""),
        ("", {1: 4, 2: "ana"}, "", ""),
    ],
    ids=range(5),
)
def test_member_of_a_oneof_is_the_kind_only_with_a_schema(proto, fields, member, kind):
    payload = read_payload(protobuf(fields), decoder(proto))
    assert (payload.member, payload.kind) == (member, kind)
