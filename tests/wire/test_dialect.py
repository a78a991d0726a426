"""Each dialect that comes with the program, with the exact bytes that its clients send and get (protocol.md §4, 7)."""

import json
from datetime import UTC

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.launcher.config.dialects import about, dialect_names, find_dialect, join_dialects
from coreto.wire.codec import encode
from coreto.wire.dialect import Dialect, DialectError, Publications, read_dialect, write_in
from coreto.wire.publication import Publication, read_publication, write_publication

CHANNEL = Publication("geral", False, "ana", "oi", 1, 7, "7", 1.5, 9)
DIRECT = Publication("bia", True, "ana", "oi, bia", 4, 18, "x:1", 1.5, 10)
STAMP = {"timestamp": 1.5, "clock": 9}
ROW = {"seq": 1, "index": 7, "id": "7", "message": "oi", "timestamp": 1.5, "clock": 9}


def dialect(*names):
    return read_dialect([find_dialect(name) for name in names])


def packed(service, data):
    """An answer as our servers write it."""
    return msgpack.packb({"service": service, "data": {**data, **STAMP}, **STAMP})


def answer(name, service, data):
    """What a client of the dialect decodes."""
    return msgpack.unpackb(dialect(name).write_reply(packed(service, data)))


# Publications.


def test_publication_in_the_default_format_contains_a_type_field():
    """Some listeners show only what has the type `channel` or `private`."""
    for item, kind in ((CHANNEL, "channel"), (DIRECT, "private")):
        body = msgpack.unpackb(write_publication(item)[1])
        assert (body["type"], body["data"]["type"]) == (kind, kind)


def test_publication_dialect_writes_the_documented_fields():
    topic, body = write_in(dialect("publication").publications, CHANNEL, UTC)
    core = {"user": "ana", "channel": "geral", "message": "oi", "type": "channel", **STAMP}
    wanted = {"service": "publication", **core, "seq": 1, "index": 7, "id": "7", "data": core}
    assert (topic, body) == (b"geral", msgpack.packb(wanted))
    _, direct = write_in(dialect("publication").publications, DIRECT, UTC)
    assert msgpack.unpackb(direct)["service"] == "private_message"


def test_dialect_named_p2p_writes_the_documented_fields():
    words = dialect("p2p").publications
    assert write_in(words, CHANNEL, UTC) == (
        b"geral",
        b'{"service":"publish","user":"ana","channel":"geral","message":"oi","type":"publish","timestamp":1.5,'
        b'"clock":9,"seq":1,"index":7,"id":"7","content":"oi"}',
    )
    assert write_in(words, DIRECT, UTC) == (
        b"bia",
        b'{"service":"p2p","user":"ana","from":"ana","to":"bia","src":"ana","dst":"bia","message":"oi, bia",'
        b'"type":"p2p","timestamp":1.5,"clock":10,"seq":4,"index":18,"id":"x:1","content":"oi, bia"}',
    )


@pytest.mark.parametrize("name", dialect_names())
@pytest.mark.parametrize("item", [CHANNEL, DIRECT])
def test_our_own_clients_can_read_publications_in_every_dialect(name, item):
    assert read_publication(*write_in(dialect(name).publications, item, UTC)) == item


# Requests and answers.


@pytest.mark.parametrize("service", ["history_messages", "history_channel"])
def test_histories_dialect_translates_its_service_names_to_the_history_request(service):
    said, meant = ({"service": name, "data": {"user": "bia", **STAMP}} for name in (service, "history"))
    assert dialect("histories").read_request(msgpack.packb(said)) == msgpack.packb(meant)
    assert dialect("histories").read_request(json.dumps(said).encode()) == encode(meant, "json")


def test_histories_dialect_puts_history_rows_at_the_top_level_of_the_reply():
    direct = answer("histories", "history", {"status": "OK", "messages": [{**ROW, "src": "ana", "dst": "bia"}]})
    (row,) = direct["messages"]
    assert row.items() >= {"from": "ana", "to": "bia", "message": "oi", "timestamp": 1.5}.items()
    channel = answer("histories", "history", {"status": "OK", "messages": [{**ROW, "user": "ana"}]})
    (row,) = channel["publications"]
    assert row.items() >= {"user": "ana", "message": "oi", "timestamp": 1.5}.items()


def test_dialect_named_join_reports_success_for_a_request_to_create_an_existing_channel():
    sentence = "O canal 'geral' já existe"
    data = {"status": "erro", "description": sentence, "message": sentence, "code": "refused", "rule": "channel_exists"}
    entered = packed("channel", {"status": "sucesso", "description": sentence, "message": sentence})
    assert dialect("join").write_reply(packed("channel", data)) == entered
    other = packed("channel", {**data, "rule": "name_is_user"})
    assert dialect("join").write_reply(other) == other


