"""One codec for a family of tagged structs."""

import msgspec

from coreto.wire.tagged import TaggedCodec


class Knock(msgspec.Struct, tag="knock"):
    times: int


class Come(msgspec.Struct, tag="come"):
    pass


class OfOtherFamily(msgspec.Struct, tag="stranger"):
    pass


CODEC: TaggedCodec[Knock | Come] = TaggedCodec(Knock | Come)


def test_tagged_message_decodes_to_its_original_type():
    assert CODEC.read(CODEC.write(Knock(3))) == Knock(3)
    assert CODEC.read(CODEC.write(Come())) == Come()


def test_encoded_message_is_tagged_with_its_service():
    assert msgspec.msgpack.decode(CODEC.write(Knock(3))) == {"service": "knock", "data": {"type": "knock", "times": 3}}


def test_message_from_a_different_protocol_is_not_decoded():
    assert CODEC.read(CODEC.write(OfOtherFamily())) is None


def test_unknown_keys_are_ignored():
    raw = msgspec.msgpack.encode({"service": "knock", "new": 1, "data": {"type": "knock", "times": 3, "new": 1}})
    assert CODEC.read(raw) == Knock(3)


def test_message_with_a_value_of_the_wrong_type_is_not_decoded():
    raw = msgspec.msgpack.encode({"service": "knock", "data": {"type": "knock", "times": "3"}})
    assert CODEC.read(raw) is None
