"""A whole server: its restarts and iterations, persist before speak, and its reports."""

import msgspec
import pytest

from coreto.core.effects import AskReference, Persist, SendBroker, SendPeer
from coreto.core.server.message_filter import CLUSTERS_MAX
from coreto.core.settings import DEFAULTS
from coreto.journal.events import ClusterRefused, RoleChanged
from coreto.wire.broker_messages import Answers, OtherCluster, Ready, WorkItem
from coreto.wire.envelope import read
from coreto.wire.limits import CLOCK_AHEAD_MAX, CLOCK_MAX
from coreto.wire.log import POSITION_ZERO, Noop, Position, RequestKey, make_batch
from coreto.wire.peer import Append, AppendAccepted, Join, Prepare, Promise
from coreto.wire.services import Heartbeat, RankRequest
from tests.core.server.chat_server import ChatServer
from tests.support.machines import Server, entry, epoch, establish, from_peer, request

VOTERS = ("a", "b", "c")


def readies(server):
    return [message for message in server.to_broker if isinstance(message, Ready)]


def asked(server):
    return [effect.request for effect in server.others if isinstance(effect, AskReference)]


# Persist before speak.


def test_single_server_acknowledges_only_stored_writes():
    """G1 and D1: with one voter, no answer before the sync."""
    chat_server = ChatServer()
    chat_server.slow_disk = True
    assert chat_server.publish("oi") == {}
    chat_server.sync()
    assert len(chat_server.replies) == 1
    chat_server.slow_disk = False
    chat_server.start()
    chat_server.turn()
    chat_server.turn()
    assert [row["message"] for row in chat_server.send("history", channel="geral")["messages"]] == ["oi"]


def test_server_writes_to_disk_only_once_for_messages_handled_together():
    """Group commit."""
    server = Server("b", VOTERS)
    server.slow_disk = True
    heartbeat = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    server.receive(from_peer("c", heartbeat), from_peer("c", heartbeat))
    assert len(server.unsynced) == 1
    server.sync()
    assert len(server.take_sent(AppendAccepted)) == 2


def test_follower_writes_new_entries_before_it_applies_old_ones():
    """The coordinator waits for the first write; no server waits for the second one."""
    server = Server("b", VOTERS)
    epoch_one, entries = epoch(1, "c"), [entry(Noop()), entry(Noop())]
    first = make_batch(1, epoch_one, entries[:1], 0)
    second = make_batch(2, epoch_one, entries[1:], first.chain)
    append = Append(epoch=epoch_one, prev=POSITION_ZERO, batches=(first,), commit=0, published=0, seq=1)
    server.receive(from_peer("c", append))
    node, now = server.node, server.time.now
    prev = Position(epoch_one, 1)
    node.wake(now)
    node.on_peer(
        from_peer("c", Append(epoch=epoch_one, prev=prev, batches=(second,), commit=1, published=0, seq=2)), now
    )
    node.tick(now)
    node.flush(now)
    (persist,) = [effect for effect in node.take(now) if isinstance(effect, Persist)]
    assert (persist.log, node.chat.applied, node.unfinished) == ((second,), 0, True)
    node.flush(now)
    assert (node.chat.applied, node.unfinished) == (1, False)


def test_coordinator_writes_to_disk_only_after_it_has_sent_appends_and_answers():
    server = Server("a", VOTERS)
    establish(server, "b", "c")
    server.take_sent(Append)
    server.slow_disk = True
    server.work(1, request("login", user="ana"), RequestKey(2, 1, 1))
    server.sync()
    ((_, told), *_) = server.take_sent(Append)
    node, now = server.node, server.time.now + DEFAULTS.spare_delay
    node.wake(now)
    node.on_peer(from_peer("b", AppendAccepted(epoch=told.epoch, seq=told.seq, match=node.log.last.index)), now)
    node.on_backend(server.frame(WorkItem(2, RequestKey(2, 2, 1), 4500, 0, read(request("login", user="bia")))), now)
    node.tick(now)
    effects: list[object] = []
    node.unfinished = True
    while node.unfinished:
        node.flush(now)
        effects += [e.message if isinstance(e, SendPeer | SendBroker) else e for e in node.take(now)]
    kinds = [type(effect) for effect in effects if isinstance(effect, Append | Answers | Persist)]
    assert kinds == [Append, Append, Answers, Persist]


