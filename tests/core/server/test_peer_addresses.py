"""A server finds broker, reference and peers, and stores their addresses (replication.md §3)."""

import pytest

from coreto.core.effects import AskReference, Connect
from coreto.core.server import peer_addresses
from coreto.core.server.peer_addresses import LIST_REFRESH_INTERVAL, LIST_RETRY_INTERVAL
from coreto.core.settings import DEFAULTS
from coreto.wire.broker_messages import Ready
from coreto.wire.log import POSITION_ZERO, Config, Voter, make_batch
from coreto.wire.peer import Append, Hello, Join, Prepare
from coreto.wire.services import Heartbeat, ListServers
from tests.support.machines import (
    Server,
    become_candidate,
    config_of,
    entry,
    epoch,
    establish,
    from_peer,
    position,
    promise,
)

VOTERS = ("a", "b", "c")
NEWER = Config((*config_of(VOTERS).voters, Voter("r-d", "d", "at d")))


@pytest.fixture
def b():
    server = Server("b", VOTERS, rank=2, look_up=True)
    server.turn()
    return server


def met(server):
    """Return the peers to connect to, with their addresses."""
    found = [effect for effect in server.others if isinstance(effect, Connect)]
    server.others = [effect for effect in server.others if not isinstance(effect, Connect)]
    return [(effect.name, effect.address) for effect in found]


def row(name, address):
    return {"name": name, "rank": 1, "address": address}


def receive_server_list(server, *rows):
    server.node.on_list(list(rows), server.time.now)
    server.turn()


def append(*batches):
    message = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=batches, commit=0, published=0, seq=1)
    return from_peer("c", message)


# Peers.


def test_started_server_connects_to_every_other_voter(b):
    assert met(b) == [("a", ""), ("c", "")]


def test_server_connects_to_a_voter_at_its_listed_address(b):
    met(b)
    receive_server_list(b, row("a", "at a"), row("b", "at b"))
    assert met(b) == [("a", "at a")]


def test_candidate_connects_to_voters_of_the_newest_configuration(b):
    """Without `d` there may be no majority of the newest configuration, which our log does not have (P3)."""
    become_candidate(b, "a")
    b.take_sent(Prepare)
    met(b)
    b.receive(promise(b, "a", position(1, 7), NEWER))
    assert met(b) == [("d", "at d")]
    b.wait(DEFAULTS.prepare_again)
    assert "d" in [to for to, _ in b.take_sent(Prepare)]
    assert met(b) == [], "once"


def test_late_message_with_an_old_address_does_not_replace_the_new_address(b):
    receive_server_list(b, row("a", "new"))
    b.receive(append())
    met(b)
    b.receive(from_peer("a", Join(name="a", address="old")))
    assert met(b) == [("a", "old")]
    receive_server_list(b, row("a", "new"))
    assert met(b) == [("a", "new")]


def test_server_does_not_reconnect_to_a_voter_with_an_unchanged_address(b):
    receive_server_list(b, row("a", "at a"))
    met(b)
    receive_server_list(b, row("a", "at a"))
    assert met(b) == []


def test_server_connects_to_the_new_address_of_a_voter(b):
    receive_server_list(b, row("a", "at a"))
    met(b)
    receive_server_list(b, row("a", "elsewhere"))
    assert met(b) == [("a", "elsewhere")]


@pytest.mark.parametrize("replica", ["r-z", ""])
def test_another_replica_with_the_same_name_does_not_replace_a_voter(b, replica):
    receive_server_list(b, {**row("a", "at a"), "replica": "r-a"})
    met(b)
    receive_server_list(b, {**row("a", "elsewhere"), "replica": replica})
    assert met(b) == []


@pytest.mark.parametrize("rows", [[], [{}], ["x"], [None], [row("a", 7)], [row("a", "")], [row("z", "at z")]])
def test_server_connects_only_to_listed_voters_with_valid_addresses(b, rows):
    met(b)
    receive_server_list(b, *rows)
    assert met(b) == []


