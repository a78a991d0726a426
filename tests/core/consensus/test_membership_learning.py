"""A learner finds the coordinator, copies its log, and never counts (replication.md §9, M1)."""

import pytest

from coreto.core.consensus.joining import JOIN_INTERVAL, JOIN_RETRY_INTERVAL
from coreto.core.consensus.replica import Role
from coreto.core.effects import Connect
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, Config, RequestKey, make_batch
from coreto.wire.peer import Append, AppendAccepted, Forward, Join, JoinRedirect, JoinRefused, PreVote, PreVoteReply
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import Server, config_of, entry, epoch, from_peer, login, request

VOTERS = ("a", "b", "c")


@pytest.fixture
def x():
    """A server that is not in the genesis."""
    server = Server("x", VOTERS, rank=9)
    server.turn()
    return server


def joins(server):
    return [to for to, _ in server.take_sent(Join)]


def append(*batches, name="c", counter=1, commit=0):
    message = Append(epoch=epoch(counter, name), prev=POSITION_ZERO, batches=batches, commit=commit, published=0, seq=1)
    return from_peer(name, message)


def follow(server, seconds, step=0.1):
    for _ in range(round(seconds / step)):
        server.time.now += step
        server.receive(append())


# Joining.


def test_learner_without_a_coordinator_sends_a_join_request_to_every_known_voter(x):
    assert joins(x) == ["a", "b", "c"]
    x.wait(JOIN_RETRY_INTERVAL + 0.05)
    assert joins(x) == ["a", "b", "c"]


def test_join_request_contains_the_name_and_address_of_the_learner(x):
    message = x.take_sent(Join)[0][1]
    assert (message.name, message.address) == ("x", "at x")


def test_join_request_does_not_name_a_receiver_replica_id(x):
    """The address may belong to another replica now, so the message names none."""
    assert {message.receiver for _, message in x.take_sent(Join)} == {""}


def test_learner_repeats_its_join_request_only_to_the_coordinator(x):
    x.receive(append())
    follow(x, JOIN_RETRY_INTERVAL + 0.1)
    joins(x)
    follow(x, 2 * JOIN_INTERVAL)
    assert set(joins(x)) == {"c"}


LISTED = [
    {"name": "s1", "replica": "r-n1", "address": "at n1"},
    {"name": "a", "replica": "r-a", "address": "at a"},
    {"name": "foreign", "address": "at foreign"},
    {"name": "x", "replica": "r-x", "address": "at x"},
    {"name": "s2", "replica": 7, "address": "at n2"},
    "nonsense",
]
"""Only the first one is a server of ours that `x` does not know yet."""


def test_learner_without_a_coordinator_also_sends_join_requests_to_servers_listed_by_the_reference(x):
    """All voters that the learner knows may have been replaced."""
    x.node.on_list(LISTED, x.time.now)
    joins(x)
    x.wait(JOIN_RETRY_INTERVAL + 0.05)
    assert joins(x) == ["a", "b", "c", "n1"]
    x.receive(append())
    joins(x)
    follow(x, 2 * JOIN_INTERVAL)
    assert set(joins(x)) == {"c"}


def test_voter_does_not_send_a_join_request():
    server = Server("b", VOTERS, rank=2)
    server.receive(append())
    follow(server, 2.0)
    assert joins(server) == []


def test_learner_sends_its_join_request_to_the_reported_coordinator(x):
    joins(x)
    x.receive(from_peer("a", JoinRedirect(replica="r-n", name="n", address="at n")))
    assert joins(x) == ["n"]
    assert Connect("r-n", "n", "at n") in x.others


def test_learner_that_hears_from_a_coordinator_ignores_addresses_of_other_coordinators(x):
    x.receive(append())
    joins(x)
    x.receive(from_peer("a", JoinRedirect(replica="r-n", name="n", address="at n")))
    assert joins(x) == []


def test_newcomer_learns_the_address_of_the_server_that_sends_it_entries(x):
    """The replica at that address cannot answer without knowing the address of the newcomer."""
    x.receive(append(name="n"))
    joins(x)
    x.receive(from_peer("a", JoinRedirect(replica="r-n", name="n", address="at n")))
    assert Connect("r-n", "n", "at n") in x.others
    assert joins(x) == ["n"]


def test_voter_ignores_the_address_of_another_coordinator():
    server = Server("b", VOTERS, rank=2)
    server.receive(from_peer("a", JoinRedirect(replica="r-n", name="n", address="at n")))
    assert joins(server) == []


# Refused.


def test_refused_learner_halts_and_explains_what_to_do(x):
    x.receive(from_peer("c", JoinRefused(rule="name_taken")))
    assert "'x'" in x.halted
    assert "--name" in x.halted


