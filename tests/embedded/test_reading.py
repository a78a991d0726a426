"""Every method that reads returns all that was asked for, however many replies that takes."""

import asyncio
import itertools
import secrets
from contextlib import suppress
from random import Random

import pytest

from coreto import GivenUpError, ProtocolError, RefusedError, TimedOutError
from coreto.client.paging import Pager
from coreto.wire.limits import HISTORY_ROWS_MAX, PLACES_MAX, TEXT_BYTES
from tests.embedded.programs import SECONDS
from tests.support.repetitions import repetitions
from tests.support.variants import nightly_unless_repeated

pytestmark = pytest.mark.processes

MEGABYTES = nightly_unless_repeated("sends megabytes")


def draw_sizes(seed):
    random = Random(seed)
    return [random.choice([1, TEXT_BYTES, random.randint(1, TEXT_BYTES)]) for _text in range(random.randint(12, 30))]


def text_of(number, size):
    """Return a text of `size` bytes, mostly of characters with two bytes each. `search` finds it by the word "w"."""
    head = f"w{number}"[:size]
    wide_characters, rest = divmod(size - len(head), 2)
    return head + "é" * wide_characters + "x" * rest


def texts_of(messages):
    return [message.message for message in messages]


def new_user(client):
    return client.login(f"u{secrets.token_hex(4)}")["user"]


def polled(subscription):
    messages = []
    with suppress(TimedOutError):
        while True:
            messages.append(subscription.receive(0))
    return messages


async def awaited(subscription, count):
    async with asyncio.timeout(SECONDS):
        return [await anext(subscription) for _message in range(count)]


def check_history(client, where, texts, position_of):
    whole = client.history(**where, limit=len(texts) + 1)
    assert texts_of(whole) == texts
    for limit in range(1, len(texts) + 2):
        assert client.history(**where, limit=limit) == whole[-limit:]
        assert client.history(**where, after=0, limit=limit) == whole[:limit]
    for number, message in enumerate(whole):
        position = position_of(message)
        assert client.history(**where, after=position) == whole[number + 1 :]
        assert client.history(**where, before=position) == whole[:number]
        assert client.history(**where, after=position_of(whole[0]), before=position) == whole[1:number]


@pytest.mark.parametrize(
    "sizes",
    [
        pytest.param([1, TEXT_BYTES, 301, TEXT_BYTES], id="few"),
        pytest.param([1, *[TEXT_BYTES] * 25], id="largest", marks=MEGABYTES),
        *(pytest.param(draw_sizes(seed), id=f"seed {seed}", marks=MEGABYTES) for seed in range(repetitions(1))),
    ],
)
def test_history_search_and_subscriptions_return_messages_of_any_size_in_order(ana, patient_polls, sizes):
    sender, receiver = new_user(ana), new_user(ana)
    channel = ana.create_channel(f"c{secrets.token_hex(4)}")["channel"]
    texts = [text_of(number, size) for number, size in enumerate(sizes)]
    assert [len(text.encode()) for text in texts] == sizes
    for text, (src, dst) in zip(texts, itertools.cycle([(sender, receiver), (sender, receiver), (receiver, sender)])):
        ana.publish(sender, channel, text)
        ana.message(src, dst, text)
    texts_to_receiver = [text for number, text in enumerate(texts) if number % 3 != 2]

    check_history(ana, {"channel": channel}, texts, lambda message: message.seq)
    check_history(ana, {"user": receiver}, texts_to_receiver, lambda message: message.seq)
    check_history(ana, {"user": sender, "peer": receiver}, texts, lambda message: message.index)
    for limit in range(1, len(texts) + 2):
        assert texts_of(ana.search(sender, "w", places=channel, limit=limit)) == texts[-limit:]
    with ana.subscribe(channel=channel, after=0) as subscription:
        assert texts_of(polled(subscription)) == texts
    with ana.subscribe(user=receiver, after=0) as subscription:
        assert texts_of(asyncio.run(awaited(subscription, len(texts_to_receiver)))) == texts_to_receiver


