"""The connection between a joined server and the journal of `coreto up`."""

import time
from contextlib import ExitStack

import msgspec
import pytest
import zmq

from coreto.faults.links import Inject, Partition
from coreto.faults.roles import Kill
from coreto.journal.events import Announced, Received
from coreto.launcher.admin.requests import Events, InForce
from coreto.launcher.lab import joined, reporting
from coreto.launcher.lab.joined import JoinedServers
from coreto.launcher.lab.reporting import MESSAGES_PER_REPORT, EventBatch, RemoteClock, Reporting
from coreto.net.owner_secret import OwnerSecret
from coreto.net.request_frames import DELIMITER
from coreto.net.role_commands import PutFaults, decode_command, encode_command
from coreto.net.sockets import connected_socket
from coreto.net.worker import RESUME
from tests.support.sockets import free_address
from tests.support.spinning import watch_pauses
from tests.support.waiting import wait_until

NAME = "away"
OURS, THEIRS = OwnerSecret(b"o" * 32), OwnerSecret(b"t" * 32)
ARRIVE_MS = 3000
ROUNDS = 500
CLASS = 40


class Heard:
    """Records the calls to the supervisor of `coreto up`."""

    def __init__(self):
        self.events = []
        self.marks = []
        self.changes = []

    def on_event(self, event):
        self.events.append(event)

    def on_mark(self, name, number):
        self.marks.append((name, number))

    def on_server_changed(self, name):
        self.changes.append(name)

    def answer(self, question):
        return {"asked": type(question).__name__}


@pytest.fixture
def address():
    return free_address()


@pytest.fixture
def listen(context, launch, address):
    """Starts the journal, and returns it with what its supervisor hears."""

    def listen():
        heard = Heard()
        return launch(JoinedServers(context, [address], None, OURS, {"s1"}, heard)), heard

    return listen


@pytest.fixture
def join(context, launch, address):
    """Starts the reports of a server; its orders are recorded in `orders`."""

    def join(name=NAME, owner=OURS):
        orders: list[bytes] = []
        made = launch(Reporting(context, name, address, None, owner, orders.append))
        made.is_running = True
        return made, orders

    return join


def announced(epoch):
    return Announced(role="server", lane=NAME, name=NAME, rank=4, epoch=epoch)


def test_events_recorded_before_the_connection_arrive_in_order(join, listen):
    server, _orders = join()
    for epoch in range(ROUNDS):
        server.record(announced(epoch))
    _journal, heard = listen()
    wait_until(lambda: len(heard.events) == ROUNDS, "all state events arrived")
    assert [event.epoch for event in heard.events] == list(range(ROUNDS))


def test_supervisor_learns_of_a_joined_server_before_that_server_is_told_it_is_connected(join, listen, monkeypatch):
    order = []
    monkeypatch.setattr(Heard, "on_server_changed", lambda _self, _name: time.sleep(0.2) or order.append("known"))
    server, _orders = join()
    server.on_contact = lambda: order.append("said")
    _journal, heard = listen()
    wait_until(lambda: len(order) == 2, "the server has joined")
    for epoch in (1, 2):
        server.record(announced(epoch))
        wait_until(lambda epoch=epoch: len(heard.events) == epoch, "a later report arrived")
    assert order == ["known", "said"]


def test_event_reporter_thread_sleeps_until_there_are_new_events(join, listen, monkeypatch):
    monkeypatch.setattr("coreto.net.worker.IDLE_SECONDS", 3600)
    _journal, heard = listen()
    server, _orders = join()
    server.record(announced(1))
    wait_until(lambda: heard.events, "the first event")
    monkeypatch.setattr("coreto.launcher.lab.reporting.REPEAT_SECONDS", 3600)
    pauses = watch_pauses(server)
    time.sleep(1.1)
    turns = server.turns
    time.sleep(0.3)
    assert server.turns <= turns + 2
    assert pauses == []
    server.record(announced(2))
    wait_until(lambda: len(heard.events) == 2, "the second event")


def test_server_that_follows_another_first_machine_closes_its_old_socket_and_ends_its_faults(join):
    server, orders = join()
    old_socket = server._socket
    server.send_command(b"127.0.0.2")
    wait_until(lambda: old_socket.closed, "the socket to the former first machine is closed")
    assert orders[:2] == [RESUME, encode_command(PutFaults(()))]


def test_full_event_report_drops_message_traces_but_keeps_state_events(join, listen):
    server, _orders = join()
    for _number in range(MESSAGES_PER_REPORT + ROUNDS):
        server.record(Received(role="server", lane=NAME, peer="s1", kind="append"))
    server.record(announced(1))
    _journal, heard = listen()
    wait_until(lambda: bool(heard.events) and isinstance(heard.events[-1], Announced), "the state event arrived")
    assert len(heard.events) <= MESSAGES_PER_REPORT + 1


