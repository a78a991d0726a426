"""A server whose machine gets another address (replication.md §3)."""

import pytest

from coreto.core.effects import AskReference, Connect
from coreto.wire.log import EPOCH_ZERO, Config, Voter
from coreto.wire.peer import Hello
from coreto.wire.services import Heartbeat, RankRequest
from tests.support.machines import Server, from_peer, replica

OLD, NEW = "tcp://10.0.0.5:5601", "tcp://10.0.0.9:5601"


@pytest.fixture
def server():
    made = Server("b", ("a", "b", "c"), rank=2)
    made.turn()
    return made


def test_server_with_a_new_address_sends_it_to_the_reference_and_all_peers(server):
    server.others.clear()
    server.take_sent(Hello)
    server.node.change_address(NEW)
    server.turn()
    told = [effect.request for effect in server.others if isinstance(effect, AskReference)]
    assert [request.address for request in told if isinstance(request, Heartbeat | RankRequest)] == [NEW]
    assert {name: hello.address for name, hello in server.take_sent(Hello)} == {"a": NEW, "c": NEW}


def hello(address):
    return from_peer("a", Hello(promised=EPOCH_ZERO, last=0, nonce=5, name="a", address=address))


def connections(server):
    found = [effect.address for effect in server.others if isinstance(effect, Connect)]
    server.others.clear()
    return found


def test_server_connects_to_the_new_address_that_a_peer_sends_in_its_hello(server):
    config = Config(tuple(Voter(replica(name), name, OLD if name == "a" else "") for name in "abc"))
    server.node.log.config = config
    server.others.clear()
    server.receive(hello(OLD))
    assert connections(server) == []
    server.receive(hello(NEW))
    assert connections(server) == [NEW]
    server.receive(hello(NEW))
    assert connections(server) == []
