"""A started server sends HELLO to the voters, and takes part in elections once a majority accepts it (replication.md
§3, D6)."""

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.core.server.handshake import HELLO_RETRY_INTERVAL
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, make_batch
from coreto.wire.peer import (
    Append,
    AppendAccepted,
    HandoverRequest,
    Hello,
    HelloReply,
    Prepare,
    PreVote,
    PreVoteReply,
    Promise,
    TimeoutNow,
)
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import (
    Server,
    become_candidate,
    config_of,
    entry,
    epoch,
    establish,
    from_peer,
    login,
    promise,
    request,
)

VOTERS = ("a", "b", "c")


@pytest.fixture
def b():
    """The middle one of three servers, before its HELLO is accepted."""
    return Server("b", VOTERS, rank=2, greeted=False)


def hellos(server):
    return [to for to, _ in server.take_sent(Hello)]


def life_of(server):
    server.wait(DEFAULTS.prepare_again + 0.05)
    return server.take_sent(Hello)[-1][1].nonce


def answer(name, life, *, known=True, promised=0, match=0):
    return from_peer(name, HelloReply(nonce=life, accepted=known, promised=epoch(promised), match=match))


def append(*batches, counter=1):
    message = Append(epoch=epoch(counter, "c"), prev=POSITION_ZERO, batches=batches, commit=0, published=0, seq=1)
    return from_peer("c", message)


# Taking part.


def test_started_server_sends_hello_to_every_other_voter(b):
    b.turn()
    assert hellos(b) == ["a", "c"]


def test_hello_contains_the_state_of_the_disk_at_startup(b):
    b.receive(answer("c", life_of(b)))
    b.receive(append(make_batch(1, epoch(1, "c"), [entry(login(1))], 0), counter=4))
    b.start()
    b.turn()
    hello = b.take_sent(Hello)[0][1]
    assert (hello.promised, hello.last, hello.incarnation) == (epoch(4, "c"), 1, 2)


def test_hello_is_repeated_to_voters_that_do_not_answer(b):
    life = life_of(b)
    b.receive(answer("a", life))
    hellos(b)
    b.wait(HELLO_RETRY_INTERVAL + 0.1)
    assert set(hellos(b)) == {"c"}


def test_coordinator_sends_hello_to_a_voter_that_does_not_answer():
    """A server whose log is older than our membership does not know our address."""
    b = Server("b", VOTERS, rank=3)
    establish(b, "a", "c", rank=3)
    hellos(b)
    for _ in range(round((DEFAULTS.quorum_timeout + HELLO_RETRY_INTERVAL) / DEFAULTS.heartbeat) + 2):
        b.turn(DEFAULTS.heartbeat)
        b.receive(
            *(
                from_peer("a", AppendAccepted(epoch=m.epoch, match=0, seq=m.seq))
                for to, m in b.take_sent(Append)
                if to == "a"
            )
        )
    assert set(hellos(b)) == {"c"}


def test_candidate_sends_hello_to_voters_that_have_not_sent_a_promise():
    patient = msgspec.structs.replace(DEFAULTS, quorum_timeout=2 * HELLO_RETRY_INTERVAL)
    b = Server("b", ("a", "b", "c", "d"), rank=2, settings=patient)
    become_candidate(b, "a", "c", rank=2)
    hellos(b)
    b.receive(promise(b, "c"))
    b.wait(HELLO_RETRY_INTERVAL)
    assert b.plays(Role.CANDIDATE)
    assert set(hellos(b)) == {"a", "d"}


def test_server_does_not_call_an_election_before_a_majority_accepts_its_hello(b):
    b.wait(3.0)
    assert b.take_sent(PreVote) == []
    b.receive(answer("a", life_of(b)))
    assert [to for to, _ in b.take_sent(PreVote)] == ["a", "c"]


def test_server_does_not_send_a_promise_before_a_majority_accepts_its_hello(b):
    prepare = from_peer("a", Prepare(epoch=epoch(3), commit=0))
    b.receive(prepare)
    assert (b.take_sent(Promise), b.node.replica.promised.counter) == ([], 0)
    b.receive(answer("a", life_of(b)), prepare)
    assert len(b.take_sent(Promise)) == 1


def test_server_answers_election_messages_even_before_its_hello_is_accepted(b):
    call = from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0))
    b.receive(call)
    life = life_of(b)
    b.receive(answer("a", life))
    b.receive(call)
    assert [(message.eligible, message.rank) for _, message in b.take_sent(PreVoteReply)] == [(True, 2), (True, 2)]


@pytest.mark.parametrize("is_accepted", [True, False])
def test_append_waits_until_the_coordinator_has_accepted_the_hello(is_accepted):
    server = Server("b", "abcde", rank=2, greeted=False)
    life = life_of(server)
    server.receive(answer("a", life), append(make_batch(1, epoch(1, "c"), [entry(login(1))], 0)))
    assert (server.take_sent(AppendAccepted), server.disk.batches, hellos(server)) == ([], [], ["c"])
    server.receive(answer("c", life, known=is_accepted))
    assert [message.match for _, message in server.take_sent(AppendAccepted)] == ([1] if is_accepted else [])


