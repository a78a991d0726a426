"""A raw frame becomes a typed request or a refusal, and answers have the shape of the request (protocol.md §2, §4)."""

import json

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.texts import SENTENCES
from coreto.wire.codec import Encoding, UndecodableError, encode
from coreto.wire.envelope import names_in, read, read_reply, write, write_request
from coreto.wire.request_readers import READERS
from coreto.wire.services import WRITES, Incoming, Login, Refused, Request, Shape, Users

leaves = st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.floats() | st.text() | st.binary()
keys = st.sampled_from(["user", "channel", "message", "src", "dst", "limit", "after", "id", "level", "clock"]) | leaves
things = st.recursive(leaves, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=8)
envelopes = st.fixed_dictionaries(
    {},
    optional={
        "service": st.sampled_from(sorted(READERS)) | things,
        "data": st.dictionaries(keys, things, max_size=6) | things,
        "clock": things,
        "timestamp": things,
    },
)


def sound(incoming):
    """Check that it is either a request or a refusal with a sentence."""
    if incoming.refusal is not None:
        return incoming.refusal.rule in SENTENCES
    return isinstance(incoming.request, Request)


@given(st.binary(max_size=300))
def test_arbitrary_bytes_are_decoded_as_a_request_or_refused(raw):
    assert sound(read(raw))


@given(envelopes)
def test_arbitrary_envelope_is_decoded_as_a_request_or_refused(envelope):
    assert sound(read(msgpack.packb(envelope, unicode_errors="surrogatepass")))


@given(st.sampled_from(["msgpack", "json"]), st.sampled_from(["float", "int", "int_ms", "float_ms", "iso", "hms"]))
def test_answer_can_be_read_back_in_every_format(encoding, kind):
    raw = write(Shape(encoding, kind), "users", {"users": ["ana", "João"]}, 7, 1_700_000_000.5)
    service, data = read_reply(raw)
    assert (service, data["users"], data["clock"]) == ("users", ["ana", "João"], 7)
    assert raw.startswith(b"{") is (encoding == "json")


def test_answer_contains_clock_and_timestamp_at_the_top_level():
    envelope = msgpack.unpackb(write(Shape(), "login", {"status": "sucesso"}, 7, 1.5))
    assert (envelope["clock"], envelope["timestamp"]) == (7, 1.5)
    assert envelope["data"] == {"status": "sucesso", "timestamp": 1.5, "clock": 7}


@pytest.mark.parametrize("encoding", ["msgpack", "json"])
def test_answer_has_the_format_of_the_request(encoding: Encoding):
    raw = encode({"service": "login", "data": {"user": "ana", "timestamp": 1_700_000_000, "clock": 4}}, encoding)
    incoming = read(raw)
    assert (incoming.request, incoming.shape, incoming.clock) == (Login("ana"), Shape(encoding, "int"), 4)


def test_reply_to_a_malformed_request_uses_its_probable_encoding():
    assert read(b'{"service": ').shape.encoding == "json"
    assert read(b"\xc1").shape.encoding == "msgpack"
    assert read(b"\xc1").service == "error"
    assert all(read(raw).request == Refused("not_readable") for raw in (b"", b"\xc1", b"{", b"\x90", b"[]", b"\x01"))


def test_our_own_requests_can_be_read_back():
    incoming = read(write_request("login", {"user": "ana", "id": "x:1", "min_index": 5, "level": "linear"}, 3, 1.5))
    assert incoming == Incoming(Shape(), "login", Login("ana"), clock=3, id="x:1", level="linear", min_index=5)


@pytest.mark.parametrize("key", ["service", "action", "type"])
def test_service_can_be_given_under_another_field_name(key):
    assert read(encode({key: "users", "data": {}}, "json")).request == Users()


def test_service_name_sent_as_bytes_is_read():
    assert read(msgpack.packb({"service": b"users", "data": {}})).request == Users()


