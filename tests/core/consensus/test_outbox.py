"""Messages of a server: Lamport timestamps in the order of sending, and persist before speak (replication.md D1)."""

import msgspec
import pytest

from coreto.core.application_clock import ApplicationClock
from coreto.core.consensus.outbox import BrokerOrigin, DirectOrigin, Outbox, ServerIdentity
from coreto.core.effects import Persist, Publish, ReplyTo, Report, SendBroker, SendPeer
from coreto.core.lamport import Lamport
from coreto.journal.events import BrokerOpened
from coreto.wire.broker_messages import Answers, RegisterSession
from coreto.wire.envelope import read_reply
from coreto.wire.peer import Fetch, StaleEpoch
from coreto.wire.publication import Publication
from coreto.wire.services import Incoming, Login, Shape
from tests.support.machines import epoch

REFUSE = StaleEpoch(promised=epoch(3))
LOGIN = Incoming(Shape(), "login", Login("ana"))


@pytest.fixture
def lamport():
    return Lamport(5)


@pytest.fixture
def outbox(lamport):
    return Outbox(ServerIdentity("a", "r-a", "c1", 4), lamport, ApplicationClock(1000.0))


def kinds(outbox):
    return [type(effect).__name__ for effect in outbox.take(1.0)]


def persist(outbox):
    outbox.persist(Persist(outbox.next_write_number))


def test_peer_message_gets_a_sender_a_time_and_a_lamport_timestamp(outbox):
    outbox.send("r-b", REFUSE)
    stamped = msgspec.structs.replace(
        REFUSE, cluster="c1", sender="r-a", receiver="r-b", incarnation=4, clock=6, timestamp=1001.0
    )
    assert list(outbox.take(1.0)) == [SendPeer("r-b", stamped)]


def test_lamport_timestamps_increase_in_send_order(outbox):
    outbox.send_after_persist("r-b", REFUSE)
    persist(outbox)
    outbox.end_iteration(has_unwritten_changes=False)
    outbox.send("r-c", REFUSE)
    first = [effect.message.clock for effect in outbox.take(1.0) if isinstance(effect, SendPeer)]
    outbox.persisted(1)
    held = [effect.message.clock for effect in outbox.take(2.0) if isinstance(effect, SendPeer)]
    assert (first, held) == ([6], [7])


def test_message_sent_after_a_change_waits_until_the_change_is_on_disk(outbox):
    """D1: persist before sending."""
    outbox.send_after_persist("r-b", REFUSE)
    persist(outbox)
    outbox.end_iteration(has_unwritten_changes=False)
    assert kinds(outbox) == ["Persist"]
    outbox.persisted(1)
    assert kinds(outbox) == ["SendPeer"]


def test_message_waits_for_the_disk_write_in_progress(outbox):
    """The message may depend on the change that is not on disk yet."""
    persist(outbox)
    outbox.end_iteration(has_unwritten_changes=False)
    outbox.send_after_persist("r-b", REFUSE)
    outbox.end_iteration(has_unwritten_changes=False)
    assert kinds(outbox) == ["Persist"]
    outbox.persisted(1)
    assert kinds(outbox) == ["SendPeer"]


def test_older_disk_write_does_not_release_messages_that_wait_for_a_newer_one(outbox):
    persist(outbox)
    outbox.end_iteration(has_unwritten_changes=False)
    outbox.send_after_persist("r-b", REFUSE)
    persist(outbox)
    outbox.end_iteration(has_unwritten_changes=False)
    outbox.persisted(1)
    assert kinds(outbox) == ["Persist", "Persist"]
    outbox.persisted(2)
    assert kinds(outbox) == ["SendPeer"]


def test_finished_disk_write_releases_all_waiting_messages_in_order(outbox):
    """Group commit."""
    for turn in range(3):
        outbox.send_after_persist("r-b", Fetch(epoch=epoch(1), after=turn, upto=9))
        persist(outbox)
        outbox.end_iteration(has_unwritten_changes=False)
    assert list(outbox.take(1.0))
    outbox.persisted(3)
    assert [effect.message.after for effect in outbox.take(1.0)] == [0, 1, 2]


def test_message_is_sent_immediately_if_no_disk_write_is_in_progress(outbox):
    outbox.send_after_persist("r-b", REFUSE)
    outbox.end_iteration(has_unwritten_changes=False)
    assert kinds(outbox) == ["SendPeer"]


def test_only_the_newest_value_of_a_key_is_written_with_the_next_disk_write(outbox):
    outbox.set_persistent("rank", (3,))
    outbox.set_persistent("rank", (4,))
    assert outbox.has_persistent_values
    persist(outbox)
    persist(outbox)
    assert [effect.meta for effect in outbox.take(1.0)] == [(("rank", (4,)),), ()]
    assert not outbox.has_persistent_values


def test_disk_write_with_an_out_of_sequence_number_raises_an_assertion_error(outbox):
    with pytest.raises(AssertionError):
        outbox.persist(Persist(2))


def test_answers_sent_together_share_one_frame(outbox):
    for number in (1, 2):
        outbox.answer(BrokerOrigin("br", number, 1), LOGIN, {"status": "sucesso"}, "ok", 9)
    outbox.end_iteration(has_unwritten_changes=False)
    (effect,) = outbox.take(1.0)
    assert isinstance(effect, SendBroker)
    assert isinstance(effect.message, Answers)
    clocks = [read_reply(item.body)[1]["clock"] for item in effect.message.items]
    assert clocks == [6, 7]
    assert effect.message.clock == 8


def test_broker_messages_and_replies_have_increasing_lamport_timestamps(outbox):
    outbox.send_broker(RegisterSession(nonce="n"))
    outbox.answer(DirectOrigin((b"x",)), LOGIN, {"users": []})
    broker, reply = outbox.take(1.0)
    assert broker == SendBroker(RegisterSession(nonce="n", clock=6, timestamp=1001.0))
    assert isinstance(reply, ReplyTo)
    assert read_reply(reply.body)[1]["clock"] == 7


def test_publication_keeps_its_entrys_time_and_lamport_timestamp(outbox, lamport):
    outbox.publish(Publication("geral", False, "ana", "oi", 1, 2, "2", 7.0, 3))
    (effect,) = outbox.take(1.0)
    assert isinstance(effect, Publish)
    data = read_reply(effect.body)[1]
    assert (data["clock"], data["timestamp"]) == (3, 7.0)
    assert lamport.value == 6


def test_lamport_clock_advances_as_each_outgoing_message_leaves_the_outbox(outbox, lamport):
    event = BrokerOpened(role="b", start=1)
    outbox.send("r-b", REFUSE)
    outbox.report(event)
    outbox.send("r-c", REFUSE)
    left = [(lamport.value, type(effect)) for effect in outbox.take(1.0)]
    assert left == [(6, SendPeer), (6, Report), (7, SendPeer)]


def test_outbox_is_empty_after_its_pending_effects_are_taken(outbox):
    outbox.send("r-b", REFUSE)
    assert len(list(outbox.take(1.0))) == 1
    assert outbox.is_empty
    assert list(outbox.take(1.0)) == []
