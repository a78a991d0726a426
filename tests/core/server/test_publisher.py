"""Publications: which messages, by which server, and when (replication.md §8, "Publication")."""

import pytest

from coreto.core.consensus.replica import Role
from coreto.texts import Catalogue
from coreto.wire.broker_messages import RegisterSession, WorkItem
from coreto.wire.envelope import read
from coreto.wire.log import (
    ERASED,
    POSITION_ZERO,
    ChannelCommand,
    Command,
    ModerateCommand,
    Noop,
    RequestKey,
    make_batch,
)
from coreto.wire.peer import Append, StaleEpoch
from coreto.wire.publication import read_publication
from tests.core.server.chat_server import ChatServer
from tests.support.machines import Server, acknowledge, become_candidate, entry, epoch, establish, from_peer, request

VOTERS = ("a", "b", "c")


def messages(server):
    """Return the published messages, without announcements."""
    published, server.published = server.published, []
    return [read_publication(p.topic, p.body) for p in published if p.topic != b"servers"]


def texts(server):
    return [(item.topic, item.seq, item.message) for item in messages(server)]


def publish_request(text, n):
    return request("publish", user="ana", channel="geral", message=text), RequestKey(2, n, 1)


@pytest.fixture
def b():
    """A coordinator of three with a user and a channel."""
    server = Server("b", VOTERS)
    establish(server, "a")
    server.from_broker(RegisterSession(nonce="x.1"))
    server.work(1, request("login", user="ana"), RequestKey(2, 1, 1))
    server.work(2, request("channel", channel="geral"), RequestKey(2, 2, 1))
    acknowledge(server, "a")
    server.take_sent(Append)
    return server


def test_message_is_published_only_after_its_commit(b):
    """I10: published implies committed."""
    b.work(3, *publish_request("oi", 3))
    assert messages(b) == []
    acknowledge(b, "a")
    (item,) = messages(b)
    assert (item.topic, item.seq, item.index, item.user, item.id) == ("geral", 1, 5, "ana", "5")


def test_messages_are_published_in_log_order(b):
    items = tuple(
        WorkItem(n, publish_request("", n)[1], 4500, 0, read(publish_request(str(n), n)[0])) for n in (3, 4, 5)
    )
    b.from_broker(b.frame(*items))
    acknowledge(b, "a")
    assert texts(b) == [("geral", 1, "3"), ("geral", 2, "4"), ("geral", 3, "5")]


def test_second_copy_of_a_message_is_not_published_again(b):
    b.work(3, *publish_request("oi", 3))
    b.work(3, *publish_request("oi", 3))
    acknowledge(b, "a")
    assert texts(b) == [("geral", 1, "oi")]


def test_refused_message_is_not_published(b):
    b.work(3, request("publish", user="nobody", channel="geral", message="oi"), RequestKey(2, 3, 1))
    acknowledge(b, "a")
    assert messages(b) == []


def test_direct_message_is_published_to_its_receiver():
    chat_server = ChatServer()
    chat_server.message("ana", "bia", "oi")
    (item,) = messages(chat_server)
    assert (item.topic, item.direct, item.user, item.seq) == ("bia", True, "ana", 1)


def talk(count, start=2, then=()):
    """The entries of a user, a channel, some messages, and the commands in `then`."""
    bodies: list[Noop | Command] = [Noop(), Command("open", RequestKey(0, 0, 0), text="x")]
    bodies.append(Command("login", RequestKey(start, 1, 1), user="ana"))
    bodies.append(Command("channel", RequestKey(start, 2, 1), target="geral"))
    bodies += [Command("publish", RequestKey(start, n + 2, 1), "", "ana", "geral", str(n)) for n in range(1, count + 1)]
    return make_batch(1, epoch(1, "c"), [entry(body, lamport) for lamport, body in enumerate([*bodies, *then])], 0)


def follower(count, commit, published, then=()):
    server = Server("b", VOTERS)
    made = Append(
        epoch=epoch(1, "c"),
        prev=POSITION_ZERO,
        batches=(talk(count, then=then),),
        commit=commit,
        published=published,
        seq=1,
    )
    server.receive(from_peer("c", made))
    return server


def take_over(server):
    """Make the server coordinator with the log it has."""
    from tests.support.machines import promise

    server.wait(1.0)
    become_candidate(server, "a", "c")
    server.receive(promise(server, "a"))
    acknowledge(server, "a")
    assert server.plays(Role.COORDINATOR)


def test_a_follower_publishes_nothing():
    assert follower(3, 7, 0).published == []


def test_new_coordinator_publishes_messages_that_its_predecessor_may_not_have_published():
    """From the last known published index: each message is published at least once."""
    server = follower(4, 8, 6)
    take_over(server)
    assert texts(server) == [("geral", 3, "3"), ("geral", 4, "4")]


def test_message_committed_with_the_noop_is_published():
    server = follower(4, 6, 6)
    take_over(server)
    assert texts(server) == [("geral", 3, "3"), ("geral", 4, "4")]


@pytest.mark.parametrize("commit", [6, 7], ids=["hiding not known to be committed", "hiding committed"])
@pytest.mark.parametrize("hidden", [{"number": 5}, {"target": "ana"}], ids=["message", "user"])
def test_new_coordinator_publishes_a_hidden_message_again_without_its_text(commit, hidden):
    server = follower(2, commit, 4, then=[ModerateCommand("moderate", RequestKey(2, 5, 1), action="hide", **hidden)])
    take_over(server)
    assert texts(server)[0] == ("geral", 1, "(hidden by the teacher)")


def test_published_message_is_not_published_again():
    server = follower(4, 8, 8)
    take_over(server)
    assert messages(server) == []


def test_index_of_the_last_published_message_is_sent_with_appends_and_stored(b):
    b.work(3, *publish_request("oi", 3))
    acknowledge(b, "a")
    b.turn(0.1)
    assert [message.published for to, message in b.take_sent(Append) if to == "c"][-1] == 5
    server = follower(4, 8, 6)
    server.start()
    take_over(server)
    assert texts(server) == [("geral", 3, "3"), ("geral", 4, "4")]


def test_deposed_coordinator_stops_publishing(b):
    b.work(3, *publish_request("oi", 3))
    b.receive(from_peer("c", StaleEpoch(promised=epoch(9, "c"))))
    late = Append(epoch=epoch(9, "c"), prev=b.node.log.last, batches=(), commit=5, published=4, seq=1)
    b.receive(from_peer("c", late))
    assert b.node.chat.applied == 5
    assert messages(b) == []


def test_new_coordinator_publishes_messages_of_a_renamed_channel_under_its_new_name():
    renaming = ChannelCommand("channel", RequestKey(2, 5, 1), "", "ana", "geral", "praça", change="rename")
    server = follower(2, 7, 4, then=[renaming])
    take_over(server)
    assert texts(server) == [("praça", 1, "1"), ("praça", 2, "2")]


def test_channel_topic_is_not_published_if_its_author_is_hidden_in_the_same_commit():
    chat_server = ChatServer()
    chat_server.slow_disk = True
    for user in ("ana", "bia"):
        chat_server.send("change_channel", user=user, channel="geral", topic=f"by {user}")
    chat_server.send("moderate", action="hide", user="bia")
    chat_server.sync()
    assert [item.user for item in messages(chat_server)] == ["ana"]


def test_erased_message_is_published_with_placeholder_text():
    server = follower(0, 4, 4, then=[Command("publish", RequestKey(2, 3, 1), "", "ana", "geral", f"{ERASED}5")])
    take_over(server)
    ((_topic, _seq, text),) = texts(server)
    assert text == Catalogue("en").sentence("message_erased")
