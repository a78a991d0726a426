"""`Client` with a real cluster."""

import pytest

from coreto.client import Client, RefusedError
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@pytest.fixture
def ana(person, unique_name):
    name = unique_name("ana")
    person.login(name)
    return name


@pytest.fixture
def square(person, unique_name):
    name = unique_name("square")
    person.create_channel(name)
    return name


def texts(publications):
    return [(item.seq, item.message) for item in publications]


def test_user_can_log_in_twice_and_is_listed_once(person, unique_name):
    name = unique_name("ana")
    assert person.login(name)["status"] == person.login(name)["status"] == "sucesso"
    assert person.users().count(name) == 1
    assert person.users() == sorted(person.users())


def test_creating_an_existing_channel_is_refused(person, square):
    assert square in person.channels()
    with pytest.raises(RefusedError, match=square) as caught:
        person.create_channel(square)
    assert (caught.value.rule, caught.value.code, caught.value.status) == ("channel_exists", "refused", 1)


def test_messages_are_numbered_and_found_in_history(person, ana, square):
    answers = [person.publish(ana, square, f"text {n}") for n in range(1, 6)]
    assert [answer["seq"] for answer in answers] == [1, 2, 3, 4, 5]
    found = person.history(channel=square)
    assert texts(found) == [(n, f"text {n}") for n in range(1, 6)]
    assert [item.id for item in found] == [answer["id"] for answer in answers]
    assert {item.user for item in found} == {ana}
    assert not any(item.direct for item in found)


def test_history_is_read_page_by_page(person, ana, square):
    for n in range(1, 8):
        person.publish(ana, square, str(n))
    assert texts(person.history(channel=square, after=2, limit=2)) == [(3, "3"), (4, "4")]
    assert texts(person.history(channel=square, before=6, limit=2)) == [(4, "4"), (5, "5")]
    assert texts(person.history(channel=square, limit=1)) == [(7, "7")]
    assert person.history(channel=square, after=7) == []


def test_direct_messages_can_be_filtered_by_receiver_or_by_conversation(person, ana, unique_name):
    bia = unique_name("bia")
    person.login(bia)
    person.message(ana, bia, "one")
    person.message(bia, ana, "two")
    person.message(ana, bia, "three")
    inbox = person.history(user=bia)
    assert texts(inbox) == [(1, "one"), (2, "three")]
    assert all(item.direct and item.topic == bia for item in inbox)
    assert [item.message for item in person.history(user=ana, peer=bia)] == ["one", "two", "three"]


@pytest.mark.parametrize("text", ["", "x" * 4097, "bell \a"], ids=["empty", "long", "control"])
def test_text_that_breaks_a_rule_is_refused_with_an_explanation(person, ana, square, text):
    with pytest.raises(RefusedError, match=r"\.$") as caught:
        person.publish(ana, square, text)
    assert caught.value.code == "bad_request"
    assert person.history(channel=square) == []


def test_an_unknown_sender_or_channel_is_refused(person, ana, square, unique_name):
    for arguments in ((unique_name("nobody"), square), (ana, unique_name("nowhere"))):
        with pytest.raises(RefusedError):
            person.publish(*arguments, "oi")


def test_a_request_repeated_with_its_id_takes_effect_once(person, ana, square, unique_name):
    wanted = {"user": ana, "channel": square, "message": "once", "id": unique_name("id")}
    first, second = person.ask("publish", **wanted), person.ask("publish", **wanted)
    assert (first["seq"], first["index"], first["id"]) == (second["seq"], second["index"], second["id"])
    assert texts(person.history(channel=square)) == [(1, "once")]


def test_same_id_with_a_different_text_is_a_new_request(person, ana, square, unique_name):
    wanted = {"user": ana, "channel": square, "id": unique_name("id")}
    person.ask("publish", **wanted, message="one")
    person.ask("publish", **wanted, message="other")
    assert texts(person.history(channel=square)) == [(1, "one"), (2, "other")]


def test_election_request_returns_the_coordinator(person):
    assert person.election()["coordinator"] in ("s1", "s2", "s3")
    assert person.status()["server"] in ("s1", "s2", "s3")


def test_two_clients_read_the_same_messages(house, person, ana, square):
    with Client(house.broker, context=house.context) as other:
        person.publish(ana, square, "oi")
        other.publish(ana, square, "olá")
        assert texts(other.history(channel=square)) == [(1, "oi"), (2, "olá")]
        # The second client has not seen the write, so it may read from a server that lags a little.
        wait_until(lambda: texts(person.history(channel=square)) == [(1, "oi"), (2, "olá")], "both see both")


@pytest.mark.parametrize("house", ["both"], indirect=True)
def test_client_creates_its_own_context_if_none_is_given(house, unique_name):
    name = unique_name("guest")
    with Client(house.info()["broker"]) as guest:
        guest.login(name)
        assert name in guest.users()


def test_message_marked_as_read_in_one_client_is_marked_as_read_in_the_others(house, person, ana, square, unique_name):
    bia = unique_name("bia")
    person.login(bia)
    person.mark_place(ana, square, joined=True)
    for text in ("oi", f"{ana}?"):
        last = person.publish(bia, square, text)["index"]
    with Client(house.broker, context=house.context) as other:
        (place,) = other.places(ana).places
        assert (place.place, place.joined, place.seq, place.unread, place.mentions) == (square, True, 2, 2, 1)
        other.mark_place(ana, square, read=last)
        (place,) = person.places(ana).places
        assert (place.read, place.unread, place.mentions) == (last, 0, 0)
        assert bia in [active.user for active in other.places(ana).active]


def test_request_for_the_conversations_of_an_unknown_user_is_refused(person, unique_name):
    with pytest.raises(RefusedError) as caught:
        person.places(unique_name("nobody"))
    assert caught.value.rule == "user_unknown"
