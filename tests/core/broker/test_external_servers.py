"""The broker's table of requests to external servers: each is sent once and gets one answer."""

import pytest

from coreto.core.application_clock import ApplicationClock
from coreto.core.broker import external_servers
from coreto.core.broker.external_servers import PENDING_MAX, ExternalDispatch, SendExternal
from coreto.core.effects import ReplyTo
from coreto.core.settings import DEFAULTS
from coreto.texts import Catalogue
from coreto.wire.envelope import read_reply
from tests.support.machines import request

RAW = request("login", user="ana")
BODY = b"whatever the server says"
BUDGET = DEFAULTS.broker_budget


class Table:
    """The machine, and a number of external servers that take what they are given."""

    def __init__(self, room=1000):
        self.now = 10.0
        self.machine = ExternalDispatch(ApplicationClock(0.0), DEFAULTS, Catalogue("en"))
        self.room = room
        self.sent = []
        self.replies = []

    def request(self, name="x", raw=RAW):
        self.machine.on_request((name.encode(), b""), raw, self.now)
        self.turn()

    def answer(self, number, body=BODY):
        self.machine.on_answer(number, body)
        self.turn()

    def wait(self, seconds):
        self.now += seconds
        self.turn()

    def turn(self):
        """End an iteration as the driver does."""
        self.machine.tick(self.now)
        for effect in self.machine.flush():
            if isinstance(effect, ReplyTo):
                self.replies.append((effect.route[0].decode(), effect.body))
            elif isinstance(effect, SendExternal) and self.room:
                self.room -= 1
                self.sent.append((effect.number, effect.raw))
                self.machine.on_sent(effect.number)

    def reply_codes(self):
        """To whom the broker itself said what."""
        return [(name, read_reply(body)[1]["code"]) for name, body in self.replies]


@pytest.fixture
def table():
    return Table()


def test_request_and_answer_are_passed_on_unchanged(table):
    table.request("ana", RAW)
    assert table.sent == [(1, RAW)]
    table.answer(1)
    assert table.replies == [("ana", BODY)]


def test_each_client_gets_its_own_answer_if_answers_arrive_out_of_order(table):
    for name in "abc":
        table.request(name)
    for number in (3, 1, 2):
        table.answer(number, b"%d" % number)
    assert table.replies == [("c", b"3"), ("a", b"1"), ("b", b"2")]


def test_duplicate_reply_from_an_external_server_is_ignored(table):
    table.request()
    table.answer(1)
    table.answer(1)
    table.wait(2 * BUDGET)
    assert table.replies == [("x", BODY)]


def test_unsolicited_reply_from_an_external_server_is_ignored(table):
    table.answer(7)
    assert table.replies == []


def test_request_to_an_external_server_is_never_resent(table):
    table.request()
    for _ in range(20):
        table.wait(BUDGET / 10)
    assert table.sent == [(1, RAW)]


def test_outcome_is_unknown_if_the_server_does_not_answer(table):
    table.request()
    table.wait(BUDGET - 0.01)
    assert table.replies == []
    table.wait(0.02)
    assert table.reply_codes() == [("x", "unknown")]


def test_error_for_an_unknown_outcome_does_not_advise_repeating_the_request(table):
    table.request()
    table.wait(BUDGET + 0.01)
    ((_name, body),) = table.replies
    sentence = read_reply(body)[1]["description"]
    assert "same id" not in sentence
    assert "read the history before" in sentence


def test_answer_after_the_time_limit_is_ignored(table):
    table.request()
    table.wait(BUDGET + 0.01)
    table.answer(1)
    assert table.reply_codes() == [("x", "unknown")]


def test_request_that_no_server_could_receive_is_refused_and_never_sent():
    table = Table(room=0)
    table.request()
    table.wait(BUDGET + 0.01)
    assert table.reply_codes() == [("x", "no_coordinator")]
    table.room = 5
    table.wait(1.0)
    assert table.sent == []


def test_waiting_request_is_sent_when_a_server_connects():
    table = Table(room=0)
    for name in "ab":
        table.request(name)
    table.wait(1.0)
    table.room = 1
    table.wait(0.1)
    assert [number for number, _ in table.sent] == [1]
    table.room = 5
    table.wait(0.1)
    table.wait(0.1)
    assert [number for number, _ in table.sent] == [1, 2]


