"""The JSON Schema of every message, generated from the structs."""

import json
from pathlib import Path
from typing import get_args

import pytest
from jsonschema import Draft202012Validator

from coreto.wire import broker_messages, peer
from coreto.wire.codec import encode
from coreto.wire.envelope import read
from coreto.wire.request_readers import READERS
from coreto.wire.schema import schema
from coreto.wire.services import AnyRequest


def test_schema_is_json():
    assert json.loads(json.dumps(schema())) == schema()


def test_schema_contains_every_request():
    assert {str(kind.__struct_config__.tag) for kind in get_args(AnyRequest)} == READERS.keys()
    assert len(schema()["requests"]) == len(get_args(AnyRequest))


def test_schema_covers_every_peer_backend_and_publication_message():
    document = schema()
    assert len(document["peers"]) == len(get_args(peer.AnyPeerMessage))
    assert len(document["backend"]) == len(get_args(broker_messages.AnyBackendMessage))
    assert len(document["publications"]) == 1


def test_every_reference_in_the_schema_is_defined():
    document = schema()
    text = json.dumps(document)
    named = {part.split('"')[0] for part in text.split('"$ref": "#/$defs/')[1:]}
    assert named
    assert named <= document["$defs"].keys()


VECTORS = json.loads((Path(__file__).parents[2] / "docs/protocol/vectors.json").read_text("utf-8"))
DOCUMENT = schema()


def fits(family, message):
    return Draft202012Validator({"anyOf": DOCUMENT[family], "$defs": DOCUMENT["$defs"]}).is_valid(message)


def test_protocol_schema_is_valid_json_schema():
    Draft202012Validator.check_schema(DOCUMENT)


@pytest.mark.parametrize("exchange", VECTORS["exchanges"], ids=lambda exchange: exchange["name"])
def test_schema_agrees_with_the_server_on_every_test_vector(exchange):
    refusal = read(bytes.fromhex(exchange["request"]["hex"])).refusal
    is_well_formed = refusal is None or refusal.rule == "name_reserved"
    assert Draft202012Validator(DOCUMENT).is_valid(exchange["request"]["decoded"]) == is_well_formed
    assert fits("replies", exchange["reply"]["decoded"])


def test_schema_accepts_what_the_proxy_publishes():
    published = [one["decoded"] for one in VECTORS["publications"] if one["at"] == "proxy"]
    families = ["announcements" if one["service"] == "election" else "publications" for one in published]
    assert set(families) == {"announcements", "publications"}
    assert all(map(fits, families, published, strict=False))


@pytest.mark.parametrize("service", READERS)
@pytest.mark.parametrize(
    "data", [{}, {"username": "ana", "name": "geral", "to": "bia", "content": "oi", "rename": "b"}]
)
def test_schema_requires_the_fields_that_a_server_requires(service, data):
    request = {"service": service, "data": data}
    assert fits("requests", request) == (read(encode(request, "msgpack")).refusal is None)
