"""A paused role keeps a limited number of messages, and ZeroMQ's queue does not fill."""

import subprocess
import time

import pytest
import zmq

from coreto.net import backlog, sockets
from coreto.net.tcp_throttle import can_throttle, is_queue_limit_safe
from coreto.net.worker import Worker
from tests.support.program import END_SECONDS, PYTHON
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

HEARTBEAT_MS = 20


class Paused(Worker):
    def open(self):
        self.heard = []
        self.socket = self.listen(sockets.bound_socket(self._context, zmq.ROUTER, (), "", from_clients=True))
        self.socket.heartbeat_ivl = HEARTBEAT_MS
        self.hosts = self.track_client_hosts(self.socket)
        self.address = f"tcp://127.0.0.1:{self.socket.bind_to_random_port('tcp://127.0.0.1')}"
        self.pause()

    def turn(self, ready, now):
        self.heard += [(self.hosts.address_of(name), int(body)) for name, body in self.receive(self.socket, 64)]


def flood_and_leave():
    worker, numbers = Paused("paused", sockets.make_context()), range(sockets.QUEUE_MESSAGES + 100)
    worker.start()
    with zmq.Context() as context, context.socket(zmq.DEALER) as client:
        client.connect(worker.address)
        for number in numbers:
            client.send(b"%d" % number)
        time.sleep(10 * HEARTBEAT_MS / 1000)
    time.sleep(10 * HEARTBEAT_MS / 1000)  # heartbeats go to the closed connection
    assert worker.heard == []
    worker.resume()
    wait_until(lambda: worker.heard, "it reads again")
    worker.stop()
    assert worker.join()


def test_process_survives_a_client_that_floods_a_paused_role_and_leaves():
    command = [PYTHON, "-m", "tests.net.test_backlog"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=END_SECONDS, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    ("limit", "value", "kept"),
    [
        ("MESSAGES_MAX", 100, [0, 500, *range(1, 100)]),
        ("BYTES_MAX", 100 * (2 * backlog.FRAME_OVERHEAD + 8), [*range(100)]),
    ],
)
def test_full_backlog_keeps_the_oldest_messages_and_delivers_them_on_resume(
    context, launch, monkeypatch, limit, value, kept
):
    read, read_one = [], backlog.Backlog.read_one
    monkeypatch.setattr(backlog.Backlog, "read_one", lambda self: read.append(read_one(self)))
    monkeypatch.setattr(backlog, limit, value)
    worker = launch(Paused("paused", context))
    with context.socket(zmq.DEALER) as flooder, context.socket(zmq.DEALER) as other:
        for client, numbers in ((flooder, range(500)), (other, [500])):
            client.connect(worker.address)
            for number in numbers:
                client.send(b"%03d" % number)
            wait_until(lambda last=numbers[-1]: len(read) > last, "the socket is read")
        worker.resume()
        wait_until(lambda: len(worker.heard) >= len(kept), "the backlog is delivered")
        flooder.send(b"999")
        wait_until(lambda: len(worker.heard) > len(kept), "a new message follows")
    assert worker.heard == [("127.0.0.1", number) for number in (*kept, 999)]


def test_connection_with_a_complete_message_in_the_backlog_is_not_suspected_of_flooding(context):
    with context.socket(zmq.PULL) as socket, context.socket(zmq.PUSH) as client:
        client.connect(f"tcp://127.0.0.1:{socket.bind_to_random_port('tcp://127.0.0.1')}")
        client.send(b"first")
        client.send(b"second")
        kept = backlog.Backlog(socket, None)
        wait_until(lambda: socket.poll(0), "the first message arrives")
        suspects = {backlog.connection_of(socket.recv(copy=False)), 9999}
        wait_until(lambda: socket.poll(0), "the second message arrives")
        kept.fill()
        assert (kept.pop_messages(10, suspects), suspects) == ([[b"second"]], {9999})


class Throttled(Worker):
    def open(self):
        self.heard = {}
        addresses = ["tcp://127.0.0.1:*"]
        self.socket = self.listen(sockets.bound_socket(self._context, zmq.ROUTER, addresses, "", guard=self.guard))
        self.address = self.socket.get_string(zmq.LAST_ENDPOINT)

    def turn(self, ready, now):
        for name, body in self.receive(self.socket, 16):
            self.heard.setdefault(name, []).append(int(body))


def has_filled_its_queue(client, numbers):
    """Send until the client has been blocked for half a second."""
    while client.poll(500, zmq.POLLOUT):
        client.send(b"%01000d" % len(numbers))
        numbers.append(len(numbers))
        if len(numbers) % 10 == 0:
            time.sleep(0.001)  # or libzmq would have read it all before the role gets a turn
        if len(numbers) > 40_000:
            return False
    return True


@pytest.mark.skipif(not can_throttle(), reason="only Linux has socket filters")
def test_flooding_client_is_throttled_loses_nothing_and_delays_nobody_else(context, launch, monkeypatch):
    monkeypatch.setattr(backlog, "MESSAGES_MAX", 100)
    worker, numbers = launch(Throttled("throttled", context)), []
    assert worker.socket.rcvhwm == 0
    worker.pause()
    with context.socket(zmq.DEALER) as flooder, context.socket(zmq.DEALER) as other:
        flooder.routing_id, other.routing_id = b"flooder", b"other"
        flooder.sndhwm, flooder.sndbuf = 10, 8192
        flooder.connect(worker.address)
        assert has_filled_its_queue(flooder, numbers)
        other.connect(worker.address)
        other.send(b"7")
        worker.resume()
        wait_until(lambda: len(worker.heard.get(b"flooder", ())) == len(numbers), "all messages arrive")
        wait_until(lambda: b"other" in worker.heard, "the other client is served")
    assert worker.heard == {b"flooder": numbers, b"other": [7]}


@pytest.mark.skipif(is_queue_limit_safe(), reason="Windows keeps libzmq's limit")
def test_without_tcp_throttling_only_the_client_that_overflows_the_backlog_is_disconnected(
    context, launch, monkeypatch
):
    monkeypatch.setattr("coreto.net.tcp_throttle.can_throttle", lambda: False)
    monkeypatch.setattr(backlog, "MESSAGES_MAX", 100)
    monkeypatch.setattr(backlog, "BYTES_MAX", 1_000_000)
    worker = launch(Throttled("throttled", context))
    assert worker.socket.rcvhwm == 0
    worker.pause()
    with context.socket(zmq.DEALER) as flooder, context.socket(zmq.DEALER) as other:
        flooder.routing_id, other.routing_id = b"flooder", b"other"
        flooder.sndhwm = flooder.linger = 0
        with flooder.get_monitor_socket(zmq.EVENT_DISCONNECTED) as disconnections:
            other.connect(worker.address)
            for number in range(300):  # more than its share, but there is room
                other.send(b"%d" % number)
            wait_until(lambda: sum(map(len, list(worker._selector._backlogs.values()))) == 300, "they are kept")
            flooder.connect(worker.address)
            for number in range(1000):
                flooder.send(b"%01000d" % number)
            wait_until(lambda: disconnections.poll(0), "the flooder is disconnected")
            flooder.disable_monitor()
        worker.resume()
        wait_until(lambda: len(worker.heard.get(b"other", ())) == 300, "the other client has lost nothing")
        wait_until(lambda: len(worker.heard.get(b"flooder", ())) >= 400, "what had room is delivered")
    assert worker.heard[b"flooder"][:400] == list(range(400))


if __name__ == "__main__":
    flood_and_leave()