def test_events_in_the_name_of_another_role_are_ignored(join, listen):
    server, _orders = join()
    _journal, heard = listen()
    server.record(msgspec.structs.replace(announced(1), lane="s1"))
    server.record(announced(2))
    wait_until(lambda: heard.events, "an event arrived")
    assert [event.epoch for event in heard.events] == [2]


@pytest.mark.parametrize(("name", "owner"), [("s1", OURS), (NAME, THEIRS)], ids=["name of a role here", "other user"])
def test_journal_ignores_a_server_if_its_name_is_taken_or_another_system_user_runs_it(join, listen, name, owner):
    join(name, owner)
    journal, heard = listen()
    join("friend")
    wait_until(lambda: heard.changes, "a server of ours has joined")
    assert heard.changes == ["friend"]
    assert journal.find(name) is None


def test_commands_reach_the_joined_server(join, listen):
    _server, orders = join()
    journal, _heard = listen()
    wait_until(lambda: journal.find(NAME), "it joined")
    order = encode_command(Kill(NAME, "mid-batch"))
    journal.find(NAME).send_command(order)
    wait_until(lambda: orders, "the order arrived")
    assert orders == [order]


def test_joined_server_clears_injected_faults_if_the_launcher_stops_responding(join, listen, monkeypatch):
    monkeypatch.setattr(reporting, "ALONE_SECONDS", 0.2)
    _server, orders = join()
    wait_until(lambda: len(orders) > 1, "the server was freed")
    assert orders[0] == RESUME
    assert decode_command(orders[1]) == PutFaults(())


@pytest.mark.parametrize("question", [Events(5), InForce()])
def test_journal_and_active_faults_can_be_read_without_the_cluster_key(context, listen, address, question):
    listen()
    with connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as anybody:
        anybody.send_multipart([DELIMITER, msgspec.msgpack.encode(question)])
        assert anybody.poll(ARRIVE_MS)
        assert msgspec.msgpack.decode(anybody.recv_multipart()[-1]) == {"asked": type(question).__name__}


def test_simultaneous_requests_from_many_students_are_answered(context, listen, address):
    listen()
    with ExitStack() as stack:
        students = [
            stack.enter_context(connected_socket(context, zmq.DEALER, address, queue_until_connected=True))
            for _ in range(CLASS)
        ]
        for student in students:
            student.send_multipart([DELIMITER, msgspec.msgpack.encode(Events(5))])
        assert all(student.poll(ARRIVE_MS) for student in students)


def test_fault_requests_on_the_open_journal_port_are_ignored(context, listen, address):
    journal, _heard = listen()
    with connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as anybody:
        for request in (Kill("s1"), Inject((Partition("s1", "s2"),)), InForce()):
            anybody.send_multipart([DELIMITER, msgspec.msgpack.encode(request)])
        assert anybody.poll(ARRIVE_MS)
        assert msgspec.msgpack.decode(anybody.recv_multipart()[-1]) == {"asked": "InForce"}
    assert journal.failure is None


def test_clock_difference_from_another_machine_is_measured_by_the_shortest_round_trip(monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1_000.0)
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)
    clock = RemoteClock()
    clock.read(10.0, 1_111.5, 11.0)  # 1 s on its way: 101 s ahead, give or take half a second
    clock.read(20.0, 1_120.005, 20.01)  # 10 ms: 100 s ahead
    corrected = clock.correct(msgspec.structs.replace(announced(1), time=1_050.0))
    assert corrected.time == pytest.approx(1_150.0)


def test_corrected_time_never_decreases():
    clock = RemoteClock()
    first, second = (clock.correct(msgspec.structs.replace(announced(1), time=moment)) for moment in (5.0, 4.0))
    assert first.time == second.time


def test_report_repeated_after_a_long_interruption_is_recorded_once(context, address, listen, monkeypatch):
    monkeypatch.setattr(joined, "REPORT_TIMEOUT", 0.1)
    journal, heard = listen()
    raw = msgspec.Raw(msgspec.json.encode(announced(1)))
    report = msgspec.json.encode(EventBatch(NAME, "life", 1, is_running=True, lines=[raw]))
    with connected_socket(
        context, zmq.DEALER, address, queue_until_connected=True, routing_id=OURS.new_peer_id(address)
    ) as server:
        server.send(report)
        wait_until(lambda: bool(heard.events) and journal.find(NAME) is None, "it came, and was silent for too long")
        server.send(report)
        wait_until(lambda: journal.find(NAME), "it is back")
    assert len(heard.events) == 1


def test_unacknowledged_event_report_is_resent_without_its_message_traces(join, listen, monkeypatch):
    _journal, heard = listen()
    server, _orders = join()
    wait_until(lambda: heard.changes, "the server has joined")
    send = reporting.send

    def narrow_link(socket, frames):
        if b'"append"' not in frames[0]:
            send(socket, frames)

    monkeypatch.setattr(reporting, "send", narrow_link)
    server.record(Received(role="server", lane=NAME, peer="s1", kind="append"))
    server.record(announced(1))
    wait_until(lambda: heard.events, "the state event arrived")
    assert [type(event) for event in heard.events] == [Announced]