def test_dialect_named_p2p_uses_one_status_for_all_successful_replies():
    done = {"status": "OK", "message": "", "seq": 1}
    assert dialect("p2p").write_reply(packed("publish", done)) == packed("publish", {**done, "status": "sucesso"})


@pytest.mark.parametrize(
    ("service", "data", "success"),
    [
        ("login", {"status": "sucesso", "description": ""}, True),
        ("login", {"status": "erro", "description": "não"}, False),
        ("publish", {"status": "OK", "message": ""}, True),
        ("users", {"users": []}, True),
        ("error", {}, False),
    ],
)
def test_dialect_named_wide_adds_a_success_field(service, data, success):
    envelope = answer("wide", service, data)
    assert (envelope["success"], envelope["data"]["success"]) == (success, success)


def test_dialect_named_wide_repeats_names_and_error_texts_outside_the_data_field():
    users = answer("wide", "users", {"users": ["ana", "bia"]})
    assert users["users"] == users["data"]["users"] == users["data"]["lista"] == ["ana", "bia"]
    channels = answer("wide", "channels", {"channels": ["geral"], "users": ["geral"]})
    assert channels["channels"] == channels["users"] == channels["data"]["lista"] == ["geral"]
    assert answer("wide", "publish", {"status": "erro", "message": "não"})["message"] == "não"
    servers = answer("wide", "list", {"list": [{"name": "s1"}]})
    assert servers["data"]["lista"] == [{"name": "s1"}]
    assert "list" not in servers


@given(st.binary(max_size=60))
def test_arbitrary_bytes_are_translated_without_an_error(raw):
    every = dialect(*dialect_names())
    for translated in (every.read_request(raw), every.write_reply(raw)):
        assert isinstance(translated, bytes)


# Files.


def test_every_dialect_is_described_in_both_languages():
    assert all(about(dialect(name), language) for name in dialect_names() for language in ("en", "pt"))


def test_custom_dialect_file_inherits_missing_fields_from_the_next_listed_dialect(tmp_path):
    file = tmp_path / "ours.toml"
    file.write_text('[publications]\nkeys = { user = "autor" }\n[requests]\nkeys = { quem = "user" }\n', "utf-8")
    made = join_dialects([str(file), "p2p"], "msgpack")
    assert made is not None
    assert (
        msgpack.unpackb(write_in(made.publications, CHANNEL, UTC)[1]).items()
        >= {"autor": "ana", "content": "oi"}.items()
    )
    read = msgpack.unpackb(made.read_request(msgpack.packb({"service": "login", "data": {"quem": "ana"}})))
    assert read["data"]["user"] == "ana"


def test_no_dialect_is_created_if_all_formats_are_the_default():
    assert join_dialects([], None) is None
    assert join_dialects([], "msgpack") is None
    assert join_dialects([], "text") == Dialect(publications=Publications("text"))


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[publications]\nformat = 'xml'\n", "xml"),
        ("[antworten]\n", "antworten"),
        ("replies = 3\n", "replies"),
        ("replies = [\n", "1: replies: the bracket is not closed"),
        ("[replies]\n\nsucess = 'ok'\n", "3: replies.sucess: there is no such key: did you mean success"),
        ("[requests.keys]\nnome = 5\n", "2: requests.keys.nome: write text in quotes here, not 5"),
        ("[requests]\nkeys = { user = 'apelido' }\n", 'swapped: write apelido = "user"'),
        ("[replies]\nstatus = { ok = 'OK' }\n", 'swapped: write OK = "ok"'),
        ("[publications]\nkeys = { mesage = 'texto' }\n", "2: .*not use 'mesage' here"),
        (None, "histories"),
    ],
)
def test_error_for_an_invalid_dialect_gives_the_file_and_the_reason(tmp_path, text, problem):
    file = tmp_path / "wrong.toml"
    if text is not None:
        file.write_text(text, "utf-8")
    with pytest.raises(DialectError, match=problem) as caught:
        find_dialect(str(file))
    assert "wrong.toml" in str(caught.value)


def test_dialect_with_a_value_of_the_wrong_type_is_refused():
    with pytest.raises(DialectError, match="replies"):
        read_dialect([{"replies": 7}])


def test_request_that_cannot_be_encoded_again_is_left_as_it_is():
    raw = msgpack.packb({"service": "users", "data": {"timestamp": msgpack.Timestamp(1)}})
    assert [name for name in dialect_names() if dialect(name).read_request(raw) != raw] == []
