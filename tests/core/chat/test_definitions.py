"""Every chat request has all its parts, and the servers treat it as its definition says."""

from typing import get_args

import msgspec
import pytest

from coreto.core.chat.reads import READ_HANDLERS
from coreto.wire.log import Command, Entry, RequestKey
from coreto.wire.request_readers import READERS
from coreto.wire.services import READ_DEFINITIONS, WRITE_DEFINITIONS, WRITES, AnyRequest, Read, Write
from tests.core.chat.applying import Log

REQUESTS = {request.__struct_config__.tag: request for request in get_args(AnyRequest)}
DEFINITIONS = WRITE_DEFINITIONS | READ_DEFINITIONS


@pytest.mark.parametrize("service", DEFINITIONS)
def test_every_chat_service_has_a_request_type_and_a_parser(service):
    assert service in REQUESTS, "add its struct to AnyRequest"
    assert service in READERS
    named = {value for key, value in msgspec.structs.asdict(DEFINITIONS[service]).items() if key.endswith("_field")}
    assert named - {""} <= set(REQUESTS[service].__struct_fields__)


def test_every_read_service_has_a_handler():
    assert READ_HANDLERS.keys() == READ_DEFINITIONS.keys()


def test_write_service_without_a_handler_fails_at_startup(monkeypatch):
    monkeypatch.setattr("coreto.core.chat.chat.WRITES", WRITES | {"no_such_write"})
    with pytest.raises(AssertionError, match="no_such_write"):
        Log()


@pytest.mark.parametrize("definition", [Write, Read])
def test_service_definition_fields_have_no_default_values(definition):
    assert all(field.required for field in msgspec.structs.fields(definition))


def test_applying_an_unknown_command_type_raises_and_stores_no_message():
    log = Log()
    log.login("ana")
    with pytest.raises(KeyError, match="no_such_write"):
        log.apply(Command("no_such_write", log.key(), "", "ana", "ana", "oi"))
    assert log.rows("messages") == {}


def test_log_entry_with_an_unknown_command_type_fails_to_decode():
    encoded = msgspec.msgpack.encode(Entry(1, 1.0, Command("no_such_write", RequestKey(1, 1, 1))))
    with pytest.raises(msgspec.ValidationError, match="no_such_write"):
        msgspec.msgpack.decode(encoded, type=Entry)