def test_server_acknowledged_only_by_the_coordinator_replicates_but_refuses_a_handover():
    server = Server("b", "abcde", rank=2, greeted=False)
    server.receive(answer("c", life_of(server)))
    for _ in range(round(1.5 * DEFAULTS.stable / 0.1)):
        server.receive(append())
        server.turn(0.1)
    server.receive(from_peer("c", TimeoutNow(epoch=epoch(1, "c"))))
    assert server.take_sent(AppendAccepted)
    assert (server.take_sent(HandoverRequest), server.take_sent(Prepare)) == ([], [])


def test_server_does_not_call_an_election_if_only_one_of_four_peers_accepts_its_hello():
    server = Server("b", "abcde", rank=2, greeted=False)
    life = life_of(server)
    server.receive(answer("a", life))
    assert server.take_sent(PreVote) == []
    server.receive(answer("d", life))
    assert server.take_sent(PreVote) != []


def test_more_voters_must_accept_the_hello_after_the_cluster_grows(b):
    b.receive(answer("a", life_of(b)))
    b.receive(append(make_batch(1, epoch(1, "c"), [entry(config_of("abcd"))], 0)))
    b.receive(from_peer("a", Prepare(epoch=epoch(5), commit=0, handover=True)))
    assert b.take_sent(Promise) == []


def test_single_voter_needs_no_answer_to_its_hello():
    server = Server("a", ("a",), rank=1, greeted=False)
    server.turn()
    server.turn()
    assert server.plays(Role.COORDINATOR)


def test_learner_regularly_sends_hello_to_the_voters():
    """It may have become a voter before it learns of that."""
    server = Server("x", VOTERS, greeted=False)
    server.wait(2 * HELLO_RETRY_INTERVAL + 0.1)
    assert hellos(server) == [*VOTERS] * 3


def test_answer_to_the_hello_of_an_earlier_run_is_ignored(b):
    """The answer neither accepts nor contradicts the current run."""
    life = life_of(b)
    b.receive(answer("a", life + 1), answer("c", life + 1, known=False, promised=9, match=9))
    assert (b.take_sent(PreVote), b.halted) == ([], "")


# Refused servers.


def test_server_with_an_outdated_copy_of_its_disk_halts_and_explains_what_to_do(b):
    b.receive(answer("a", life_of(b), known=False, promised=7, match=12))
    assert "epoch 7 and stored 12 entries" in b.halted
    assert "coreto reset" in b.halted


def test_server_halts_if_a_peer_remembers_newer_data_than_the_server_has_on_disk(b):
    life = life_of(b)
    b.receive(answer("a", life), answer("c", life, known=False, promised=7, match=12))
    assert b.halted


def test_halted_server_sends_nothing(b):
    b.receive(answer("a", life_of(b), known=False, promised=7, match=12))
    b.letters.clear()
    b.receive(append())
    assert b.letters == []


def put_back(group, name, batches, meta, incarnation):
    """Stop a server, and replace its folder by an older copy."""
    disk = group[name].disk
    disk.batches, disk.meta, disk.incarnation = list(batches), dict(meta), incarnation
    group[name].start()


def test_older_copy_of_a_data_folder_is_detected():
    """Scenario S31: the copy was made in this run, and the server has acknowledged more since."""
    group = ServerGroup(*VOTERS, greeted=False)
    group.pass_time(0.5)
    disk = group["a"].disk
    copy = list(disk.batches), dict(disk.meta), disk.incarnation
    group["c"].node.on_request((b"x", b""), request("login", user="ana"), group.time.now)
    group.pass_time(0.5)
    put_back(group, "a", *copy)
    group.pass_time(0.5)
    assert "coreto reset" in group["a"].halted


def test_unchanged_folder_is_accepted_after_a_restart():
    group = ServerGroup(*VOTERS, greeted=False)
    group.pass_time(0.5)
    group["a"].start()
    group.pass_time(0.5)
    assert group["a"].halted == ""
    assert group["a"].node.coordinator_name() == "c"


# Writes.


def test_state_of_a_peer_is_remembered_without_an_extra_disk_write():
    """§3: written with the next batch."""
    b = Server("b", VOTERS)
    establish(b, "a")
    b.slow_disk = True
    b.receive(from_peer("a", Hello(promised=epoch(0), last=0, nonce=5)))
    assert b.unsynced == []


def test_remembered_state_of_peers_is_stored_with_the_next_disk_write():
    b = Server("b", VOTERS)
    establish(b, "a")
    b.receive(from_peer("a", Hello(promised=epoch(0), last=0, nonce=5)))
    b.ask(request("login", user="ana"))
    assert b.disk.meta["peer r-a"][:2] == (1, 5)


def test_server_stores_the_promises_and_acknowledgements_of_its_peers():
    """The values that a later run is compared with."""
    b = Server("b", VOTERS)
    b.receive(*(from_peer(name, Hello(promised=epoch(0), last=0, nonce=5)) for name in "ac"))
    made = establish(b, "a", "c")
    b.receive(from_peer("a", AppendAccepted(epoch=made, match=1, seq=10**6)))
    b.ask(request("login", user="ana"))
    assert b.disk.meta["peer r-a"] == (1, 5, *made, 1)
