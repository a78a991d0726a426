"""Whatever a body holds, it becomes short JSON; and replacing a field either gives a readable body or is refused."""

import contextlib
import pickle
import random

import bson
import cbor2
import msgpack
import msgspec
import pytest

from coreto.projects.tap.formats.base import UnreplaceableError
from coreto.projects.tap.formats.payloads import read_payload, write_payload
from tests.projects.tap.bodies import MESSAGE, PROTO, WHEN, Post, decoder, mutated
from tests.support.captures import protobuf
from tests.support.repetitions import repetitions

BODIES = {
    "msgpack": msgpack.packb(MESSAGE | {"at": WHEN}, datetime=True),
    "json": b'{"op": "say", "data": {"texts": ["ol\\u00e1", "x"], "clock": 7}, "at": 1.5}\0',
    "cbor": cbor2.dumps(MESSAGE | {"at": WHEN, 3: {1.5}, (1,): 2**70}),
    "bson": bson.encode(MESSAGE | {"at": WHEN, "id": bson.ObjectId(bytes(12)), "re": bson.Regex("a"), "n": 2**40}),
    "pickle": pickle.dumps(MESSAGE | {"at": WHEN, "post": Post(), "again": MESSAGE["data"]["texts"]}),
    "text": b"op=say;at=1.5;data=7\0",
    "protobuf": protobuf({1: 1, 2: {1: "ana"}, 4: b"\1\2", 5: {1: "s1", 2: 3}, 7: {1: 9}, 20: 5}),
}
PATHS = [("op",), ("at",), ("data", "clock"), ("data", "texts", 1), ("login", "user"), ("2", "1"), ("steps", 0), (0,)]


@pytest.mark.parametrize("rounds", [repetitions(500)])
@pytest.mark.parametrize("form", BODIES)
def test_damaged_body_raises_only_the_expected_error(form, rounds):
    chance, schema, decoded = random.Random(form), decoder(PROTO), 0
    for _round in range(rounds):
        body = mutated(BODIES[form], chance, 2)
        payload = read_payload(body, schema, chance.choice(["", form]))
        written = write_payload(payload.value).encode()
        assert len(written) < 8000
        msgspec.json.decode(written)
        decoded += payload.format == form
        if payload.codec:
            with contextlib.suppress(UnreplaceableError):
                changed = payload.codec.replace(body, chance.choice(PATHS), chance.choice(["qz", 9, 2.5, 2**70]))
                payload.codec.decode(changed)
    assert decoded > rounds / 50
