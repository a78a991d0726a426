"""The creator of a channel changes its topic and its name, and removes it."""

import msgspec
import pytest

from coreto.client.paging import TOPICS_LIMIT
from coreto.core.chat import reads
from coreto.wire.limits import FRAME_BYTES_PEER, TEXT_BYTES
from coreto.wire.log import ChannelCommand
from tests.core.chat.applying import Log, outcome_summary
from tests.core.server.chat_server import ChatServer
from tests.support.machines import request


@pytest.fixture
def chat_server():
    """Ana has created the channel estudo and written there; bia is here too."""
    made = ChatServer()
    made.send("login", user="bia")
    made.send("channel", channel="estudo", user="ana")
    made.send("publish", user="ana", channel="estudo", message="first")
    return made


def texts(chat_server, channel):
    return [row["message"] for row in chat_server.send("history", channel=channel)["messages"]]


def as_student(chat_server, **data):
    return chat_server.ask(request("change_channel", **data), source="192.168.0.23")


def joined(chat_server, user):
    return {row["place"]: row["unread"] for row in chat_server.send("places", user=user)["places"] if row["joined"]}


def test_topics_are_listed_together_with_the_channels(chat_server):
    assert "topics" not in chat_server.send("channels")
    chat_server.send("change_channel", user="ana", channel="estudo", topic="prova na sexta")
    assert chat_server.send("channels")["topics"] == {"estudo": "prova na sexta"}
    chat_server.send("change_channel", user="ana", channel="estudo", topic="")
    assert "topics" not in chat_server.send("channels")


def test_paginated_channel_list_includes_only_the_topics_of_that_page(chat_server):
    for name in "abcd":
        chat_server.send("channel", channel=name, user="ana")
        chat_server.send("change_channel", user="ana", channel=name, topic=f"about {name}")
    answer = chat_server.send("channels", after="a", limit=2)
    assert (answer["channels"], answer["topics"]) == (["b", "c"], {"b": "about b", "c": "about c"})
    assert answer["more"] is True
    assert "more" not in chat_server.send("channels", after="c")


