"""What a user joined and read is stored by the servers, for every client of that user."""

import pytest

from coreto.wire.limits import UNREAD_MAX
from tests.core.server.chat_server import ChatServer


@pytest.fixture
def chat_server():
    """Ana is in geral and has read everything there."""
    made = ChatServer()
    made.send("place", user="ana", place="geral", joined=True, read=made.publish("first")["index"])
    return made


def publish_as(chat_server, text, channel="geral", user="bia"):
    """Publish a text as another user than ana; return its log index."""
    return chat_server.send("publish", user=user, channel=channel, message=text)["index"]


def counts(chat_server, **data):
    """Return place → unread messages, and how many of them are for ana."""
    rows = chat_server.send("places", user="ana", **data)["places"]
    return {row["place"]: (row["unread"], row["mentions"]) for row in rows}


def test_unread_messages_and_mentions_are_counted(chat_server):
    for text in ("oi", "ana?", "banana", "@Ana!"):
        publish_as(chat_server, text)
    chat_server.publish("my own")
    chat_server.message("bia", "ana", "psst")
    assert counts(chat_server) == {"geral": (4, 2), "@bia": (1, 1)}


def test_read_position_never_decreases(chat_server):
    late = publish_as(chat_server, "one")
    chat_server.send("place", user="ana", place="geral", read=late)
    chat_server.send("place", user="ana", place="geral", read=late - 1)
    assert counts(chat_server) == {"geral": (0, 0)}


def test_messages_that_do_not_exist_yet_cannot_be_marked_as_read(chat_server):
    chat_server.send("place", user="ana", place="geral", read=2**50)
    publish_as(chat_server, "one")
    assert counts(chat_server) == {"geral": (1, 0)}


def test_direct_messages_are_counted_for_each_sender(chat_server):
    chat_server.send("login", user="caio")
    seen = chat_server.message("bia", "ana", "one")["index"]
    chat_server.message("caio", "ana", "two")
    chat_server.message("bia", "ana", "three")
    chat_server.send("place", user="ana", place="@bia", read=seen)
    assert counts(chat_server) == {"geral": (0, 0), "@bia": (1, 1), "@caio": (1, 1)}


def test_one_request_can_mark_all_conversations_as_read(chat_server):
    publish_as(chat_server, "one")
    chat_server.message("bia", "ana", "two")
    chat_server.send("place", user="ana", read=chat_server.node.chat.applied)
    assert counts(chat_server) == {"geral": (0, 0)}
    assert chat_server.send("places", user="ana")["read"] > 0


def test_most_recently_joined_conversation_is_listed_first(chat_server):
    chat_server.send("channel", channel="lab")
    chat_server.send("place", user="ana", place="lab", joined=True)
    rows = chat_server.send("places", user="ana")["places"]
    assert [(row["place"], row["joined"]) for row in rows] == [("lab", True), ("geral", True)]


def test_conversation_that_was_left_has_no_unread_messages(chat_server):
    chat_server.send("channel", channel="lab")
    chat_server.send("place", user="ana", place="lab", joined=True)
    chat_server.send("place", user="ana", place="lab", joined=False)
    publish_as(chat_server, "one", "lab")
    rows = chat_server.send("places", user="ana")["places"]
    assert [(row["place"], row["joined"], row["unread"]) for row in rows] == [("geral", True, 0), ("lab", False, 0)]


def test_removed_channel_is_not_among_the_conversations_of_a_user(chat_server):
    chat_server.send("channel", user="bia", channel="lab")
    chat_server.send("place", user="ana", place="lab", joined=True)
    publish_as(chat_server, "oi", "lab")
    chat_server.send("change_channel", user="bia", channel="lab", remove=True)
    assert counts(chat_server) == {"geral": (0, 0)}


def test_renamed_channel_is_listed_under_its_new_name(chat_server):
    chat_server.send("channel", user="bia", channel="lab")
    chat_server.send("place", user="ana", place="lab", joined=True)
    publish_as(chat_server, "oi", "lab")
    for old, new in (("lab", "sala"), ("sala", "aula")):
        chat_server.send("change_channel", user="bia", channel=old, rename=new)
    assert counts(chat_server) == {"aula": (1, 0), "geral": (0, 0)}


def test_incremental_conversation_list_has_only_those_read_since_the_given_index(chat_server):
    chat_server.message("bia", "ana", "psst")
    before = chat_server.send("places", user="ana")["index"]
    late = publish_as(chat_server, "one")
    assert counts(chat_server, after=before) == {}
    chat_server.send("place", user="ana", place="geral", read=late)
    assert counts(chat_server, after=before) == {"geral": (0, 0)}


def test_messages_from_ignored_users_are_not_counted(chat_server):
    publish_as(chat_server, "ana!")
    chat_server.message("bia", "ana", "psst")
    assert counts(chat_server, ignored=["bia"]) == {"geral": (0, 0)}


def test_unread_count_stays_correct_after_a_flood_from_an_ignored_user(chat_server, monkeypatch):
    chat_server.send("login", user="caio")
    publish_as(chat_server, "ana?", user="caio")
    for number in range(UNREAD_MAX + 5):
        publish_as(chat_server, str(number))
    assert counts(chat_server, ignored=["bia"]) == {"geral": (1, 1)}
    assert "partial" not in chat_server.send("places", user="ana", ignored=["bia"])
    monkeypatch.setattr("coreto.core.chat.conversations.SKIPPED_MAX", 2)
    assert chat_server.send("places", user="ana", ignored=["bia"])["partial"] is True


def test_count_of_unread_messages_stops_at_the_limit(chat_server):
    for number in range(UNREAD_MAX + 5):
        publish_as(chat_server, str(number))
    assert counts(chat_server) == {"geral": (UNREAD_MAX, 0)}


def test_list_of_conversations_gives_the_number_of_the_next_message_in_each(chat_server):
    publish_as(chat_server, "one")
    (row,) = chat_server.send("places", user="ana")["places"]
    assert row["seq"] == 2


def test_users_with_recent_commands_are_listed_as_active(chat_server):
    chat_server.send("login", user="caio")
    publish_as(chat_server, "oi")
    chat_server.send("publish", user="nobody", channel="geral", message="refused")
    active = chat_server.send("places", user="ana")["active"]
    assert [row["user"] for row in active] == ["bia", "caio"]


@pytest.mark.parametrize(
    ("data", "rule"),
    [
        ({"user": "nobody", "place": "geral"}, "sender_unknown"),
        ({"user": "ana", "place": "nowhere"}, "channel_unknown"),
        ({"user": "ana", "place": "@nobody"}, "user_unknown"),
        ({"user": "ana", "place": "a b"}, "name_space"),
        ({"place": "geral"}, "name_missing"),
        ({"user": "ana", "place": "geral", "read": -1}, "bad_number"),
    ],
)
def test_refusal_of_an_invalid_read_position_names_the_broken_rule(chat_server, data, rule):
    answer = chat_server.send("place", **data)
    assert (answer["status"], answer["rule"]) == ("erro", rule)
    assert "@" not in answer["description"]


def test_request_for_the_conversations_of_an_unknown_user_is_an_error(chat_server):
    assert chat_server.send("places", user="nobody")["rule"] == "user_unknown"


def test_joined_conversations_and_read_positions_survive_a_restart(chat_server):
    publish_as(chat_server, "ana?")
    chat_server.start()
    chat_server.turn()
    chat_server.turn()
    assert counts(chat_server) == {"geral": (1, 1)}
