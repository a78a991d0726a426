"""What a user joined and read is stored by the servers, for every client of that user."""

import pytest

from coreto.wire.limits import UNREAD_MAX
from tests.core.server.chatting import Town


@pytest.fixture
def town():
    """Ana is in geral and has read everything there."""
    made = Town()
    made.tell("place", user="ana", place="geral", joined=True, read=made.publish("first")["index"])
    return made


def says(town, text, channel="geral", user="bia"):
    """Publish a text as another user than ana; return its log index."""
    return town.tell("publish", user=user, channel=channel, message=text)["index"]


def counts(town, **data):
    """Return place → unread messages, and how many of them are for ana."""
    rows = town.tell("places", user="ana", **data)["places"]
    return {row["place"]: (row["unread"], row["mentions"]) for row in rows}


def test_unread_messages_and_mentions_are_counted(town):
    for text in ("oi", "ana?", "banana", "@Ana!"):
        says(town, text)
    town.publish("my own")
    town.message("bia", "ana", "psst")
    assert counts(town) == {"geral": (4, 2), "@bia": (1, 1)}


def test_read_position_never_decreases(town):
    late = says(town, "one")
    town.tell("place", user="ana", place="geral", read=late)
    town.tell("place", user="ana", place="geral", read=late - 1)
    assert counts(town) == {"geral": (0, 0)}


def test_messages_that_do_not_exist_yet_cannot_be_marked_as_read(town):
    town.tell("place", user="ana", place="geral", read=2**50)
    says(town, "one")
    assert counts(town) == {"geral": (1, 0)}


def test_direct_messages_are_counted_for_each_sender(town):
    town.tell("login", user="caio")
    seen = town.message("bia", "ana", "one")["index"]
    town.message("caio", "ana", "two")
    town.message("bia", "ana", "three")
    town.tell("place", user="ana", place="@bia", read=seen)
    assert counts(town) == {"geral": (0, 0), "@bia": (1, 1), "@caio": (1, 1)}


def test_one_request_can_mark_all_conversations_as_read(town):
    says(town, "one")
    town.message("bia", "ana", "two")
    town.tell("place", user="ana", read=town.node.chat.applied)
    assert counts(town) == {"geral": (0, 0)}
    assert town.tell("places", user="ana")["read"] > 0


def test_most_recently_joined_conversation_is_listed_first(town):
    town.tell("channel", channel="lab")
    town.tell("place", user="ana", place="lab", joined=True)
    rows = town.tell("places", user="ana")["places"]
    assert [(row["place"], row["joined"]) for row in rows] == [("lab", True), ("geral", True)]


def test_conversation_that_was_left_has_no_unread_messages(town):
    town.tell("channel", channel="lab")
    town.tell("place", user="ana", place="lab", joined=True)
    town.tell("place", user="ana", place="lab", joined=False)
    says(town, "one", "lab")
    rows = town.tell("places", user="ana")["places"]
    assert [(row["place"], row["joined"], row["unread"]) for row in rows] == [("geral", True, 0), ("lab", False, 0)]


def test_removed_channel_is_not_among_the_conversations_of_a_user(town):
    town.tell("channel", user="bia", channel="lab")
    town.tell("place", user="ana", place="lab", joined=True)
    says(town, "oi", "lab")
    town.tell("change_channel", user="bia", channel="lab", remove=True)
    assert counts(town) == {"geral": (0, 0)}


def test_renamed_channel_is_listed_under_its_new_name(town):
    town.tell("channel", user="bia", channel="lab")
    town.tell("place", user="ana", place="lab", joined=True)
    says(town, "oi", "lab")
    for old, new in (("lab", "sala"), ("sala", "aula")):
        town.tell("change_channel", user="bia", channel=old, rename=new)
    assert counts(town) == {"aula": (1, 0), "geral": (0, 0)}


def test_conversation_is_returned_only_if_it_was_read_after_the_given_index(town):
    town.message("bia", "ana", "psst")
    before = town.tell("places", user="ana")["index"]
    late = says(town, "one")
    assert counts(town, after=before) == {}
    town.tell("place", user="ana", place="geral", read=late)
    assert counts(town, after=before) == {"geral": (0, 0)}


def test_messages_from_ignored_users_are_not_counted(town):
    says(town, "ana!")
    town.message("bia", "ana", "psst")
    assert counts(town, ignored=["bia"]) == {"geral": (0, 0)}


def test_ignored_users_flood_does_not_hide_unread_messages_within_the_scan_limit(town, monkeypatch):
    town.tell("login", user="caio")
    says(town, "ana?", user="caio")
    for number in range(UNREAD_MAX + 5):
        says(town, str(number))
    assert counts(town, ignored=["bia"]) == {"geral": (1, 1)}
    assert "partial" not in town.tell("places", user="ana", ignored=["bia"])
    monkeypatch.setattr("coreto.core.chat.conversations.SKIPPED_MAX", 2)
    assert town.tell("places", user="ana", ignored=["bia"])["partial"] is True


def test_count_of_unread_messages_stops_at_the_limit(town):
    for number in range(UNREAD_MAX + 5):
        says(town, str(number))
    assert counts(town) == {"geral": (UNREAD_MAX, 0)}


def test_list_of_conversations_gives_the_number_of_the_next_message_in_each(town):
    says(town, "one")
    (row,) = town.tell("places", user="ana")["places"]
    assert row["seq"] == 2


def test_users_with_recent_commands_are_listed_as_active(town):
    town.tell("login", user="caio")
    says(town, "oi")
    town.tell("publish", user="nobody", channel="geral", message="refused")
    active = town.tell("places", user="ana")["active"]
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
def test_refusal_of_an_invalid_read_position_names_the_broken_rule(town, data, rule):
    answer = town.tell("place", **data)
    assert (answer["status"], answer["rule"]) == ("erro", rule)
    assert "@" not in answer["description"]


def test_request_for_the_conversations_of_an_unknown_user_is_an_error(town):
    assert town.tell("places", user="nobody")["rule"] == "user_unknown"


def test_joined_conversations_and_read_positions_survive_a_restart(town):
    says(town, "ana?")
    town.start()
    town.turn()
    town.turn()
    assert counts(town) == {"geral": (1, 1)}
