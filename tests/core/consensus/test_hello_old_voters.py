"""A majority elects a coordinator even if one of its servers has missed a change of the voters (replication.md D6)."""

import pytest

from coreto.core.server.handshake import HELLO_RETRY_INTERVAL
from coreto.wire.log import POSITION_ZERO, make_batch
from coreto.wire.peer import Append, Hello, HelloReply, Prepare, PreVote, Promise
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import Server, config_of, entry, epoch, from_peer, position, request


def promote(group, name):
    founders = [voter.name for voter in group["a"].node.log.initial_config.voters]
    group.servers[name] = Server(name, founders, group.time, rank=len(group.servers) + 1, greeted=False)
    group.pass_time(0.5)
    (coordinator,) = group.coordinators()
    group[coordinator].ask(request("promote", name=name))


def voters_of(server):
    return "".join(voter.name for voter in server.node.log.config.voters)


def elects(group):
    group.pass_time(10.0)
    return len(set(group.coordinators()) - group.cut) == 1


@pytest.mark.parametrize("behind", "bc")
def test_two_of_three_voters_elect_a_coordinator_although_one_has_a_stale_voter_list(behind):
    group = ServerGroup("a", greeted=False)
    group.pass_time(0.5)
    promote(group, "b")
    group.deliver()
    promote(group, "c")
    group.cut = {behind}
    group.pass_time(0.1)
    assert {name: voters_of(group[name]) for name in "bc"} == {"b": "abc", "c": "abc", behind: "ab"}
    assert group["a"].node.replica.commit_index == group["a"].node.log.last.index
    group.cut = {"a"}
    group[behind].start()
    assert elects(group)
    assert voters_of(group[behind]) == "abc"


def test_three_of_five_voters_elect_a_coordinator_although_one_has_a_stale_voter_list():
    group = ServerGroup("a", "b", "c", greeted=False)
    group.pass_time(0.5)
    group.cut = {"a"}
    for name in "de":
        promote(group, name)
        group.pass_time(0.1)
    assert (voters_of(group["a"]), voters_of(group["e"])) == ("abc", "abcde")
    group.cut = {"b", "c"}
    group["a"].start()
    assert elects(group)
    assert voters_of(group["a"]) == "abcde"


def accepted(server, name, **fields):
    server.wait(HELLO_RETRY_INTERVAL + 0.1)
    life = server.take_sent(Hello)[-1][1].nonce
    server.receive(from_peer(name, HelloReply(nonce=life, accepted=True, promised=epoch(0), match=0, **fields)))


def change_voters(server, names):
    batch = make_batch(1, epoch(1), [entry(config_of(names))], 0)
    append = Append(epoch=epoch(1), prev=POSITION_ZERO, batches=(batch,), commit=0, published=0, seq=1)
    server.receive(from_peer("a", append))


def test_server_starts_an_election_once_a_membership_change_gives_its_hello_a_majority():
    c = Server("c", "ab", rank=3, greeted=False)
    accepted(c, "a")
    change_voters(c, "abc")
    c.wait(3.0)
    assert {to for to, _ in c.take_sent(PreVote)} == {"a", "b"}


@pytest.mark.parametrize(
    ("last", "voters", "promises"),
    [(position(1, 2), "abc", 1), (position(1, 2), "abcd", 0), (position(1, 1), "abc", 0)],
    ids=["majority of a better log", "half of a better log", "majority of an equal log"],
)
def test_server_uses_a_peers_voter_list_only_if_that_peers_log_is_more_up_to_date(last, voters, promises):
    b = Server("b", "abc", rank=2)
    change_voters(b, "ab")
    b.greeted = False
    b.start()
    accepted(b, "c", last=last, config=config_of(voters))
    b.wait(1.0)
    b.receive(from_peer("c", Prepare(epoch=epoch(5, "c"), commit=0)))
    assert len(b.take_sent(Promise)) == promises


def test_server_sends_hello_to_voters_it_learns_about_from_a_more_up_to_date_peer():
    a = Server("a", "abc", rank=1, greeted=False)
    accepted(a, "d", last=position(1, 3), config=config_of("abcde"))
    a.wait(HELLO_RETRY_INTERVAL)
    assert {to for to, _ in a.take_sent(Hello)} == {"b", "c", "e"}
