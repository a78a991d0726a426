"""From candidate to coordinator: promises and the best log (replication.md §6.2).

Sources: VR Revisited §4.2, Paxos phase 1, Omni-Paxos.
"""

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.core.settings import DEFAULTS
from coreto.wire.log import Batch, Config, Epoch, Noop, Position
from coreto.wire.peer import Append, AppendAccepted, Entries, Fetch, Prepare, Promise, StaleEpoch, TimeoutNow
from tests.core.consensus.log_builders import VOTERS, batch_of, server_with_log
from tests.core.consensus.repairing import rows
from tests.support.machines import (
    Server,
    acknowledge,
    become_candidate,
    config_of,
    epoch,
    establish,
    from_peer,
    login,
    position,
    promise,
)

OLD: Batch = batch_of(1, 1, [Noop(), login(1, "old"), login(2, "older")])
NEW: Batch = batch_of(3, 1, [Noop(), login(1, "new")], name="c")


def entries_of(server, name, *batches, prev=None):
    where = prev or Position(Epoch(0, ""), 0)
    return from_peer(name, Entries(epoch=server.node.replica.promised, prev=where, batches=batches))


def stand_in_epoch_4(server, *voters):
    """A voter promises only an epoch that is newer than its log, such as `NEW`."""
    server.node.election.max_epoch_counter = 3
    return become_candidate(server, *voters)


@pytest.fixture
def b():
    return Server("b", VOTERS)


def test_candidate_stores_its_own_promise_before_it_sends_prepare(b):
    """P1 and D1: set promised, sync, then send PREPARE."""
    b.slow_disk = True
    made = become_candidate(b, "a")
    assert b.take_sent(Prepare) == []
    b.sync()
    assert b.disk.meta["promised"] == tuple(made)
    assert [(to, message.epoch) for to, message in b.take_sent(Prepare)] == [("a", made), ("c", made)]


def test_prepare_message_is_repeated_to_voters_that_have_not_sent_a_promise(b):
    """P6: every 100 ms."""
    become_candidate(b, "a")
    b.take_sent(Prepare)
    b.turn(DEFAULTS.prepare_again)
    assert [to for to, _ in b.take_sent(Prepare)] == ["a", "c"]


def test_candidate_without_promises_from_a_majority_gives_up_after_the_quorum_timeout(b):
    """P6."""
    made = become_candidate(b, "a")
    b.wait(DEFAULTS.quorum_timeout + 0.1)
    assert b.plays(Role.FOLLOWER)
    assert b.node.replica.promised == made
    assert b.entries() == []


def test_candidate_with_promises_from_a_majority_appends_a_noop(b):
    """P4: it appends a noop with its epoch."""
    made = become_candidate(b, "a")
    b.receive(promise(b, "a"))
    assert b.plays(Role.ESTABLISHING)
    assert b.entries() == [Noop()]
    assert b.node.log.last == Position(made, 1)


def test_a_promise_for_a_different_epoch_is_ignored(b):
    """P2: a PROMISE for another epoch or candidate is ignored."""
    become_candidate(b, "a")
    b.receive(msgspec.structs.replace(promise(b, "a"), epoch=epoch(99, "b")))
    assert b.plays(Role.CANDIDATE)


def test_repeated_promise_is_counted_once():
    five = Server("b", "abcde")
    become_candidate(five, "a", "c")
    five.receive(promise(five, "a"), promise(five, "a"))
    assert five.plays(Role.CANDIDATE)
    five.receive(promise(five, "c"))
    assert five.plays(Role.ESTABLISHING)


def test_server_becomes_coordinator_only_after_its_noop_is_committed(b):
    """P5: only then does it announce itself and report itself as coordinator."""
    become_candidate(b, "a")
    b.receive(promise(b, "a"))
    assert b.node.coordinator_name() == ""
    assert b.published == []
    acknowledge(b, "a")
    assert b.plays(Role.COORDINATOR)
    assert b.node.coordinator_name() == "b"
    assert [effect.topic for effect in b.published] == [b"servers"]


def test_candidate_steps_down_if_its_noop_is_not_acknowledged_in_time(b):
    """P6."""
    become_candidate(b, "a")
    b.receive(promise(b, "a"))
    b.wait(DEFAULTS.quorum_timeout + 0.1)
    assert b.plays(Role.FOLLOWER)


