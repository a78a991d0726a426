"""Clock, election and services of other roles, requested at a server's own port (protocol.md §2)."""

import pytest

from coreto.core.consensus.replica import Role
from coreto.journal.events import ClockSet
from tests.core.server.chat_server import ChatServer
from tests.support.machines import ROUTE, Server, epoch, request

VOTERS = ("a", "b", "c")


def test_clock_can_be_read_through_the_broker_but_set_only_on_the_servers_own_port():
    """protocol.md §2: through the broker, clients can only read it."""
    chat_server = ChatServer()
    before = chat_server.send("clock")["time"]
    chat_server.work(-1, request("clock", time=5.0))
    assert chat_server.answers()[0].data["status"] == "erro"
    assert chat_server.send("clock")["time"] == before
    assert chat_server.send("clock", time=5.0)["time"] == 5.0
    assert chat_server.send("clock", adjust=2.5)["time"] == 7.5


def test_setting_the_clock_is_recorded_with_the_sender_of_the_request():
    chat_server = ChatServer()
    now = chat_server.send("clock")["time"]
    chat_server.send("clock", time=now - 60.0)
    chat_server.send("clock", adjust=2.5)
    chat_server.send("clock")
    events = [event for event in chat_server.events if isinstance(event, ClockSet)]
    assert [(event.name, round(event.seconds, 3)) for event in events] == [("a", -60.0), ("a", 2.5)]
    assert {event.by for event in events} == {ROUTE[0].hex()}


def test_setting_the_clock_does_not_affect_timers():
    """§1: no rule may depend on the application clock (scenario S23)."""
    chat_server = ChatServer()
    chat_server.send("clock", adjust=86_400.0)
    chat_server.wait(2.0)
    assert chat_server.plays(Role.COORDINATOR)
    assert chat_server.node.replica.promised == epoch(1, "a")


def test_lamport_timestamps_increase_along_the_log():
    """§11 and I13."""
    chat_server = ChatServer()
    chat_server.send("clock", adjust=-86_400.0)
    chat_server.publish("one")
    chat_server.publish("two")
    log = chat_server.node.log
    lamports = [item.lamport for _, item in log.entries(1, log.last.index)]
    assert lamports == sorted(set(lamports))


def test_election_request_from_an_external_program_is_answered_with_ok():
    """E1: the request only makes the server call an election."""
    server = Server("b", VOTERS)
    answer = server.ask(request("election"))
    assert (answer["election"], answer["coordinator"]) == ("OK", "")
    assert server.plays(Role.FOLLOWER)


@pytest.mark.parametrize("service", ["rank", "list", "heartbeat"])
def test_request_meant_for_the_reference_is_refused_with_a_clear_error(service):
    chat_server = ChatServer()
    answer = chat_server.send(service, user="s1")
    assert (answer["status"], answer["code"]) == ("erro", "bad_request")
