"""The creator of a channel changes its topic and its name, and removes it."""

import msgspec
import pytest

from coreto.client.paging import TOPICS_LIMIT
from coreto.core.chat import reads
from coreto.wire.limits import FRAME_BYTES_PEER, TEXT_BYTES
from coreto.wire.log import ChannelCommand
from tests.core.chat.applying import Log, told
from tests.core.server.chatting import Town
from tests.support.machines import request


@pytest.fixture
def town():
    """Ana has created the channel estudo and written there; bia is here too."""
    made = Town()
    made.tell("login", user="bia")
    made.tell("channel", channel="estudo", user="ana")
    made.tell("publish", user="ana", channel="estudo", message="first")
    return made


def texts(town, channel):
    return [row["message"] for row in town.tell("history", channel=channel)["messages"]]


def as_student(town, **data):
    return town.ask(request("change_channel", **data), source="192.168.0.23")


def joined(town, user):
    return {row["place"]: row["unread"] for row in town.tell("places", user=user)["places"] if row["joined"]}


def test_topics_are_listed_together_with_the_channels(town):
    assert "topics" not in town.tell("channels")
    town.tell("change_channel", user="ana", channel="estudo", topic="prova na sexta")
    assert town.tell("channels")["topics"] == {"estudo": "prova na sexta"}
    town.tell("change_channel", user="ana", channel="estudo", topic="")
    assert "topics" not in town.tell("channels")


def test_page_of_channels_has_the_topics_of_these_channels(town):
    for name in "abcd":
        town.tell("channel", channel=name, user="ana")
        town.tell("change_channel", user="ana", channel=name, topic=f"about {name}")
    answer = town.tell("channels", after="a", limit=2)
    assert (answer["channels"], answer["topics"]) == (["b", "c"], {"b": "about b", "c": "about c"})
    assert answer["more"] is True
    assert "more" not in town.tell("channels", after="c")