def test_iteration_without_a_change_writes_nothing_to_disk():
    server = Server("b", VOTERS)
    heartbeat = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    server.receive(from_peer("c", heartbeat))
    server.slow_disk = True
    server.receive(from_peer("c", heartbeat))
    assert server.unsynced == []


def test_restarted_server_reapplies_the_entries_that_follow_its_checkpoint():
    """§10: derived rows are on disk only up to the checkpoint."""
    chat_server = ChatServer()
    for number in range(DEFAULTS.flush_entries):
        chat_server.publish(str(number))
    checkpoint = int(chat_server.disk.meta["checkpoint"][0])
    assert 0 < checkpoint <= chat_server.node.chat.applied
    digest, applied = chat_server.node.chat.digest, chat_server.node.chat.applied
    chat_server.start()
    chat_server.turn()
    chat_server.turn()
    assert chat_server.node.chat.applied >= applied
    assert chat_server.send("history", channel="geral")["messages"][-1]["message"] == str(DEFAULTS.flush_entries - 1)
    assert digest == chat_server.node.chat.digest, "a noop changes no state"


# Messages to others.


def test_broker_is_informed_immediately_of_a_new_coordinator():
    server = Server("b", VOTERS)
    establish(server, "a")
    assert readies(server)[-1].role == "coordinator"
    assert readies(server)[-1].epoch == epoch(1, "b")


def test_heartbeat_contains_everything_that_a_restarted_broker_needs():
    server = Server("b", VOTERS)
    server.to_broker.clear()
    server.wait(1.0)
    assert len(readies(server)) >= 9
    ready = readies(server)[-1]
    assert (ready.name, ready.replica, ready.cluster, ready.incarnation) == ("b", "r-b", "c1", 1)


def test_server_requests_a_rank_and_then_sends_heartbeats():
    server = Server("b", VOTERS)
    server.turn()
    assert asked(server) == [RankRequest("b", "at b", "r-b", cluster="c1")]
    server.node.on_rank(2, server.time.now)
    server.wait(DEFAULTS.reference_heartbeat + 0.1)
    assert asked(server)[-1] == Heartbeat("b", "at b", False, 0, 2, "r-b", "c1")


def test_stored_rank_is_used_while_the_reference_is_down():
    server = Server("b", VOTERS)
    server.node.on_rank(2, server.time.now)
    server.turn()
    assert server.disk.meta["rank"] == (2,)
    server.start()
    assert server.node.election.rank == 2


@pytest.mark.parametrize("rank", [0, -3])
def test_invalid_rank_is_ignored(rank):
    server = Server("b", VOTERS)
    server.node.on_rank(rank, server.time.now)
    assert server.node.election.rank == 0


def test_every_change_of_a_servers_role_is_reported_with_its_reason():
    server = Server("b", VOTERS)
    establish(server, "a")
    changes = [event for event in server.events if isinstance(event, RoleChanged)]
    assert [event.state for event in changes] == ["candidate", "establishing", "coordinator"]
    assert all(event.reason for event in changes)


def test_status_describes_the_role_the_log_and_the_voters():
    chat_server = ChatServer()
    status = chat_server.send("status")
    assert (status["role"], status["name"], status["coordinator"], status["lag"]) == ("coordinator", "a", "a", 0)
    assert (status["voters"], status["commit"], status["epoch"]) == (["a"], status["applied"], 1)


