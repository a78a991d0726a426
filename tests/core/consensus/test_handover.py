"""A coordinator hands over to a server of higher rank that has returned (replication.md §6.5)."""

import pytest

from coreto.core.consensus.handover import (
    DELAY_MAX,
    DELAY_RESET_AFTER,
    LAG_MAX,
    REQUEST_INTERVAL,
    HandoverSource,
    HandoverTarget,
)
from coreto.core.consensus.replica import Role
from coreto.core.settings import DEFAULTS, Settings
from coreto.wire.log import POSITION_ZERO, RequestKey
from coreto.wire.peer import Append, HandoverRequest, Prepare, StaleEpoch, TimeoutNow
from tests.core.consensus.coordinator import Coordinator
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import Server, answer_pings, become_candidate, epoch, establish, from_peer, request

VOTERS = ("a", "b", "c")
STABLE = DEFAULTS.stable


# The target alone.


@pytest.fixture
def target():
    """Its log has kept up since second 0."""
    made = HandoverTarget(DEFAULTS, 0.0)
    made.on_append(0.0, is_caught_up=True)
    return made


def test_server_of_higher_rank_requests_a_handover_after_its_log_has_kept_up_long_enough(target):
    assert not target.take_due_request(STABLE - 0.1)
    assert target.take_due_request(STABLE)


def test_handover_request_is_repeated_after_a_wait(target):
    assert target.take_due_request(STABLE)
    assert not target.take_due_request(STABLE + REQUEST_INTERVAL / 2)
    assert target.take_due_request(STABLE + REQUEST_INTERVAL)


def test_falling_behind_restarts_the_wait_before_a_handover(target):
    target.on_append(5.0, is_caught_up=False)
    target.on_append(6.0, is_caught_up=True)
    assert not target.take_due_request(STABLE + 5.0)
    assert target.take_due_request(STABLE + 6.0)


def test_change_of_coordinator_restarts_the_wait_before_a_handover(target):
    target.on_new_coordinator()
    assert not target.take_due_request(STABLE)
    assert target.deadline() == float("inf")


def test_server_with_preemption_turned_off_does_not_request_a_handover():
    target = HandoverTarget(Settings(preempt=False), 0.0)
    target.on_append(0.0, is_caught_up=True)
    assert not target.take_due_request(1000.0)
    assert target.deadline() == float("inf")


def test_handover_delay_doubles_after_each_short_term_as_coordinator_up_to_a_limit(target):
    """H4."""
    required = [target.delay]
    for _ in range(6):
        target.on_elected(0.0)
        required.append(target.delay)
    assert required[:3] == [STABLE, 2 * STABLE, 4 * STABLE]
    assert required[-1] == DELAY_MAX


def test_handover_delay_is_reset_once_after_a_long_term_as_coordinator(target):
    target.on_elected(0.0)
    assert not target.reset_delay_if_due(DELAY_RESET_AFTER - 0.1)
    assert target.reset_delay_if_due(DELAY_RESET_AFTER)
    assert target.delay == STABLE
    assert not target.reset_delay_if_due(DELAY_RESET_AFTER + 1.0)


def test_failed_handover_doubles_the_wait_before_the_next_handover(target):
    target.on_candidacy_failed()
    assert target.delay == 2 * STABLE


def test_stored_wait_before_a_handover_is_used_after_a_restart():
    assert HandoverTarget(DEFAULTS, 80.0).delay == 80.0
    assert HandoverTarget(DEFAULTS, 0.0).delay == STABLE


# The coordinator alone.


@pytest.fixture
def source():
    """It has coordinated since second 0, long enough at second 100."""
    return HandoverSource(DEFAULTS, 0.0)


def test_coordinator_refuses_a_handover_right_after_its_election(source):
    """H2."""
    source.start_if_allowed("r-c", 0, DEFAULTS.min_tenure - 0.1)
    assert source.successor == ""
    source.start_if_allowed("r-c", 0, DEFAULTS.min_tenure)
    assert source.successor == "r-c"


def test_handover_to_a_server_that_lacks_many_entries_is_refused(source):
    source.start_if_allowed("r-c", LAG_MAX + 1, 100.0)
    assert source.successor == ""
    source.start_if_allowed("r-c", LAG_MAX, 100.0)
    assert source.successor == "r-c"


def test_only_one_handover_is_accepted_at_a_time(source):
    source.start_if_allowed("r-c", 0, 100.0)
    source.start_if_allowed("r-d", 0, 100.0)
    assert source.successor == "r-c"