def test_list_of_channels_with_long_topics_fits_into_a_frame(town):
    """Otherwise one user could prevent everybody from listing the channels."""
    names = [f"c{number}" for number in range(FRAME_BYTES_PEER // TEXT_BYTES + 10)]
    for name in names:
        town.tell("channel", channel=name, user="ana")
        town.tell("change_channel", user="ana", channel=name, topic="x" * TEXT_BYTES)
    answer = town.tell("channels")
    assert set(names) < set(answer["channels"])
    assert len(msgspec.msgpack.encode(answer)) < FRAME_BYTES_PEER / 2
    page = town.tell("channels", after="c1", limit=TOPICS_LIMIT)
    assert len(page["channels"]) == len(page["topics"]) == TOPICS_LIMIT


def test_long_list_of_names_is_cut_to_fit_into_a_frame(town, monkeypatch):
    monkeypatch.setattr(reads, "LIST_BYTES_MAX", 8)
    town.tell("login", user="caio")
    first = town.tell("users")
    assert (first["users"], first["more"]) == (["ana", "bia"], True)
    assert town.tell("users", after="bia")["users"] == ["caio"]


@pytest.mark.parametrize("change", [{"topic": "x"}, {"rename": "y"}, {"remove": True}])
def test_only_the_creator_of_a_channel_can_change_it(town, change):
    answer = as_student(town, user="bia", channel="estudo", **change)
    assert (answer["status"], answer["rule"]) == ("erro", "not_creator")
    assert as_student(town, user="ana", channel="estudo", **change)["status"] == "sucesso"


@pytest.mark.parametrize("channel", ["estudo", "geral"])
@pytest.mark.parametrize("change", [{"topic": "x"}, {"rename": "y"}, {"remove": True}])
def test_teacher_can_change_every_channel(town, channel, change):
    assert town.tell("change_channel", user="bia", channel=channel, **change)["status"] == "sucesso"


def test_channel_that_the_teacher_renames_keeps_its_creator(town):
    town.tell("change_channel", user="bia", channel="estudo", rename="prova")
    assert as_student(town, user="bia", channel="prova", topic="x")["rule"] == "not_creator"
    assert as_student(town, user="ana", channel="prova", topic="x")["status"] == "sucesso"


def test_anyone_can_change_a_channel_without_a_creator(town):
    town.tell("channel", channel="praça")
    for user in ("bia", "ana"):
        assert as_student(town, user=user, channel="praça", topic=user)["status"] == "sucesso"
        for change in ({"rename": "y"}, {"remove": True}):
            answer = as_student(town, user=user, channel="praça", **change)
            assert answer["rule"] == "channel_of_all"


def test_renamed_channel_keeps_its_messages_and_continues_their_numbering(town):
    town.tell("change_channel", user="ana", channel="estudo", rename="prova")
    assert town.tell("publish", user="bia", channel="prova", message="second")["seq"] == 2
    assert texts(town, "prova") == ["first", "second"]
    assert town.tell("publish", user="bia", channel="estudo", message="lost")["rule"] == "channel_unknown"
    assert town.tell("channels")["renamed"] == {"estudo": "prova"}


@pytest.mark.parametrize("change", [{"rename": "prova"}, {"remove": True}])
def test_channel_with_a_reused_name_starts_without_messages(town, change):
    town.tell("change_channel", user="ana", channel="estudo", **change)
    town.tell("channel", channel="estudo", user="bia")
    assert texts(town, "estudo") == []
    town.tell("publish", user="bia", channel="estudo", message="new")
    assert texts(town, "estudo") == ["new"]


def test_client_that_follows_a_channel_gets_all_messages_after_it_was_created_again(town):
    """Simple clients only remember the number of the last message that they have shown."""
    town.tell("publish", user="ana", channel="estudo", message="second")
    first = town.tell("history", channel="estudo")
    assert town.tell("history", channel="estudo", after=3, level="local")["messages"] == [], "others may have a third"
    assert town.tell("history", channel="estudo", after=2)["messages"] == []
    town.tell("change_channel", user="ana", channel="estudo", remove=True)
    town.tell("channel", channel="estudo", user="bia")
    town.tell("publish", user="bia", channel="estudo", message="new")
    again = town.tell("history", channel="estudo", after=2)
    assert [row["message"] for row in again["messages"]] == ["new"]
    assert again["created"] > first["created"]


def test_channel_cannot_be_renamed_to_a_name_in_use(town):
    town.tell("channel", channel="prova")
    assert town.tell("change_channel", user="ana", channel="estudo", rename="prova")["rule"] == "channel_exists"
    assert town.tell("change_channel", user="ana", channel="estudo", rename="bia")["rule"] == "name_is_user"


@pytest.mark.parametrize(("change", "after"), [({"rename": "prova"}, {"prova": 1}), ({"remove": True}, {})])
def test_members_do_not_carry_over_to_a_new_channel_with_the_same_name(town, change, after):
    town.tell("place", user="bia", place="estudo", joined=True)
    town.tell("change_channel", user="ana", channel="estudo", **change)
    town.tell("channel", channel="estudo", user="ana")
    assert joined(town, "bia") == after
    town.tell("place", user="bia", place="estudo", joined=True)
    assert joined(town, "bia") == {"estudo": 0, **after}


def test_member_who_reads_a_renamed_channel_stays_a_member(town):
    town.tell("place", user="bia", place="estudo", joined=True)
    index = town.tell("change_channel", user="ana", channel="estudo", rename="prova")["index"]
    town.tell("place", user="bia", place="prova", read=index)
    assert joined(town, "bia") == {"prova": 0}


def test_history_finds_a_renamed_channel_by_id(town):
    asked = {"channel": "estudo", "after": 0, "created": town.tell("history", channel="estudo")["created"]}
    town.tell("change_channel", user="ana", channel="estudo", rename="prova")
    town.tell("change_channel", user="ana", channel="prova", topic="sexta")
    town.tell("channel", channel="estudo", user="bia")
    answer = town.tell("history", **asked)
    assert (answer["renamed"], answer["topic"], answer["messages"][0]["message"]) == ("prova", "sexta", "first")
    town.tell("change_channel", user="ana", channel="prova", remove=True)
    assert town.tell("history", **asked)["removed"] is True


def log_with_a_channel():
    log = Log()
    log.login("ana")
    log.login("bia")
    log.channel("geral")
    return log


def change(log, user, kind, text="", **fields):
    return told(log.apply(ChannelCommand("channel", log.key(), "", user, "geral", text, change=kind, **fields)))[1]


def test_unknown_user_cannot_change_a_channel():
    assert change(log_with_a_channel(), "nobody", "topic", "oi", keeps_creator=True) == "sender_unknown"


def test_change_in_an_older_log_makes_its_author_the_creator():
    log = log_with_a_channel()
    assert [change(log, user, "topic", "oi") for user in ("ana", "bia")] == ["", "not_creator"]


def test_login_in_an_older_log_does_not_take_the_name_of_a_removed_channel():
    log = log_with_a_channel()
    assert change(log, "ana", "remove") == ""
    assert told(log.login("geral"))[1] == "name_is_channel"
