"""`InboxWorker`; the test acts as proxy and broker."""

import json
import threading
from functools import partial

import msgpack
import pytest
import zmq

from coreto.client.inbox import InboxWorker
from coreto.net.sockets import bound_socket
from coreto.wire.publication import Publication, write_publication
from tests.support.waiting import wait_until

PROXY, BROKER = "inproc://xpub", "inproc://broker"
ARRIVE_MS = 3000


def item(seq, topic="geral", *, direct=False):
    return Publication(topic, direct, "bia", f"text {seq}", seq, seq + 100, f"id-{seq}", 1.5, 7)


def row(seq, *, direct=False):
    names = {"src": "bia", "dst": "ana"} if direct else {"user": "bia"}
    stamp = {"timestamp": 1.5, "clock": 7}
    return {"seq": seq, "index": seq + 100, "id": f"id-{seq}", "message": f"text {seq}", **names, **stamp}


class World:
    """A proxy, a broker, and the inbox between them."""

    def __init__(self, inbox, proxy, broker):
        inbox.directory.on_server_kind("course")  # so the replies need not look like Coreto's
        inbox.directory.on_login({"seq": 0})
        self.inbox = inbox
        self.proxy = proxy
        self.broker = broker
        self.got = []

    def follow(self, topic, *, latest=0, direct=False):
        """Follow a topic whose latest message has this number."""
        self.inbox.follow(topic, direct=direct)
        assert self.proxy.poll(ARRIVE_MS)
        assert self.proxy.recv() == b"\x01" + topic.encode()
        asked = self.answer([row(latest, direct=direct)] if latest else [])
        assert asked["limit"] == 1

    def answer(self, rows, **data):
        """Answer the next request for history, and return it."""
        assert self.broker.poll(ARRIVE_MS), "no question for history"
        *route, raw = self.broker.recv_multipart()
        self.broker.send_multipart([*route, msgpack.packb({"service": "history", "data": {"messages": rows, **data}})])
        asked = msgpack.unpackb(raw)
        assert asked["service"] == "history"
        return asked["data"]

    def publish(self, *items):
        for each in items:
            self.proxy.send_multipart(write_publication(each))

    def say(self, *items, direct=False):
        """Store and publish messages, one at a time."""
        for each in items:
            self.publish(each)
            self.answer([row(each.seq, direct=direct)])

    def numbers(self, count):
        """Wait for this many messages, and return their numbers."""

        def have():
            self.got += self.inbox.received()
            return len(self.got) >= count

        wait_until(have, f"{count} messages")
        return [(message.topic, message.seq) for message in self.got]


@pytest.fixture
def world(context, launch):
    with (
        bound_socket(context, zmq.XPUB, [PROXY], "--xpub") as proxy,
        bound_socket(context, zmq.ROUTER, [BROKER], "--frontend") as broker,
    ):
        yield World(launch(InboxWorker(context, PROXY, BROKER)), proxy, broker)


def geral(*numbers):
    return [("geral", number) for number in numbers]


def test_messages_arrive_complete_and_in_order(world):
    world.follow("geral")
    world.say(item(1), item(2), item(3))
    assert world.numbers(3) == geral(1, 2, 3)
    first = world.got[0]
    assert (first.user, first.message, first.index, first.time, first.clock) == ("bia", "text 1", 101, 1.5, 7)
    assert first.confirmed
    assert not first.direct


def test_messages_from_before_the_subscription_are_not_received(world):
    world.follow("geral", latest=5)
    world.publish(item(4), item(5))
    world.say(item(6))
    assert world.numbers(1) == geral(6)


def test_full_inbox_refetches_stored_messages_and_logs_how_many_were_skipped(world, monkeypatch, caplog):
    monkeypatch.setattr("coreto.client.inbox.RECEIVED_MAX", 2)
    world.follow("geral")
    world.publish(item(3))
    arrived = threading.Event()
    world.inbox.on_arrival[0] = arrived.set
    world.answer([row(1), row(2), row(3)], more=True)
    wait_until(arrived.is_set, "the page is read")
    assert not world.broker.poll(100)
    world.publish(item(0), Publication("geral", False, "bia", "text 4", 4, 104, "id-4", 1.5, 99))
    wait_until(lambda: world.inbox._lamport.value >= 99, "both publications are read")
    assert world.numbers(3) == geral(1, 2, 3)
    wait_until(lambda: world.broker.poll(0), "the fetch is repeated")
    world.answer([row(4)])
    assert world.numbers(4) == geral(1, 2, 3, 4)
    assert caplog.messages == ["Messages skipped because they were read too slowly: 1."]