def test_refusal_from_a_server_other_than_the_coordinator_is_ignored(x):
    x.receive(append(name="c"))
    x.receive(from_peer("a", JoinRefused(rule="name_taken")))
    assert x.halted == ""


# As a learner.


def test_learner_copies_and_applies_the_log(x):
    x.receive(append(make_batch(1, epoch(1, "c"), [entry(login(1))], 0), commit=1))
    assert [message.match for _, message in x.take_sent(AppendAccepted)] == [1]
    assert x.node.chat.applied == 1


def test_learner_never_calls_an_election(x):
    x.receive(append())
    x.take_sent(PreVote)
    x.wait(5.0)
    assert (x.take_sent(PreVote), x.plays(Role.FOLLOWER)) == ([], True)


def test_learner_asked_in_an_election_round_answers_that_it_is_not_eligible(x):
    x.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)))
    assert [message.eligible for _, message in x.take_sent(PreVoteReply)] == [False]


def test_status_of_a_learner_gives_learner_as_its_role(x):
    assert x.ask(request("status"))["role"] == "learner"


def test_learner_becomes_a_voter_as_soon_as_it_has_the_configuration_entry(x):
    voters = Config((*config_of(VOTERS).voters, *config_of("x").voters))
    x.receive(append(make_batch(1, epoch(1, "c"), [entry(voters)], 0)))
    joins(x)
    follow(x, 2 * JOIN_INTERVAL)
    assert joins(x) == []
    x.wait(DEFAULTS.suspect_high + 1.0)
    assert {to for to, _ in x.take_sent(PreVote)} == {"a", "b", "c"}


# A voter that was removed while it was down.


def denied(server, *, live):
    """All voters answer its call."""
    server.turn()
    number = server.take_sent(PreVote)[-1][1].round
    for name in "ac":
        answer = PreVoteReply(round=number, rank=1, eligible=True, coordinator_is_alive=live, max_epoch_counter=0)
        server.receive(from_peer(name, answer))


def test_voter_asks_to_rejoin_if_its_peers_hear_from_the_coordinator_but_it_does_not():
    """Its own log still has it as a voter, but the coordinator sends it nothing."""
    server = Server("b", VOTERS, rank=2)
    denied(server, live=True)
    server.turn(0.1)
    assert joins(server) == ["a", "c"]


def test_voter_does_not_send_a_join_request_if_no_server_hears_from_a_coordinator():
    server = Server("b", VOTERS, rank=2)
    denied(server, live=False)
    server.turn(0.1)
    assert joins(server) == []


def test_voter_stops_sending_join_requests_when_it_hears_from_the_coordinator():
    server = Server("b", VOTERS, rank=2)
    denied(server, live=True)
    server.receive(append())
    joins(server)
    follow(server, 2 * JOIN_INTERVAL)
    assert joins(server) == []


# Whole servers.


def test_newcomer_that_knows_only_a_former_voter_becomes_a_learner():
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group["c"].ask(request("login", user="ana"))
    group.servers["x"] = Server("x", ("a",), group.time)
    group.pass_time(2.0)
    assert group["x"].node.chat.applied == group["c"].node.chat.applied
    assert group["x"].ask(request("users", level="local"))["users"] == ["ana"]
    assert group["c"].ask(request("members"))["learners"] == ["x"]


def test_voter_removed_while_it_was_down_becomes_a_learner():
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"a"}
    group["c"].ask(request("remove", name="a"))
    group.pass_time(0.5)
    group.cut = set()
    group.pass_time(4.0)
    assert group["a"].ask(request("status"))["role"] == "learner"
    assert [voter.name for voter in group["a"].node.log.config.voters] == ["b", "c"]


def test_removed_coordinator_is_replaced_immediately():
    """C4: no server waits until it suspects the old coordinator."""
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group["c"].ask(request("remove", name="c"))
    group.pass_time(DEFAULTS.suspect_min / 2)
    assert group.coordinators() in (["a"], ["b"])
    group.pass_time(1.0)
    assert group["c"].ask(request("status"))["role"] == "learner"


def test_learner_forwards_nothing_to_a_coordinator_that_stopped_sending(x):
    """The outcome of a write that was forwarded there would be unknown."""
    x.receive(append())
    x.work(1, request("login", user="ana"), RequestKey(2, 1, 1))
    assert [to for to, _ in x.take_sent(Forward)] == ["c"]
    x.wait(4)
    x.work(2, request("login", user="bia"), RequestKey(2, 2, 1))
    assert x.take_sent(Forward) == []