def test_next_coordinator_is_told_to_take_over_only_when_it_has_the_whole_log(source):
    source.start_if_allowed("r-c", 2, 100.0)
    assert [source.take_due_timeout_now(match, 7) for match in (5, 7, 7)] == [False, True, False]


def test_second_handover_to_a_server_is_refused_for_a_while_if_the_first_one_failed(source):
    """H2, and scenario S34: commands are accepted again."""
    source.start_if_allowed("r-c", 0, 100.0)
    source.cancel_if_overdue(100.0 + DEFAULTS.yield_time)
    assert source.successor == ""
    source.start_if_allowed("r-c", 0, 102.0)
    assert source.successor == ""
    source.start_if_allowed("r-d", 0, 102.0)
    assert source.successor == "r-d", "others may ask"
    source.cancel_if_overdue(200.0)
    source.start_if_allowed("r-c", 0, 200.0)
    assert source.successor == "r-c"


# In servers.


def heartbeat(rank=1, *, commit=0, counter=1):
    message = Append(
        epoch=epoch(counter, "a"), prev=POSITION_ZERO, batches=(), commit=commit, published=0, seq=1, rank=rank
    )
    return from_peer("a", message)


def follow(server, seconds, step=0.1, **changes):
    for _ in range(round(seconds / step)):
        server.time.now += step
        server.receive(heartbeat(**changes))
        answer_pings(server, "a")


def asks(server):
    return [to for to, _ in server.take_sent(HandoverRequest)]


def test_follower_of_higher_rank_requests_a_handover():
    server = Server("b", VOTERS, rank=2)
    follow(server, STABLE - 0.5)
    assert asks(server) == []
    follow(server, 1.0)
    assert asks(server) == ["a"]


def test_new_epoch_restarts_the_wait_before_a_follower_requests_a_handover():
    server = Server("b", VOTERS, rank=2)
    follow(server, STABLE - 0.5)
    follow(server, 1.0, counter=2)
    assert asks(server) == []


def test_follower_of_lower_rank_does_not_request_a_handover():
    server = Server("b", VOTERS, rank=2)
    follow(server, STABLE + 5.0, rank=3)
    assert asks(server) == []


def test_follower_that_lacks_committed_entries_does_not_request_a_handover():
    server = Server("b", VOTERS, rank=2)
    follow(server, STABLE + 5.0, commit=1)
    assert asks(server) == []


def test_learner_of_higher_rank_does_not_request_a_handover():
    server = Server("x", VOTERS, rank=9)
    follow(server, STABLE + 5.0)
    assert asks(server) == []


def test_removed_server_of_higher_rank_does_not_request_a_handover():
    server = Coordinator("c", VOTERS)
    server.change("remove", "c")
    server.settle()
    follow(server, 2 * STABLE + 5.0, rank=0, counter=2)
    assert asks(server) == []


@pytest.fixture
def lead():
    """It has coordinated long enough to hand over."""
    made = Coordinator("b", VOTERS)
    made.pass_time(DEFAULTS.min_tenure + 0.2)
    return made


def ask(lead, name="c", counter=1):
    return from_peer(name, HandoverRequest(epoch=epoch(counter, "b"), last=lead.node.log.last))


def test_coordinator_hands_over_to_a_follower_with_the_whole_log(lead):
    lead.receive(ask(lead))
    assert [(to, message.epoch) for to, message in lead.take_sent(TimeoutNow)] == [("c", epoch(1, "b"))]


def test_coordinator_does_not_accept_commands_during_a_handover(lead):
    """Scenario S34."""
    lead.receive(ask(lead))
    before = lead.node.log.last.index
    lead.work(1, request("login", user="ana"), RequestKey(99, 1, 1))
    assert lead.node.log.last.index == before
    lead.pass_time(DEFAULTS.yield_time + 0.2)
    assert lead.node.log.last.index == before + 1


def test_handover_waits_until_the_next_coordinator_has_the_whole_log(lead):
    lead.alive = {"a"}
    lead.work(1, request("login", user="ana"), RequestKey(99, 1, 1))
    lead.settle()
    lead.receive(ask(lead))
    assert lead.take_sent(TimeoutNow) == []
    lead.alive = {"a", "c"}
    lead.turn(DEFAULTS.heartbeat)
    lead.settle()
    assert [to for to, _ in lead.take_sent(TimeoutNow)] == ["c"]


