"""A server whose log is in a stream (machines/consensus/stream)."""

import msgspec
import pytest

from coreto.core.consensus import stream
from coreto.core.consensus.replica import Role
from coreto.core.consensus.stream import APPEND_RETRY_INTERVAL, STREAM_TIMEOUT
from coreto.core.effects import AppendStream
from coreto.core.settings import DEFAULTS
from coreto.journal.events import RoleChanged
from coreto.texts import Sentence
from coreto.wire.envelope import read_reply
from coreto.wire.log import Noop, make_batch
from coreto.wire.peer import PreVote, PreVoteReply
from tests.support.machines import Server, become_candidate, entry, epoch, from_peer, login, promise, request


@pytest.fixture
def a():
    """The only server of its cluster, which wants to coordinate."""
    server = Server("a", ("a",), rank=1, is_streamed=True)
    server.turn()
    return server


def appended(server):
    """Return the last message that the server has appended."""
    return next(effect for effect in reversed(server.others) if isinstance(effect, AppendStream))


def read(server, place, *batches):
    server.node.on_stream(place, batches, server.time.now)
    server.turn()


def establish(server):
    read(server, 1, *appended(server).batches)


def test_server_becomes_coordinator_when_it_reads_its_first_entry_back_from_the_stream(a):
    assert a.plays(Role.ESTABLISHING)
    establish(a)
    assert a.plays(Role.COORDINATOR)


def test_write_is_answered_when_it_has_been_read_back_from_the_stream(a):
    establish(a)
    assert a.ask(request("login", user="ana")) == {}
    assert appended(a).after == 1
    read(a, 2, *appended(a).batches)
    assert read_reply(a.replies.pop().body)[1]["status"] == "sucesso"


def test_reading_an_entry_from_the_stream_advances_the_lamport_clock(a):
    establish(a)
    read(a, 2, make_batch(2, epoch(9, "b"), [entry(Noop(), 99)], a.node.log.chain_at(1)))
    assert a.node.lamport.value >= 99


def test_entries_missing_from_the_stream_are_appended_again_at_the_same_position(a):
    a.others.clear()
    a.wait(APPEND_RETRY_INTERVAL + 0.1)
    assert appended(a).after == 0


def test_pause_between_appends_of_the_same_entries_doubles_up_to_a_limit(a):
    a.others.clear()
    pauses = []
    for _retry in range(4):
        began = a.time.now
        while not any(isinstance(effect, AppendStream) for effect in a.others):
            a.turn(0.01)
        a.others.clear()
        pauses.append(a.time.now - began)
    assert pauses == pytest.approx([0.2, 0.4, 0.8, 0.8], abs=0.02)


def test_stream_batch_size_grows_while_appends_are_fast_and_shrinks_after_a_stall(a):
    def kilobytes():
        return sum(len(batch.body) for batch in appended(a).batches) // 1000

    establish(a)
    for number in range(60):
        a.ask(request("message", src="ana", dst="bia", message=f"{number:04}" * 1000))
    sizes = []
    for place in range(2, 6):
        read(a, place, *appended(a).batches)
        sizes.append(kilobytes())
    a.wait(1.5)
    sizes.append(kilobytes())
    read(a, 6, *appended(a).batches)
    assert [*sizes, kilobytes()] == [12, 20, 36, 68, 12, 12]  # each limit, and the message that reaches it


def test_new_coordinator_reappends_its_noop_after_its_predecessors_late_stream_entries(a):
    late = make_batch(1, epoch(0, "b"), [entry(login(1), 7)], 0)
    read(a, 1, late)
    assert a.plays(Role.ESTABLISHING)
    again = appended(a)
    assert (again.after, again.batches[0].first) == (1, 2)
    read(a, 2, *again.batches)
    assert a.plays(Role.COORDINATOR)


def test_coordinator_steps_down_if_a_newer_coordinator_has_written_the_next_entry(a):
    establish(a)
    a.ask(request("login", user="ana"))
    read(a, 2, make_batch(2, epoch(9, "b"), [entry(Noop(), 99)], a.node.log.chain_at(1)))
    assert a.plays(Role.FOLLOWER)
    assert a.node.log.last.epoch == epoch(9, "b")


def test_coordinator_steps_down_if_the_stream_does_not_store_its_entries(a):
    establish(a)
    a.ask(request("login", user="ana"))
    a.wait(STREAM_TIMEOUT - 1)
    assert a.plays(Role.COORDINATOR)
    a.wait(1.1)
    assert a.plays(Role.FOLLOWER)


