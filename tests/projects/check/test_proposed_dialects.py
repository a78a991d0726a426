"""A program that uses other names gets a dialect, in which our servers understand it."""

import json
import tomllib

import msgpack
import pytest

from coreto.projects.check.dialects import name_keys, other_publications, outcome_of, propose_dialect
from coreto.projects.check.program_record import CheckerAction, ProgramMessage, ProgramRecord, body_of
from coreto.projects.tap.meaning.words import says
from coreto.wire.dialect import read_dialect
from coreto.wire.publication import Publication
from coreto.wire.request_readers import READERS
from tests.projects.check.recordings import asked, each, good


@pytest.mark.parametrize("kind", ["client", "server", "reference"])
def test_program_that_follows_the_protocol_needs_no_dialect(kind):
    assert propose_dialect(good(kind)) == ""


def test_requests_with_different_field_names_can_be_read_with_the_proposed_dialect():
    requests = (
        asked(0.1, "entrar", apelido="ana"),
        asked(0.2, "criar_canal", sala="geral"),
        asked(0.3, "publicar", apelido="ana", sala="geral", conteudo="oi"),
        asked(0.4, "mensagem_privada", remetente="ana", para="bia", conteudo="oi"),
    )
    text = propose_dialect(ProgramRecord(requests))
    dialect = read_dialect([tomllib.loads(text)])
    found = [msgpack.unpackb(dialect.read_request(one.frames[0])) for one in requests]
    assert [one["service"] for one in found] == ["login", "channel", "publish", "message"]
    for one in found:
        READERS[one["service"]](one["data"])
    assert len(text.splitlines()) <= 5


def test_proposed_dialect_contains_the_field_names_of_the_server():
    exchange = each(good("server"), lambda fields: fields["data"].update(status="ok"), service="publish")
    exchange = each(exchange, lambda fields: fields["data"].update(lista=fields["data"].pop("users")), service="users")
    assert tomllib.loads(propose_dialect(exchange)) == {"replies": {"keys": {"users": "lista"}, "status": {"OK": "ok"}}}


def test_field_names_that_a_client_reads_are_inferred_from_its_output():
    said = Publication("geral", False, "bia", "caju17", 1, 1, "", 1.0, 1)
    dialect, frames = next(one for one in other_publications(said) if one[0]["publications"]["format"] == "json")
    assert b"caju17-texto" in frames[1]
    found = name_keys(dialect, said, "bia-autor: caju17-texto\n")
    understood = CheckerAction(time=1.0, name="understood", details={"dialect": json.dumps(found)})
    publications = tomllib.loads(propose_dialect(ProgramRecord((understood,))))["publications"]
    assert publications == {"format": "json", "keys": {"message": "texto", "user": "autor"}}


@pytest.mark.parametrize("status", ["denied", "refused", "negado", "NOT_FOUND", "rejected", "erro"])
def test_tap_and_program_checker_agree_on_refusal_statuses(status):
    reply = ProgramMessage(time=0, hop="broker", sent=True, frames=(msgpack.packb({"data": {"status": status}}),))
    assert (says("refusal", status), outcome_of(body_of(reply))) == (True, False)