def test_limit_larger_than_one_reply_is_honoured(ana, room):
    texts = [f"w{number}" for number in range(HISTORY_ROWS_MAX + 20)]
    for text in texts:
        ana.publish("ana", room, text)
    for limit in (HISTORY_ROWS_MAX, HISTORY_ROWS_MAX + 1, 10**30):
        assert texts_of(ana.history(channel=room, limit=limit)) == texts[-limit:]
        assert texts_of(ana.history(channel=room, after=0, limit=limit)) == texts[:limit]
        assert texts_of(ana.search("ana", "w", places=[room], limit=limit)) == texts[-limit:]


def test_history_after_a_seq_past_the_end_is_empty(ana, room):
    ana.publish("ana", room, "oi")
    assert ana.history(channel=room, after=2) == []


def test_history_ignores_user_filters_given_a_channel_and_treats_limit_0_as_the_default(ana, room, caplog):
    for number in range(101):
        ana.publish("ana", room, str(number))
    messages = ana.history(channel=room, user="ana", peer="bia", limit=0)
    assert [message.message for message in messages] == [str(number) for number in range(1, 101)]
    assert "ignores `user` and `peer`" in caplog.text


@pytest.fixture
def between_pages(ana, room, monkeypatch):
    """Fill two pages of the room's history. Return a list of functions to call when the first has been read."""
    for number in range(14):
        ana.publish("ana", room, text_of(number, TEXT_BYTES))
    actions = []
    parse_messages = Pager._parse_messages

    def parse_and_act(pager, data, channel):
        while actions:
            actions.pop(0)()
        return parse_messages(pager, data, channel)

    monkeypatch.setattr(Pager, "_parse_messages", parse_and_act)
    return actions


def test_channel_renamed_between_two_pages_is_read_to_its_end(ana, room, between_pages):
    between_pages += [lambda: ana.change_channel("ana", room, rename=f"{room}-2"), lambda: ana.create_channel(room)]
    assert [message.seq for message in ana.history(channel=room)] == list(range(1, 15))


def test_channel_deleted_between_two_pages_is_an_error(ana, room, between_pages):
    between_pages += [lambda: ana.change_channel("ana", room, remove=True), lambda: ana.create_channel(room)]
    with pytest.raises(RefusedError, match=f"{room} was deleted"):
        ana.history(channel=room)


def test_cancelling_a_paginated_history_read_does_not_affect_later_calls(ana, room, between_pages):
    between_pages.append(ana.give_up)
    with pytest.raises(GivenUpError):
        ana.history(channel=room)
    assert len(ana.history(channel=room)) == 14


def test_client_lists_all_conversations_even_if_they_span_several_replies(ana):
    user = new_user(ana)
    channels = [f"{user}-{number}" for number in range(2 * PLACES_MAX + 3)]
    for channel in channels:
        ana.create_channel(channel)
        ana.mark_place(user, channel, joined=True)
    ana.publish("ana", channels[0], "oi")
    ana.message("ana", user, "oi")
    state = ana.places(user)
    assert [conversation.place for conversation in state.places] == [*reversed(channels), "@ana"]
    assert [conversation.place for conversation in state.places if conversation.unread] == [channels[0], "@ana"]
    ana.mark_place(user, channels[1], read=state.index)
    assert [conversation.place for conversation in ana.places(user, after=state.index).places] == [channels[1]]


def test_client_returns_all_channel_topics_even_if_they_span_several_replies(ana, monkeypatch):
    monkeypatch.setattr("coreto.core.chat.reads.LIST_BYTES_MAX", 3 * TEXT_BYTES)
    topics = {f"topic-{number}": text_of(number, TEXT_BYTES) for number in range(5)}
    for channel, topic in topics.items():
        ana.create_channel(channel, "ana")
        ana.change_channel("ana", channel, topic=topic)
    assert ana.channel_topics() == topics
    assert ana.topic_authors() == dict.fromkeys(topics, "ana")


def test_endlessly_paginated_user_list_raises_a_protocol_error():
    pager = Pager(lambda _service, _query: {"users": ["ana"], "more": True}, "tcp://127.0.0.1:5555")
    with pytest.raises(ProtocolError, match="too long"):
        pager.names("users")