def test_candidate_waits_for_its_noop_while_a_voter_copies_the_log():
    """Otherwise the servers would depose each other until the voter has everything."""
    server = server_with_log(rows(epoch(1), *[1] * 10))
    become_candidate(server, "a")
    server.receive(promise(server, "a"))
    made = server.node.replica.promised
    for match in range(1, 11):
        server.turn(DEFAULTS.quorum_timeout * 0.8)
        server.receive(from_peer("a", AppendAccepted(epoch=made, match=match, seq=10**6)))
        assert server.plays(Role.ESTABLISHING), match
    server.receive(from_peer("a", AppendAccepted(epoch=made, match=11, seq=10**6)))
    assert server.plays(Role.COORDINATOR)


def test_candidate_adopts_the_best_log_of_all_servers_that_sent_a_promise():
    """P3 and P4; VR Revisited §4.2: the log of the greatest view, not the longest (scenario S3)."""
    server = server_with_log([OLD])
    stand_in_epoch_4(server, "c")
    server.receive(promise(server, "c", NEW.position))
    assert [(to, message.upto) for to, message in server.take_sent(Fetch)] == [("c", 2)]
    server.receive(entries_of(server, "c", NEW))
    assert server.plays(Role.ESTABLISHING)
    assert server.entries() == [Noop(), login(1, "new"), Noop()]


def test_log_of_a_newer_epoch_is_better_than_a_longer_one():
    """§2: "more up to date" compares epochs first."""
    server = server_with_log([NEW])
    stand_in_epoch_4(server, "a")
    server.receive(promise(server, "a", OLD.position))
    assert server.take_sent(Fetch) == []
    assert server.entries() == [Noop(), login(1, "new"), Noop()]


def test_candidate_waits_until_it_has_received_the_better_log():
    server = server_with_log([OLD])
    become_candidate(server, "c")
    server.receive(promise(server, "c", NEW.position))
    server.turn()
    assert server.plays(Role.CANDIDATE)


def test_candidate_repeats_a_log_fetch_only_after_a_probe_reply_shows_it_was_lost():
    """R1: a probe asks for no entries."""
    server = server_with_log([OLD])
    stand_in_epoch_4(server, "c")
    server.receive(promise(server, "c", NEW.position))
    server.turn(DEFAULTS.prepare_again)
    server.turn(DEFAULTS.prepare_again)
    assert [message.upto for _, message in server.take_sent(Fetch)] == [2, 0, 0]
    server.receive(entries_of(server, "c"), entries_of(server, "c"))
    assert [message.upto for _, message in server.take_sent(Fetch)] == [2]
    server.receive(entries_of(server, "c", NEW))
    assert server.plays(Role.ESTABLISHING)


def test_entries_from_the_wrong_server_or_for_the_wrong_epoch_are_ignored():
    server = server_with_log([OLD])
    become_candidate(server, "c")
    server.receive(promise(server, "c", NEW.position))
    other = entries_of(server, "a", NEW)
    stale = msgspec.structs.replace(entries_of(server, "c", NEW), epoch=epoch(1))
    server.receive(other, stale)
    assert server.plays(Role.CANDIDATE)
    assert server.node.log.last == OLD.position


def test_candidate_gives_up_if_the_fetched_log_does_not_match_the_voters_promise():
    """P4: if the sender of the log follows a newer epoch meanwhile, the candidate gives up and starts again later."""
    server = server_with_log([OLD])
    become_candidate(server, "c")
    server.receive(promise(server, "c", position(3, 2, "c")))
    server.receive(entries_of(server, "c", batch_of(2, 1, [Noop(), login(1, "other")])))
    server.turn()
    assert server.plays(Role.FOLLOWER)


def test_refusal_by_the_server_with_the_best_log_ends_the_candidacy():
    server = server_with_log([OLD])
    become_candidate(server, "c")
    server.receive(promise(server, "c", NEW.position))
    server.receive(from_peer("c", StaleEpoch(promised=epoch(9, "c"))))
    assert server.plays(Role.FOLLOWER)


def test_majority_is_counted_in_the_configuration_of_the_best_log():
    """P3 and scenario S19: not in the candidate's own configuration, which may be old."""
    wider: Config = config_of("abcde")
    best = batch_of(3, 1, [Noop(), wider], name="c")
    server = Server("b", VOTERS)
    stand_in_epoch_4(server, "c")
    server.take_sent(Prepare)
    server.receive(promise(server, "c", best.position, wider))
    assert server.take_sent(Fetch) == []
    assert {to for to, _ in server.take_sent(Prepare)} == {"a", "d", "e"}, "it asks the voters it did not know"
    server.receive(promise(server, "d"))
    assert [to for to, _ in server.take_sent(Fetch)] == ["c"]
    server.receive(entries_of(server, "c", best))
    assert server.plays(Role.ESTABLISHING)
    assert server.node.log.config == wider