@pytest.mark.parametrize(("name", "counter"), [("x", 1), ("c", 7)], ids=["no voter", "another epoch"])
def test_handover_request_from_an_unknown_server_or_for_an_old_epoch_is_ignored(lead, name, counter):
    lead.receive(ask(lead, name, counter))
    assert lead.take_sent(TimeoutNow) == []
    assert lead.node.replica.accepts_commands


def test_server_that_is_told_to_take_over_becomes_a_candidate():
    """H3: voters answer although their coordinator is alive."""
    server = Server("b", VOTERS, rank=2)
    server.receive(heartbeat())
    server.receive(from_peer("a", TimeoutNow(epoch=epoch(1, "a"))))
    assert server.plays(Role.CANDIDATE)
    assert {message.handover for _, message in server.take_sent(Prepare)} == {True}


@pytest.mark.parametrize(("name", "counter"), [("c", 1), ("a", 2)], ids=["not the coordinator", "another epoch"])
def test_order_to_take_over_from_the_wrong_server_or_epoch_is_ignored(name, counter):
    server = Server("b", VOTERS, rank=2)
    server.receive(heartbeat())
    server.receive(from_peer(name, TimeoutNow(epoch=epoch(counter, "a"))))
    assert server.plays(Role.FOLLOWER)


# What is kept on disk.


def test_doubled_wait_before_a_handover_survives_a_crash():
    """H4: otherwise a crash would reset the wait."""
    server = Server("b", VOTERS)
    establish(server, "a")
    server.turn()
    assert server.disk.meta["stable"] == (2 * STABLE,)
    server.start()
    server.node.on_rank(9, server.time.now)
    follow(server, STABLE + 2.0, counter=2)
    assert asks(server) == []
    follow(server, STABLE, counter=2)
    assert set(asks(server)) == {"a"}


def test_wait_before_a_handover_keeps_doubling_across_restarts():
    server = Server("b", VOTERS)
    for factor in (2, 4, 8):
        establish(server, "a")
        server.turn()
        assert server.disk.meta["stable"] == (factor * STABLE,)
        server.start()


def test_doubled_wait_after_a_failed_handover_is_stored():
    server = Server("b", VOTERS, rank=2)
    server.receive(heartbeat())
    server.receive(from_peer("a", TimeoutNow(epoch=epoch(1, "a"))))
    server.wait(DEFAULTS.quorum_timeout + 0.2)
    assert server.plays(Role.FOLLOWER)
    assert server.disk.meta["stable"] == (2 * STABLE,)


def test_wait_before_a_handover_stays_the_same_if_an_ordinary_candidacy_fails():
    server = Server("b", VOTERS)
    become_candidate(server, "a", "c")
    server.receive(from_peer("a", StaleEpoch(promised=epoch(9))))
    server.turn()
    assert server.plays(Role.FOLLOWER)
    assert "stable" not in server.disk.meta


def test_default_wait_before_a_handover_is_stored_only_once():
    lead = Coordinator("b", VOTERS)
    lead.sleep(DELAY_RESET_AFTER)
    assert lead.disk.meta["stable"] == (STABLE,)
    lead.slow_disk = True
    lead.pass_time(1.0)
    assert [persist.meta for persist in lead.unsynced if ("stable", (STABLE,)) in persist.meta] == []


def test_coordinator_hands_over_to_a_returning_server_of_higher_rank_and_no_write_is_lost():
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"c"}
    group.pass_time(4.0)
    assert group["b"].plays(Role.COORDINATOR)
    group["b"].ask(request("login", user="ana"))
    group.cut = set()
    group.pass_time(3.0)
    assert group.coordinators() == ["b"], "it follows first"
    group.pass_time(2 * STABLE + 2.0)
    assert group.coordinators() == ["c"]
    assert group["c"].ask(request("users", level="local"))["users"] == ["ana"]


@pytest.mark.parametrize("stable", [STABLE, DELAY_MAX])
def test_long_wait_before_a_handover_delays_neither_writes_nor_an_election(stable):
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"c"}
    group.pass_time(4.0)
    group["c"].disk.meta["stable"] = (stable,)
    group["c"].start()
    group["c"].node.on_rank(3, group.time.now)
    group.cut = set()
    group.pass_time(3.0)
    assert group.coordinators() == ["b"]
    assert group["b"].node.replica.accepts_commands
    group.cut = {"b"}
    group.pass_time(DEFAULTS.suspect_high + 2 * DEFAULTS.call_round)
    assert group["c"].node.replica.accepts_commands
