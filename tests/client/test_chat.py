"""`NetworkChat` and `Bot` with a real cluster."""

import threading

import pytest

from coreto.client.bot import CHANNELS, Bot
from coreto.client.chat import NetworkChat, ask_reference
from coreto.client.client import Client
from coreto.client.errors import RefusedError, UnreachableError
from coreto.client.inbox import ChannelChange, Received
from coreto.wire.name_codes import new_code
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SECONDS = 10.0
FAST = 1000.0


@pytest.fixture
def chat(house):
    made = NetworkChat(broker=house.broker, proxy=house.proxy, reference=house.reference, context=house.context)
    yield made
    made.close()


@pytest.fixture
def bot_client(house):
    with Client(house.broker, context=house.context) as made:
        yield made


def channel_of(chat, unique_name):
    name = unique_name("channel")
    chat.create_channel(name)
    return name


def test_servers_are_listed_with_their_ranks(chat):
    wait_until(lambda: any(row["coordinator"] for row in chat.servers()), "the reference knows the coordinator")
    assert [(row["name"], row["rank"]) for row in chat.servers()] == [("s1", 1), ("s2", 2), ("s3", 3)]


@pytest.mark.parametrize("listed_count", [0, 2])
def test_client_finds_servers_missing_from_the_reference_list(chat, monkeypatch, listed_count):
    wait_until(lambda: len(chat.members().listed) == 3, "all are listed")
    chat.directory.ask_servers(chat._context, [chat.address])
    rows = chat.servers()[:listed_count]
    monkeypatch.setattr("coreto.client.chat.ask_reference", lambda *_arguments: {"list": rows})
    wait_until(lambda: [row["name"] for row in chat.clocks()] == ["s1", "s2", "s3"], "every clock is read")
    assert chat.members().coordinator


def test_publications_are_received_in_order(chat, unique_name):
    user, channel = unique_name("ana"), channel_of(chat, unique_name)
    chat.login(user)
    chat.follow(channel, after=0)
    last = [chat.publish(user, channel, f"text {n}") for n in range(50)][-1]
    got: list[Received] = []

    def have_all():
        got.extend(chat.arrivals())
        return bool(got) and got[-1].seq == last["seq"]

    wait_until(have_all, "the last message")
    assert [message.message for message in got] == [f"text {n}" for n in range(50)]
    assert all(message.confirmed for message in got)


def test_subscriber_receives_every_channel_change_and_message(chat, unique_name):
    user, channel, name = unique_name("ana"), unique_name("channel"), unique_name("renamed")
    chat.login(user)
    chat.create_channel(channel, user)
    chat.follow(channel, after=0)

    def arrive(*wanted):
        got = []

        def have_all():
            got.extend((item.topic, item.message) if isinstance(item, Received) else item for item in chat.arrivals())
            return len(got) >= len(wanted)

        wait_until(have_all, "the changes")
        assert got == list(wanted)

    chat.publish(user, channel, "before")
    arrive((channel, "before"))
    chat.change_channel(user, channel, rename=name)
    chat.create_channel(channel)
    chat.publish(user, channel, "in another channel")
    chat.publish(user, name, "after")
    arrive(ChannelChange(channel, "rename", name, user), (name, "after"))
    assert [(found.topic, found.seq) for found in chat.search(user, "BEFORE", places=[name])] == [(name, 1)]
    chat.change_channel(user, name, topic="sexta")
    arrive(ChannelChange(name, "topic", "sexta", user))
    chat.change_channel(user, name, remove=True)
    arrive(ChannelChange(name, "remove", author=user))


def test_client_can_be_closed_twice(house):
    chat = NetworkChat(broker=house.broker, proxy=house.proxy, reference=house.reference, context=house.context)
    chat.users()
    chat.close()
    chat.close()


@pytest.mark.parametrize("house", ["both"], indirect=True)
def test_chat_client_creates_and_closes_its_own_context_if_none_is_given(house):
    info = house.info()
    guest = NetworkChat(broker=info["broker"], proxy=info["proxy"], reference=info["reference"])
    assert len(guest.servers()) == 3
    guest.close()
    assert not [thread for thread in threading.enumerate() if thread.name == "coreto-inbox"]


def test_missing_reference_is_reported_as_unreachable(monkeypatch, context):
    monkeypatch.setattr("coreto.client.chat.REFERENCE_MS", 100)
    with pytest.raises(UnreachableError, match="--reference"):
        ask_reference(context, "inproc://nobody", "list")


def test_bot_sends_the_requested_number_of_messages(bot_client, unique_name):
    bot = Bot(bot_client, unique_name("bot"), FAST, 12)
    bot.run()
    assert (bot.sent, bot.failed) == (12, 0)
    found = [item for channel in CHANNELS for item in bot_client.history(channel=channel, limit=500)]
    assert len([item for item in found if item.user == bot.name]) == 12


def test_bot_skips_a_channel_whose_name_is_taken_by_a_user(bot_client, unique_name):
    taken, free = unique_name("user"), unique_name("channel")
    bot_client.login(taken)
    bot = Bot(bot_client, unique_name("bot"), FAST, 3, channels=(taken, free))
    bot.run()
    assert [item.user for item in bot_client.history(channel=free)] == [bot.name] * 3
    with pytest.raises(RefusedError, match=taken):
        Bot(bot_client, unique_name("bot"), FAST, 3, channels=(taken,)).run()


def test_bot_stops_when_stop_is_called(bot_client, unique_name):
    bot = Bot(bot_client, unique_name("bot"), FAST, None)
    thread = threading.Thread(target=bot.run)
    thread.start()
    wait_until(lambda: bot.sent >= 3, "some messages are sent")
    bot.stop()
    thread.join(SECONDS)
    assert not thread.is_alive()


def test_stopped_bot_ends_without_waiting_for_its_next_message(bot_client, unique_name):
    bot = Bot(bot_client, unique_name("bot"), 0.01, None)
    thread = threading.Thread(target=bot.run)
    thread.start()
    wait_until(lambda: bot.sent == 1, "one message is sent")
    bot.stop()
    thread.join(SECONDS)
    assert (thread.is_alive(), bot.sent) == (False, 1)


def test_search_resumes_from_the_servers_cursor_until_the_oldest_message(chat, unique_name, monkeypatch):
    monkeypatch.setattr("coreto.core.chat.search.WORK_MAX", 1)
    monkeypatch.setattr("coreto.core.chat.search.LOG_ENTRIES", 1)
    user, channel, shares = unique_name("ana"), channel_of(chat, unique_name), list[float]()
    chat.login(user)
    for text in ("needle", *["hay"] * 3):
        chat.publish(user, channel, text)
    found = chat.search(user, "needle", places=[channel], progress=shares.append)
    assert [(one.seq, one.message) for one in found] == [(1, "needle")]
    assert shares, "one reply was enough, so this test shows nothing"


def test_protected_name_accepts_only_its_own_code(chat, unique_name):
    user, code = unique_name("ana"), new_code()
    chat.ask("protect", user=user, name_code=code)
    assert chat.is_protected(user)
    assert [chat.has_code(user, one) for one in (code, new_code())] == [True, False]


def test_client_on_the_broker_has_no_direct_server_and_updates_its_lamport_clock(chat, unique_name):
    reply = chat.login(unique_name("ana"))
    assert (chat.entrance, chat.lamport >= reply["clock"]) == ("", True)