def test_halted_server_acknowledges_nothing_and_keeps_its_files():
    """D8."""
    server = Server("b", VOTERS)
    establish(server, "a")
    before = list(server.disk.batches)
    other = make_batch(1, epoch(9, "c"), [entry(Noop())], 0)
    server.receive(
        from_peer("c", Append(epoch=epoch(9, "c"), prev=POSITION_ZERO, batches=(other,), commit=0, published=0, seq=1))
    )
    assert "would remove entry" in server.halted
    server.wait(1.0)
    assert (server.disk.batches, server.take_sent(AppendAccepted)) == (before, [])


# External servers.


def stranger(cluster="other", name="z"):
    return from_peer(name, Join(name=name, address=""), cluster=cluster)


def refused(server):
    return [(event.sender, event.other) for event in server.events if isinstance(event, ClusterRefused)]


def test_a_server_of_a_different_cluster_is_reported_once():
    """Scenario S28: it is reported, but does not flood the journal."""
    server = Server("b", VOTERS)
    server.receive(stranger(), stranger())
    server.receive(stranger(name="y"))
    assert refused(server) == [("r-z", "other")]


def test_server_reports_a_bounded_number_of_foreign_clusters():
    server = Server("b", VOTERS)
    for number in range(CLUSTERS_MAX + 5):
        server.receive(stranger(f"other{number}"))
    assert len(refused(server)) == CLUSTERS_MAX


@pytest.mark.parametrize("teller", ["broker", "reference"])
def test_server_halts_if_the_broker_or_reference_belongs_to_another_cluster(teller):
    """M7."""
    server = Server("b", VOTERS)
    if teller == "broker":
        server.node.on_backend(OtherCluster(), server.time.now)
    else:
        answer = {"status": "erro", "code": "no_coordinator", "rule": "no_coordinator"}
        server.node.on_reference(answer, server.time.now)
        server.turn()
        assert not server.halted, "the served cluster may have been stopped a moment ago"
        server.node.on_reference(answer | {"code": "bad_request", "rule": "other_cluster"}, server.time.now)
    server.turn()
    assert "different cluster" in server.halted


def test_ranked_server_keeps_running_if_the_reference_serves_another_cluster():
    """Any user of the machine can be the first to send a heartbeat to a reference that has restarted."""
    server = Server("b", VOTERS)
    server.node.on_reference({"status": "OK", "rank": 2}, server.time.now)
    server.node.on_reference({"status": "erro", "code": "bad_request", "rule": "other_cluster"}, server.time.now)
    server.turn()
    assert not server.halted


def test_reference_cannot_exhaust_a_servers_lamport_clock():
    """The reference may be another group's, and repeat whatever number one of its clients has sent."""
    server = Server("b", VOTERS)
    server.node.on_reference({"status": "OK", "rank": 2, "clock": CLOCK_MAX}, server.time.now)
    assert server.node.lamport.value < CLOCK_AHEAD_MAX


def test_server_of_our_own_cluster_is_not_reported_as_belonging_to_another():
    server = Server("b", VOTERS)
    server.receive(stranger(server.node.identity.cluster))
    assert refused(server) == []


@pytest.mark.parametrize(("receiver", "heard"), [("", True), ("r-b", True), ("r-b-2", False)])
def test_message_addressed_to_an_earlier_replica_is_ignored(receiver, heard):
    """The address may belong to a new replica, which has promised nothing."""
    server = Server("b", VOTERS)
    message = from_peer("c", Prepare(epoch=epoch(3, "c"), commit=0))
    server.receive(msgspec.structs.replace(message, receiver=receiver))
    assert (server.node.replica.promised == epoch(3, "c")) is heard
    assert refused(server) == []


def test_sent_message_contains_the_replica_id_of_its_receiver():
    server = Server("b", VOTERS)
    server.receive(from_peer("c", Prepare(epoch=epoch(3, "c"), commit=0)))
    assert [message.receiver for _, message in server.take_sent(Promise)] == ["r-c"]