def test_coordinator_resuming_from_a_pause_does_not_step_down_for_a_stream_timeout(a):
    establish(a)
    a.ask(request("login", user="ana"))
    a.turn(STREAM_TIMEOUT + 1)
    assert a.plays(Role.COORDINATOR)


def test_restarted_server_keeps_only_the_entries_that_it_had_read_from_the_stream(a):
    establish(a)
    a.ask(request("login", user="ana"))
    a.wait(DEFAULTS.flush_after)
    assert a.node.log.last.index > 1
    a.start()
    assert (a.node.bookmark.stream_seq, a.node.log.last.index) == (1, 1)


@pytest.mark.parametrize("first", [1, 3])
def test_stream_message_that_does_not_continue_the_log_halts_the_server(a, first):
    establish(a)
    read(a, 2, make_batch(first, epoch(1), [entry(Noop())], 0))
    assert "stream" in a.halted


def test_new_coordinator_reads_all_committed_stream_entries_before_appending():
    server = Server("a", ("a", "b", "c"), rank=3, is_streamed=True)
    become_candidate(server, "b", "c", rank=1)
    server.receive(msgspec.structs.replace(promise(server, "b"), commit=1))
    server.wait(2 * APPEND_RETRY_INTERVAL)
    assert server.plays(Role.ESTABLISHING)
    assert not [effect for effect in server.others if isinstance(effect, AppendStream)]
    read(server, 1, make_batch(1, epoch(0, "b"), [entry(login(1), 7)], 0))
    assert appended(server).after == 1


def test_coordinator_reports_a_stalled_stream_as_its_reason_for_stepping_down(a):
    establish(a)
    a.ask(request("login", user="ana"))
    a.wait(STREAM_TIMEOUT + 0.1)
    assert [event.reason for event in a.events if isinstance(event, RoleChanged) and event.state == "follower"] == [
        "stream_stalled"
    ]


def test_server_that_cannot_read_the_stream_does_not_run_for_coordinator_until_it_can(a):
    establish(a)
    a.node.on_stream_trouble(Sentence("stream_unreachable"), a.time.now)
    a.ask(request("login", user="ana"))
    a.wait(2 * STREAM_TIMEOUT + 5)
    assert a.plays(Role.FOLLOWER)
    a.node.on_stream_trouble(None, a.time.now)
    a.wait(1)
    assert a.plays(Role.ESTABLISHING)


def test_coordinator_steps_down_at_the_next_write_if_nats_is_not_responding(a):
    establish(a)
    a.node.on_stream_trouble(Sentence("stream_silent"), a.time.now)
    a.wait(1)
    assert a.plays(Role.COORDINATOR)
    a.ask(request("login", user="ana"))
    a.wait(1)
    assert a.plays(Role.FOLLOWER)


def test_server_that_cannot_read_the_stream_declares_itself_ineligible_in_a_pre_vote():
    server = Server("a", ("a", "b", "c"), rank=3, is_streamed=True)
    for trouble in (None, Sentence("stream_login")):
        server.node.on_stream_trouble(trouble, server.time.now)
        server.receive(from_peer("b", PreVote(round=1, rank=1, max_epoch_counter=0)))
    assert [answer.eligible for _to, answer in server.take_sent(PreVoteReply)] == [True, False]


def test_coordinator_wakes_up_to_retry_an_append(a):
    assert a.node.replica.deadline() <= a.time.now + APPEND_RETRY_INTERVAL


def test_backlog_is_split_into_messages_within_the_size_limit(monkeypatch):
    monkeypatch.setattr(stream, "MESSAGE_BYTES_MAX", 1)
    a = Server("a", ("a",), rank=1, is_streamed=True)
    a.turn()
    establish(a)
    a.ask(request("login", user="ana"))  # a session, and the login
    assert [(batch.first, batch.last) for batch in appended(a).batches] == [(2, 2)]
    read(a, 2, *appended(a).batches)
    read(a, 3, *appended(a).batches)
    assert read_reply(a.replies.pop().body)[1]["status"] == "sucesso"


def test_message_that_the_stream_delivers_again_is_ignored(a):
    first = appended(a).batches
    read(a, 1, *first)
    read(a, 1, *first)
    assert (a.halted, a.plays(Role.COORDINATOR)) == ("", True)


def test_stream_message_without_entries_halts_the_server(a):
    read(a, 1)
    assert "stream" in a.halted


@pytest.mark.parametrize("problem", sorted(stream.FATAL_PROBLEMS))
def test_server_halts_on_an_unrecoverable_stream_error(a, problem):
    a.node.on_stream_trouble(Sentence(problem), a.time.now)
    a.turn()
    assert a.halted
