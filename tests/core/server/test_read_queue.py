"""Reads wait for their turn, behind consensus and writes (replication.md §8)."""

import random
from operator import itemgetter

import pytest

from coreto.core.server import read_queue
from coreto.wire.envelope import read_reply
from coreto.wire.name_codes import new_code
from coreto.wire.services import TEACHER
from tests.core.server.chat_server import ChatServer
from tests.support.machines import Server, acknowledge, establish, request

HISTORY = request("history", channel="geral", limit=300)
PUBLISH = request("publish", user="ana", channel="geral", message="oi")


@pytest.fixture
def chat_server():
    """Each `HISTORY` takes a whole turn."""
    chat_server = ChatServer()
    send(chat_server, *[("writer", PUBLISH)] * 300)
    chat_server.ask(HISTORY)
    chat_server.replies.clear()
    return chat_server


def send(server, *requests):
    """Run one turn. A sender is a connection's name, or "computer/connection"."""
    server.node.wake(server.time.now)
    for sender, raw in requests:
        computer = sender.rpartition("/")[0] or TEACHER
        server.node.on_request((sender.encode(),), raw, server.time.now, source=computer)
    server.end_turn()


def replies(server, turns=0):
    for _ in range(turns):
        server.turn()
    taken, server.replies = server.replies, []
    return [(reply.route[0].decode(), read_reply(reply.body)[1]) for reply in taken]


def served(server, turns=0):
    return [sender for sender, data in replies(server, turns) if "code" not in data]


def test_write_is_served_ahead_of_a_hundred_queued_reads_without_dropping_any(chat_server):
    send(chat_server, *[("reader", HISTORY)] * 100, ("writer", PUBLISH))
    assert sorted(served(chat_server)) == ["reader", "writer"]
    assert chat_server.node.deadline() <= chat_server.time.now
    assert served(chat_server, turns=99) == ["reader"] * 99
    assert chat_server.node.deadline() > chat_server.time.now


def test_restarted_server_postpones_its_scan_for_active_users_until_a_crowd_has_left(chat_server):
    chat_server.wait(2.0)  # until the tables are on disk, so that the restart applies nothing again
    chat_server.start()
    chat_server.wait(1.0)
    overview = request("places", user="bia")
    send(chat_server, *[("phone", overview)] * 3)
    assert [data.get("active_partial") for _sender, data in replies(chat_server, turns=5)] == [True] * 3
    assert chat_server.ask(overview).get("active_partial")
    chat_server.wait(read_queue.HURRY_SECONDS + 0.1)
    assert "active_partial" not in chat_server.ask(overview)


def test_flood_of_writes_does_not_starve_reads(chat_server):
    send(chat_server, *[("reader", HISTORY)] * 6)
    for _ in range(5):
        chat_server.time.now += 0.005
        send(chat_server, *[("writer", PUBLISH)] * 50)
    assert served(chat_server).count("reader") == 6


@pytest.mark.parametrize(
    ("flood", "modest"),
    [
        (["lab/greedy"] * 50, ("lab/ana", HISTORY)),
        ([f"greedy/{number}" for number in range(50)], ("lab/ana", HISTORY)),
        ([f"{number}/tab" for number in range(50)], ("lab/ana", request("status", level="linear"))),
    ],
    ids=["one connection", "one computer", "one service"],
)
def test_flood_of_reads_from_one_sender_does_not_starve_another_reader(chat_server, monkeypatch, flood, modest):
    monkeypatch.setattr(read_queue, "READS_MAX", 20)
    send(chat_server, *[(sender, HISTORY) for sender in flood], modest)
    assert [data.get("code") for _sender, data in replies(chat_server)].count("overloaded") == 31
    assert "lab/ana" in served(chat_server, turns=1)


@pytest.mark.parametrize("seed", range(5))
def test_pipelined_reads_of_each_connection_are_answered_in_order(chat_server, seed):
    reads = {"history": HISTORY, **{service: request(service, user="ana") for service in ("users", "places")}}
    choice = random.Random(seed).choice
    sent = [(choice(["lab/ana", "lab/bia", "home/caio"]), choice(list(reads))) for _ in range(60)]
    for start in range(0, len(sent), 6):
        send(chat_server, *[(sender, reads[service]) for sender, service in sent[start : start + 6]])
    chat_server.wait(0.06, step=0.001)
    answered = [(reply.route[0].decode(), read_reply(reply.body)[0]) for reply in chat_server.replies]
    by_sender = itemgetter(0)
    assert sorted(answered, key=by_sender) == sorted(sent, key=by_sender)


def test_read_that_has_waited_too_long_is_refused_without_being_computed(chat_server):
    send(chat_server, *[(f"reader{number % 3}", HISTORY) for number in range(10)])
    replies(chat_server)
    spent = chat_server.node.requests.read_queue.seconds_spent
    chat_server.turn(read_queue.WAIT_SECONDS_MAX)
    assert [data["code"] for _sender, data in replies(chat_server)] == ["overloaded"] * 9
    assert chat_server.node.requests.read_queue.seconds_spent == spent
    assert chat_server.ask(HISTORY)["status"] == "OK"


def test_read_without_time_left_is_refused(chat_server):
    chat_server.work(-1, HISTORY, left_ms=0)
    assert [answer.code for answer in chat_server.answers()] == ["overloaded"]


def test_cached_message_that_is_hidden_while_a_read_waits_is_not_shown(chat_server):
    send(chat_server, *[("reader", HISTORY)] * 5)
    send(chat_server, ("teacher", request("moderate", action="hide", user="ana")))
    replies(chat_server)
    _sender, page = replies(chat_server, turns=5)[-1]
    assert {message.get("rule") for message in page["messages"]} == {"message_hidden"}


def test_queued_read_is_refused_if_the_name_becomes_protected(chat_server):
    send(chat_server, *[("lab/spy", HISTORY)] * 5, ("lab/spy", request("history", user="bia")))
    send(chat_server, ("phone/bia", request("protect", user="bia", name_code=new_code())))
    _sender, reply = replies(chat_server, turns=6)[-1]
    assert reply["rule"] == "name_protected"


def test_reads_are_deferred_only_briefly_under_cpu_contention(chat_server):
    chat_server.node.requests.read_queue.is_cpu_contended = True
    send(chat_server, ("reader", HISTORY))
    assert served(chat_server, turns=3) == []
    chat_server.wait(0.15)
    assert served(chat_server) == ["reader"]


def test_linearizable_read_cannot_reuse_a_quorum_check_started_before_it_arrived():
    server = Server("b", ("a", "b", "c"))
    establish(server, "a")
    server.letters.clear()
    send(server, *[("early", request("users"))] * 3)
    first_round, server.letters = server.letters, []
    assert len(first_round) == 2
    send(server, ("late", request("users")))
    server.letters = first_round
    acknowledge(server, "a")
    assert served(server, turns=2) == ["early"] * 3