def test_server_connects_to_a_new_voter_at_its_configured_address(b):
    met(b)
    b.receive(append(make_batch(1, epoch(1, "c"), [entry(NEWER)], 0)))
    b.turn()
    assert met(b) == [("d", "at d")]


def test_server_reconnects_to_a_returning_voter(b):
    one = make_batch(1, epoch(1, "c"), [entry(NEWER)], 0)
    two = make_batch(2, epoch(1, "c"), [entry(config_of(VOTERS))], one.chain)
    three = make_batch(3, epoch(1, "c"), [entry(NEWER)], two.chain)
    for upto, whom in ((1, [("d", "at d")]), (2, []), (3, [("d", "at d")])):
        met(b)
        b.receive(append(*(one, two, three)[:upto]))
        b.turn()
        assert met(b) == whom


def test_address_listed_by_the_reference_takes_precedence_over_the_configured_one(b):
    b.receive(append(make_batch(1, epoch(1, "c"), [entry(NEWER)], 0)))
    b.turn()
    receive_server_list(b, row("d", "elsewhere"))
    b.start()
    b.turn()
    assert ("d", "elsewhere") in met(b)


def test_addresses_of_peers_survive_a_restart(b):
    receive_server_list(b, row("a", "at a"), row("c", "at c"))
    b.start()
    b.turn()
    assert met(b) == [("a", "at a"), ("c", "at c")]


# The reference.


def lists_asked(server, seconds):
    """Return how often it asks for the list in this time."""
    server.others.clear()
    server.wait(seconds)
    return sum(effect.request == ListServers() for effect in server.others if isinstance(effect, AskReference))


def test_server_list_is_requested_often_while_an_address_is_unknown():
    server = Server("b", VOTERS, rank=2, look_up=True)
    assert lists_asked(server, 10 * LIST_RETRY_INTERVAL) >= 8
    receive_server_list(server, row("a", "at a"))
    assert lists_asked(server, 10 * LIST_RETRY_INTERVAL) >= 8, "one is missing still"
    receive_server_list(server, row("a", "at a"), row("c", "at c"))
    assert lists_asked(server, LIST_REFRESH_INTERVAL - 0.1) == 0
    assert lists_asked(server, 0.2) == 1, "a server may come back elsewhere"


def test_server_with_configured_addresses_does_not_request_the_server_list():
    b = Server("b", VOTERS, rank=2)
    assert lists_asked(b, 5.0) == 0


def test_heartbeat_to_the_reference_names_the_coordinator(b):
    establish(b, "a", rank=2)
    heartbeat = Heartbeat("b", "at b", True, 1, 2, "r-b", "c1")
    assert heartbeat in [effect.request for effect in b.others if isinstance(effect, AskReference)]


def test_unchanged_rank_is_not_written_again(b):
    b.node.on_rank(2, b.time.now)
    b.slow_disk = True
    b.turn()
    assert b.unsynced == []


# The broker.


def readies(server):
    """Return the messages to the broker."""
    found = [message for message in server.to_broker if isinstance(message, Ready)]
    server.to_broker.clear()
    return [(message.role, message.epoch) for message in found]


def test_broker_immediately_receives_a_heartbeat_after_a_change_of_coordinator(b):
    readies(b)
    b.receive(append())
    assert readies(b) == [("follower", epoch(1, "c"))]
    b.receive(append())
    assert readies(b) == []
    b.turn(DEFAULTS.heartbeat)
    assert len(readies(b)) == 1


def test_server_remembers_a_limited_number_of_other_servers_that_greet_it(b, monkeypatch):
    monkeypatch.setattr(peer_addresses, "NON_VOTERS_MAX", 2)
    met(b)
    for name in "xyzzx":
        b.receive(from_peer(name, Hello(promised=epoch(0), last=0, nonce=5, name=name, address=f"at {name}")))
    assert [name for name, _address in met(b)] == list("xyzx")