@pytest.mark.parametrize(
    ("envelope", "rule", "service"),
    [
        ({}, "no_service", "error"),
        ({"service": 7}, "no_service", "error"),
        ({"service": None, "data": {}}, "no_service", "error"),
        ({"service": "dance", "data": {}}, "unknown_service", "error"),
        ({"service": "", "data": {}}, "unknown_service", "error"),
        ({"service": "login", "data": []}, "data_missing", "login"),
        ({"service": "login", "data": "ana"}, "data_missing", "login"),
        ({"service": "login", "data": {}}, "name_missing", "login"),
        ({"service": "login", "data": {"user": "ana", "level": "best"}}, "bad_level", "login"),
        ({"service": "login", "data": {"user": "ana", "level": 1}}, "bad_level", "login"),
        ({"service": "login", "data": {"user": "ana", "level": []}}, "bad_level", "login"),
        ({"service": "login", "data": {"user": "ana", "id": 7}}, "bad_id", "login"),
        ({"service": "login", "data": {"user": "ana", "id": "x" * 65}}, "bad_id", "login"),
        ({"service": "login", "data": {"user": "ana", "id": "a\nb"}}, "bad_id", "login"),
    ],
)
def test_refusal_names_the_rule_that_the_request_breaks(envelope, rule, service):
    incoming = read(encode(envelope, "json"))
    assert incoming.refusal is not None
    assert (incoming.refusal.rule, incoming.service) == (rule, service)


def test_unknown_service_is_shown_as_printable_text():
    incoming = read(encode({"service": "a\x1b[31m" + "x" * 100, "data": {}}, "json"))
    assert incoming.refusal is not None
    assert str(incoming.refusal.fields["service"]).isprintable()
    assert len(str(incoming.refusal.fields["service"])) < 40


def test_fields_of_a_request_without_a_data_field_are_read_from_the_top_level():
    assert read(encode({"service": "login", "user": "ana"}, "json")).request == Login("ana")


@pytest.mark.parametrize(
    ("value", "index"), [(5, 5), (0, 0), (-1, 0), (2**53, 0), (1.5, 0), ("5", 0), (None, 0), ([], 0)]
)
def test_impossible_min_index_is_ignored(value, index):
    assert read(encode({"service": "users", "data": {"min_index": value}}, "json")).min_index == index


def test_id_of_maximum_length_is_accepted():
    assert read(encode({"service": "login", "data": {"user": "ana", "id": "x" * 64}}, "json")).id == "x" * 64


def test_only_requests_that_change_the_log_count_as_writes():
    assert {name for name in READERS if Incoming(Shape(), name, Users()).is_write} == WRITES
    of_names = {"login", "protect", "claim"}
    assert {*of_names, "channel", "publish", "message", "place", "change_channel", "moderate"} <= WRITES
    assert WRITES.isdisjoint({"users", "channels", "history", "search", "places", "status", "promote", "remove"})


def test_answers_contain_no_integer_too_large_for_javascript():
    """protocol.md §3: no integer above 2^32 in what we emit by default."""
    data = json.loads(write(Shape("json"), "clock", {}, 2**31, 1_700_000_000.5))
    assert isinstance(data["timestamp"], float)
    assert data["clock"] < 2**32


@pytest.mark.parametrize("raw", [b"", b"\xc1", b"\x90", b"7", b"{"])
def test_decoding_a_malformed_reply_raises_an_error(raw):
    with pytest.raises(UndecodableError):
        read_reply(raw)


@pytest.mark.parametrize(("success", "status"), [(True, "sucesso"), (False, "erro")])
def test_status_is_derived_from_the_success_flag_if_a_reply_has_none(success, status):
    assert read_reply(msgpack.packb({"data": {"success": success}}))[1]["status"] == status


def test_users_reply_whose_value_is_not_a_list_yields_no_names():
    assert names_in("users", {"users": "ana"}) == []


def test_names_are_read_from_a_list_of_maps():
    assert names_in("channels", {"channels": [{"name": "geral"}, {"channel": "sala"}, {}]}) == ["geral", "sala"]