def test_list_of_channels_with_long_topics_fits_into_a_frame(chat_server):
    """Otherwise one user could prevent everybody from listing the channels."""
    names = [f"c{number}" for number in range(FRAME_BYTES_PEER // TEXT_BYTES + 10)]
    for name in names:
        chat_server.send("channel", channel=name, user="ana")
        chat_server.send("change_channel", user="ana", channel=name, topic="x" * TEXT_BYTES)
    answer = chat_server.send("channels")
    assert set(names) < set(answer["channels"])
    assert len(msgspec.msgpack.encode(answer)) < FRAME_BYTES_PEER / 2
    page = chat_server.send("channels", after="c1", limit=TOPICS_LIMIT)
    assert len(page["channels"]) == len(page["topics"]) == TOPICS_LIMIT


def test_long_list_of_names_is_cut_to_fit_into_a_frame(chat_server, monkeypatch):
    monkeypatch.setattr(reads, "LIST_BYTES_MAX", 8)
    chat_server.send("login", user="caio")
    first = chat_server.send("users")
    assert (first["users"], first["more"]) == (["ana", "bia"], True)
    assert chat_server.send("users", after="bia")["users"] == ["caio"]


@pytest.mark.parametrize("change", [{"topic": "x"}, {"rename": "y"}, {"remove": True}])
def test_only_the_creator_of_a_channel_can_change_it(chat_server, change):
    answer = as_student(chat_server, user="bia", channel="estudo", **change)
    assert (answer["status"], answer["rule"]) == ("erro", "not_creator")
    assert as_student(chat_server, user="ana", channel="estudo", **change)["status"] == "sucesso"


@pytest.mark.parametrize("channel", ["estudo", "geral"])
@pytest.mark.parametrize("change", [{"topic": "x"}, {"rename": "y"}, {"remove": True}])
def test_teacher_can_change_every_channel(chat_server, channel, change):
    assert chat_server.send("change_channel", user="bia", channel=channel, **change)["status"] == "sucesso"


def test_channel_that_the_teacher_renames_keeps_its_creator(chat_server):
    chat_server.send("change_channel", user="bia", channel="estudo", rename="prova")
    assert as_student(chat_server, user="bia", channel="prova", topic="x")["rule"] == "not_creator"
    assert as_student(chat_server, user="ana", channel="prova", topic="x")["status"] == "sucesso"


def test_anyone_can_change_a_channel_without_a_creator(chat_server):
    chat_server.send("channel", channel="praça")
    for user in ("bia", "ana"):
        assert as_student(chat_server, user=user, channel="praça", topic=user)["status"] == "sucesso"
        for change in ({"rename": "y"}, {"remove": True}):
            answer = as_student(chat_server, user=user, channel="praça", **change)
            assert answer["rule"] == "channel_of_all"


def test_renamed_channel_keeps_its_messages_and_continues_their_numbering(chat_server):
    chat_server.send("change_channel", user="ana", channel="estudo", rename="prova")
    assert chat_server.send("publish", user="bia", channel="prova", message="second")["seq"] == 2
    assert texts(chat_server, "prova") == ["first", "second"]
    assert chat_server.send("publish", user="bia", channel="estudo", message="lost")["rule"] == "channel_unknown"
    assert chat_server.send("channels")["renamed"] == {"estudo": "prova"}


@pytest.mark.parametrize("change", [{"rename": "prova"}, {"remove": True}])
def test_channel_with_a_reused_name_starts_without_messages(chat_server, change):
    chat_server.send("change_channel", user="ana", channel="estudo", **change)
    chat_server.send("channel", channel="estudo", user="bia")
    assert texts(chat_server, "estudo") == []
    chat_server.send("publish", user="bia", channel="estudo", message="new")
    assert texts(chat_server, "estudo") == ["new"]


def test_history_with_a_stale_cursor_returns_the_messages_of_a_recreated_channel(chat_server):
    """Simple clients only remember the number of the last message that they have shown."""
    chat_server.send("publish", user="ana", channel="estudo", message="second")
    first = chat_server.send("history", channel="estudo")
    assert chat_server.send("history", channel="estudo", after=3, level="local")["messages"] == [], (
        "others may have a third"
    )
    assert chat_server.send("history", channel="estudo", after=2)["messages"] == []
    chat_server.send("change_channel", user="ana", channel="estudo", remove=True)
    chat_server.send("channel", channel="estudo", user="bia")
    chat_server.send("publish", user="bia", channel="estudo", message="new")
    again = chat_server.send("history", channel="estudo", after=2)
    assert [row["message"] for row in again["messages"]] == ["new"]
    assert again["created"] > first["created"]


def test_channel_cannot_be_renamed_to_a_name_in_use(chat_server):
    chat_server.send("channel", channel="prova")
    assert chat_server.send("change_channel", user="ana", channel="estudo", rename="prova")["rule"] == "channel_exists"
    assert chat_server.send("change_channel", user="ana", channel="estudo", rename="bia")["rule"] == "name_is_user"


@pytest.mark.parametrize(("change", "after"), [({"rename": "prova"}, {"prova": 1}), ({"remove": True}, {})])
def test_members_do_not_carry_over_to_a_new_channel_with_the_same_name(chat_server, change, after):
    chat_server.send("place", user="bia", place="estudo", joined=True)
    chat_server.send("change_channel", user="ana", channel="estudo", **change)
    chat_server.send("channel", channel="estudo", user="ana")
    assert joined(chat_server, "bia") == after
    chat_server.send("place", user="bia", place="estudo", joined=True)
    assert joined(chat_server, "bia") == {"estudo": 0, **after}


def test_member_who_reads_a_renamed_channel_stays_a_member(chat_server):
    chat_server.send("place", user="bia", place="estudo", joined=True)
    index = chat_server.send("change_channel", user="ana", channel="estudo", rename="prova")["index"]
    chat_server.send("place", user="bia", place="prova", read=index)
    assert joined(chat_server, "bia") == {"prova": 0}


def test_history_finds_a_renamed_channel_by_id(chat_server):
    asked = {"channel": "estudo", "after": 0, "created": chat_server.send("history", channel="estudo")["created"]}
    chat_server.send("change_channel", user="ana", channel="estudo", rename="prova")
    chat_server.send("change_channel", user="ana", channel="prova", topic="sexta")
    chat_server.send("channel", channel="estudo", user="bia")
    answer = chat_server.send("history", **asked)
    assert (answer["renamed"], answer["topic"], answer["messages"][0]["message"]) == ("prova", "sexta", "first")
    chat_server.send("change_channel", user="ana", channel="prova", remove=True)
    assert chat_server.send("history", **asked)["removed"] is True


def log_with_a_channel():
    log = Log()
    log.login("ana")
    log.login("bia")
    log.channel("geral")
    return log


def change(log, user, kind, text="", **fields):
    return outcome_summary(
        log.apply(ChannelCommand("channel", log.key(), "", user, "geral", text, change=kind, **fields))
    )[1]


def test_unknown_user_cannot_change_a_channel():
    assert change(log_with_a_channel(), "nobody", "topic", "oi", keeps_creator=True) == "sender_unknown"


def test_first_user_to_change_a_channel_in_a_legacy_log_becomes_its_creator():
    log = log_with_a_channel()
    assert [change(log, user, "topic", "oi") for user in ("ana", "bia")] == ["", "not_creator"]


def test_legacy_log_refuses_a_login_with_the_name_of_a_removed_channel():
    log = log_with_a_channel()
    assert change(log, "ana", "remove") == ""
    assert outcome_summary(log.login("geral"))[1] == "name_is_channel"