def test_server_halts_if_the_best_log_contradicts_a_committed_entry():
    """A4 and D8: it keeps its files."""
    server = server_with_log([OLD], commit=2)
    become_candidate(server, "c")
    server.receive(promise(server, "c", NEW.position))
    server.receive(entries_of(server, "c", NEW, prev=Position(OLD.epoch, 2)))
    assert "would remove entry" in server.halted
    assert server.disk.batches == [OLD]


def test_server_halts_if_the_best_log_is_shorter_than_its_committed_one():
    """An older copy of a disk has taken part in an election (D6). Otherwise there would never be a coordinator."""
    server = server_with_log([OLD], commit=2)
    become_candidate(server, "c")
    server.receive(promise(server, "c", Position(epoch(4, "c"), 1)))
    assert "would remove entry 2" in server.halted


def test_server_sends_its_log_only_to_the_candidate_that_has_its_promise():
    server = server_with_log([OLD])
    server.receive(from_peer("c", Prepare(epoch=epoch(5, "c"), commit=0)))
    server.receive(from_peer("c", Fetch(epoch=epoch(5, "c"), after=1, upto=9)))
    ((to, lent),) = server.take_sent(Entries)
    assert (to, lent.prev) == ("c", position(1, 1))
    assert [item.body for batch in lent.batches for item in batch.entries()] == [login(1, "old"), login(2, "older")]
    server.receive(from_peer("a", Fetch(epoch=epoch(4, "a"), after=0, upto=9)))
    assert server.take_sent(Entries) == []
    assert [message.promised for _, message in server.take_sent(StaleEpoch)] == [epoch(5, "c")]


def test_committing_the_noop_also_commits_the_entries_of_the_old_epoch(b):
    """§12, noop and C1."""
    server = server_with_log([OLD])
    establish(server, "a")
    assert server.node.replica.commit_index == 4


def test_candidate_that_sends_a_promise_for_a_newer_epoch_becomes_a_follower():
    """P2: a server leaves any role when it promises a newer epoch."""
    server = Server("b", VOTERS)
    become_candidate(server, "a")
    server.receive(from_peer("c", Prepare(epoch=epoch(9, "c"), commit=0)))
    assert server.plays(Role.FOLLOWER)
    assert [(to, message.epoch) for to, message in server.take_sent(Promise)] == [("c", epoch(9, "c"))]
    assert server.take_sent(AppendAccepted) == []
    assert server.take_sent(Append) == []


def test_candidate_outside_the_adopted_configuration_commits_the_log_and_steps_down():
    """C4: its noop commits the entries of the log, and then a voter takes over."""
    b = Server("b", VOTERS)
    stand_in_epoch_4(b, "a", "c")
    without = batch_of(3, 1, [Noop(), config_of("ac")], name="c")
    b.receive(promise(b, "c", without.position, config_of("ac")), promise(b, "a"))
    b.receive(entries_of(b, "c", without))
    assert b.plays(Role.ESTABLISHING)
    acknowledge(b, "c", "a")
    assert b.plays(Role.FOLLOWER)
    assert b.node.replica.commit_index == 3
    assert [to for to, _ in b.take_sent(TimeoutNow)] in (["a"], ["c"])


@pytest.mark.parametrize("source_has", ["no entries", "another log"])
def test_candidate_gives_up_if_the_fetched_entries_do_not_extend_its_log(source_has):
    committed = batch_of(1, 1, [Noop()])
    better = batch_of(3, 2, [Noop()], committed.chain, name="c")
    server = server_with_log([committed], commit=1)
    become_candidate(server, "c")
    server.receive(promise(server, "c", better.position))
    if source_has == "no entries":
        server.receive(entries_of(server, "c", prev=committed.position))
    else:
        server.receive(entries_of(server, "c", better, prev=position(2, 1)))
    assert server.plays(Role.FOLLOWER)
    assert server.entries() == [Noop()]


def test_candidate_gives_up_if_the_adopted_log_ends_in_a_newer_epoch():
    server = Server("b", "abc")
    become_candidate(server, "a")
    server.receive(promise(server, "a", NEW.position))
    server.receive(entries_of(server, "a", NEW))
    assert server.plays(Role.FOLLOWER)
    assert (server.disk.batches, server.disk.promised) == ([NEW], NEW.epoch)
