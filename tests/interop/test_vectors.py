"""The golden vectors are what the code writes, and say the same in bytes and in words."""

import json

import pytest

from coreto.wire.codec import decode
from coreto.wire.request_readers import READERS
from scripts.generating.protocol.vectors import FILE, make, text

VECTORS = json.loads(FILE.read_text("utf-8"))
OURS = {"status", "members", "promote", "remove"}
"""Services beyond the course protocol, which answer with what happens to be so."""


def test_protocol_test_vectors_are_up_to_date():
    assert make() == VECTORS, "run scripts/vectors, and look at what has changed"
    assert text() == FILE.read_text("utf-8"), "run scripts/vectors"


def test_protocol_test_vectors_cover_every_service():
    assert {vector["request"]["decoded"]["service"] for vector in VECTORS["exchanges"]} >= READERS.keys() - OURS


@pytest.mark.parametrize("vector", VECTORS["exchanges"], ids=lambda vector: vector["name"])
@pytest.mark.parametrize("side", ["request", "reply"])
def test_example_exchange_decodes_to_the_documented_values(vector, side):
    value, encoding = decode(bytes.fromhex(vector[side]["hex"]))
    assert (value, encoding) == (vector[side]["decoded"], vector["encoding"])


@pytest.mark.parametrize("vector", VECTORS["publications"], ids=lambda vector: f"{vector['name']}, {vector['at']}")
def test_example_publication_decodes_to_the_documented_values(vector):
    *topic, body = (bytes.fromhex(frame) for frame in vector["frames"])
    shown = decode(body)[0] if topic else body.decode()
    assert shown == vector["decoded"]
    if topic:
        assert topic[0].decode() in (*vector["decoded"].values(), "servers")