def test_duplicate_publication_is_delivered_once(world):
    world.follow("geral")
    world.say(item(1))
    world.publish(item(1))
    world.say(item(2))
    world.publish(item(1), item(2))
    world.say(item(3))
    assert world.numbers(3) == geral(1, 2, 3)


def test_inbox_ignores_topics_that_match_a_subscription_only_by_prefix(world):
    world.follow("ana", direct=True)
    world.publish(item(1, "anabela", direct=True), item(1, "ana-2"))
    world.say(item(1, "ana", direct=True), direct=True)
    assert world.numbers(1) == [("ana", 1)]
    assert world.got[0].direct


def test_forged_publication_is_replaced_by_the_stored_message(world):
    world.follow("geral")
    world.proxy.send_multipart([b"geral", msgpack.packb({"user": "x", "message": "forged", "seq": 1, "index": 101})])
    world.answer([row(1)])
    assert world.numbers(1) == geral(1)
    assert world.got[0].message == "text 1"


def test_many_missing_messages_are_fetched_page_by_page(world):
    world.follow("geral")
    world.publish(item(6))
    assert world.answer([row(1), row(2)], more=True)["after"] == 0
    assert world.answer([row(3), row(4)], more=True)["after"] == 2
    assert world.answer([row(5), row(6)])["after"] == 4
    assert world.numbers(6) == geral(1, 2, 3, 4, 5, 6)


def test_missing_direct_messages_are_fetched_from_the_history_of_the_receiver(world):
    world.follow("ana", direct=True)
    world.publish(item(2, "ana", direct=True))
    asked = world.answer([row(1, direct=True), row(2, direct=True)])
    assert (asked["user"], asked["after"]) == ("ana", 0)
    assert world.numbers(2) == [("ana", 1), ("ana", 2)]


def test_publication_without_a_sequence_number_is_received_as_unconfirmed(world):
    world.follow("geral")
    world.proxy.send_multipart([b"geral", msgpack.packb({"user": "x", "message": "believe me"})])
    world.numbers(1)
    assert not world.got[0].confirmed


def test_messages_are_not_delivered_after_unsubscribing_from_their_topic(world):
    world.follow("geral")
    world.follow("redes")
    world.inbox.leave("geral")
    assert world.proxy.poll(ARRIVE_MS)
    assert world.proxy.recv() == b"\x00geral"
    world.publish(item(1))
    world.say(item(1, "redes"))
    assert world.numbers(1) == [("redes", 1)]


def test_readers_at_the_same_position_share_one_request_for_the_next_message(world, monkeypatch):
    monkeypatch.setattr("coreto.core.client.fetch_schedule.FETCH_PACE", 0.0)
    readers = [world.inbox.new_reader() for _ in range(3)]
    for reader in readers:
        world.inbox.follow("geral", direct=False, after=0, reader=reader)
    at_the_same: set[int] = set()

    def have_the_first():
        if world.broker.poll(10):
            world.answer([row(1)])
        at_the_same.update(reader for reader in readers if world.inbox.received(reader))
        return len(at_the_same) == len(readers)

    wait_until(have_the_first, "the first message at each reader")
    world.say(item(2))
    for reader in readers:
        wait_until(partial(world.inbox.received, reader), "the next message")


def test_readers_of_one_reply_share_its_messages_without_copies(world):
    world.inbox.pause()
    readers = [world.inbox.new_reader() for _ in range(2)]
    for reader in readers:
        world.inbox.follow("geral", direct=False, after=0, reader=reader)
    world.inbox.resume()
    world.answer([row(1)])
    messages = []

    def have_both():
        messages.extend(message for reader in readers for message in world.inbox.received(reader))
        return len(messages) == len(readers)

    wait_until(have_both, "the message at each reader")
    assert messages[0] is messages[1]