def test_broker_timer_is_set_to_the_timeout_of_the_oldest_request(table):
    table.request()
    assert table.machine.deadline() == pytest.approx(table.now + BUDGET)


def test_request_above_the_limit_is_refused_because_of_overload():
    table = Table(room=0)
    for number in range(PENDING_MAX):
        table.machine.on_request((b"%d" % number, b""), RAW, table.now)
    table.request("late")
    assert table.reply_codes() == [("late", "overloaded")]
    table.room = PENDING_MAX + 1
    table.turn()
    assert len(table.sent) == PENDING_MAX


def test_broker_accepts_a_new_request_once_a_pending_one_frees_a_slot():
    table = Table(room=PENDING_MAX)
    for number in range(PENDING_MAX):
        table.machine.on_request((b"%d" % number, b""), RAW, table.now)
    table.turn()
    table.answer(1)
    table.room = 1
    table.request("late")
    assert table.sent[-1] == (PENDING_MAX + 1, RAW)


def test_malformed_request_is_passed_to_the_server(table):
    table.request(raw=b"\xff\xff")
    assert table.sent == [(1, b"\xff\xff")]
    table.wait(BUDGET + 0.01)
    assert table.reply_codes() == [("x", "unknown")]


# Beside our servers.


REQ, NUMBERED = (b"x", b""), (b"x", b"7", b"")


def beside(*clients, is_reachable=True):
    """Which of these clients an external server serves, beside ours."""
    machine = ExternalDispatch(ApplicationClock(0.0), DEFAULTS, Catalogue("en"), is_alone=False)
    return [machine.assign_request((client, b""), RAW, is_reachable=is_reachable) for client in clients]


def test_external_servers_serve_half_of_the_clients_if_our_servers_are_also_connected():
    assert beside(b"a", b"b", b"a", b"c", b"d", b"b", b"c") == [True, False, True, True, False, False, True]


def test_our_servers_serve_all_clients_while_no_external_server_is_connected():
    assert beside(b"a", b"b", b"a", is_reachable=False) == [False] * 3


@pytest.mark.parametrize(
    ("route", "raw"),
    [(NUMBERED, RAW), (REQ, request("history", channel="geral"))],
)
def test_request_using_coreto_extensions_is_not_routed_to_an_external_server(route, raw):
    machine = ExternalDispatch(ApplicationClock(0.0), DEFAULTS, Catalogue("en"), is_alone=False)
    assert not machine.assign_request(route, raw, is_reachable=True)


def test_broker_routes_a_clients_writes_and_history_reads_to_the_same_external_server():
    """The starter client gives each write an id, and reads the history."""
    machine = ExternalDispatch(ApplicationClock(0.0), DEFAULTS, Catalogue("en"), is_alone=False)
    for raw in (
        request("login", user="ana", id="1"),
        request("publish", user="ana", channel="geral", message="oi", id="2"),
        request("history", channel="geral"),
    ):
        assert machine.assign_request(REQ, raw, is_reachable=True)
    assert not machine.assign_request(REQ, request("status"), is_reachable=True), "only our servers have this service"


def test_client_moves_to_our_servers_when_the_external_ones_are_gone():
    machine = ExternalDispatch(ApplicationClock(0.0), DEFAULTS, Catalogue("en"), is_alone=False)
    taken = [machine.assign_request(REQ, RAW, is_reachable=there) for there in (True, False, True)]
    assert taken == [True, False, False]


def test_active_client_stays_with_its_server_when_many_others_connect(monkeypatch):
    monkeypatch.setattr(external_servers, "CLIENTS_MAX", 2)
    assert beside(b"a", b"b", b"c", b"b", b"d", b"b") == [True, False, True, False, False, False]


def test_brokers_table_of_client_to_server_assignments_is_bounded(monkeypatch):
    monkeypatch.setattr(external_servers, "CLIENTS_MAX", 2)
    assert beside(b"a", b"b", b"c", b"d", b"b") == [True, False, True, False, True], "b was forgotten"