def test_reader_keeps_its_topics_when_another_reader_leaves(world):
    stays, leaves = world.inbox.new_reader(), world.inbox.new_reader()
    for reader in (stays, leaves):
        world.inbox.follow("geral", direct=False, after=0, reader=reader)
        world.answer([])
    assert world.proxy.recv() == b"\x01geral"
    world.inbox.leave(reader=leaves)
    world.inbox.follow("redes", direct=False, after=0, reader=stays)
    assert world.proxy.recv() == b"\x01redes", "geral is still subscribed to"
    world.answer([])
    world.say(item(1))
    wait_until(lambda: [message.seq for message in world.inbox.received(stays)] == [1], "the message")
    assert world.inbox.received(leaves) == []


def test_only_the_reader_that_is_behind_gets_older_messages(world):
    level, behind = world.inbox.new_reader(), world.inbox.new_reader()
    world.inbox.follow("geral", direct=False, after=2, reader=level)
    world.answer([])
    world.inbox.follow("geral", direct=False, after=0, reader=behind)
    assert world.answer([row(1), row(2)])["after"] == 0
    wait_until(lambda: [message.seq for message in world.inbox.received(behind)] == [1, 2], "the older messages")
    assert world.inbox.received(level) == []


FORGED = {
    "bytes": b"\xff\xfe",
    "no map": msgpack.packb(7),
    "no user": msgpack.packb({"message": "x"}),
    "odd fields": msgpack.packb({"user": "x", "message": "y", "seq": -1, "timestamp": "noon", "clock": {}}),
    "text": b"bia: oi",
    "endless number": b'{"user": "x", "message": "y", "timestamp": ' + b"9" * 400 + b"}",
}


@pytest.mark.parametrize("body", FORGED.values(), ids=FORGED.keys())
def test_forged_publication_does_not_stop_the_inbox(world, body):
    world.follow("geral")
    world.proxy.send_multipart([b"geral", body])
    world.say(item(1))
    wait_until(lambda: not world.inbox.is_alive() or ("geral", 1) in world.numbers(0), "the message, or the end")
    assert world.inbox.failure is None


@pytest.mark.parametrize(
    "rows",
    [
        [7],
        [{"seq": 2}],
        7,
        [{**row(2), "seq": "2"}],
    ],
    ids=["no rows", "incomplete", "number", "text for a number"],
)
def test_malformed_history_does_not_stop_the_inbox(world, rows):
    world.follow("geral")
    world.publish(item(1))
    world.answer(rows)
    wait_until(lambda: not world.inbox.is_alive() or world.broker.poll(10), "the next question, or the end")
    world.answer([row(1)])
    wait_until(lambda: not world.inbox.is_alive() or world.numbers(0) == geral(1), "the message, or the end")
    assert world.inbox.failure is None


def test_malformed_latest_message_does_not_stop_the_inbox(world):
    world.inbox.follow("geral", direct=False)
    world.answer([{**row(1), "seq": "1"}])
    world.publish(item(1))
    world.inbox.follow("redes", direct=False)
    wait_until(lambda: not world.inbox.is_alive() or world.broker.poll(10), "the next question, or the end")
    assert world.inbox.failure is None


@pytest.mark.parametrize("encode", [lambda body: json.dumps(body).encode(), msgpack.packb], ids=["JSON", "msgpack"])
def test_publication_in_one_frame_is_received(world, encode):
    """Some external servers publish one frame: the topic, a space, and the map."""
    world.follow("geral")
    world.proxy.send(b"geral " + encode({"user": "bia", "message": "oi", "timestamp": 1.5, "clock": 7}))
    assert world.numbers(1) == [("geral", 0)]
    assert (world.got[0].message, world.got[0].confirmed) == ("oi", False)


def test_reply_to_an_abandoned_fetch_is_ignored(world, monkeypatch):
    def next_route():
        wait_until(lambda: world.broker.poll(0), "a fetch")
        return world.broker.recv_multipart()[:-1]

    def answer(route, text):
        page = {"messages": [row(1) | {"message": text}]}
        world.broker.send_multipart([*route, msgpack.packb({"service": "history", "data": page})])

    def has_message():
        world.got += world.inbox.received()
        if not world.got and world.broker.poll(0):
            answer(next_route(), "in time")
        return world.got

    monkeypatch.setattr("coreto.client.inbox.PENDING_FETCHES_MAX", 1)
    world.inbox.follow("geral", direct=False, after=0)
    forgotten = next_route()
    world.inbox.leave("geral")
    world.inbox.follow("geral", direct=False, after=0)
    newer = next_route()
    answer(forgotten, "late")
    answer(newer, "in time")
    wait_until(has_message, "the message arrives")
    assert world.got[0].message == "in time"
