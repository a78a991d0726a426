"""Roles of one process take turns, and none of them can keep the others waiting."""

import queue
import threading

import pytest
import zmq

from coreto.net import turn_lock
from coreto.net.sockets import bound_socket, connected_socket, send
from coreto.net.turn_lock import TurnLock, TurnTaker
from coreto.net.worker import Worker
from tests.support.sockets import within
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SECONDS = 20.0


@pytest.fixture
def endless_wait(monkeypatch):
    """Whoever gets a turn then has got it because it was free."""
    monkeypatch.setattr(turn_lock, "WAIT_SECONDS", 10 * SECONDS)


def takers(count):
    lock, made = TurnLock(), [TurnTaker() for _ in range(count)]
    for taker in made:
        taker.shared_lock = lock
    return made


def test_second_role_waits_until_the_first_releases_the_turn_lock(endless_wait):
    first, second = takers(2)
    first.begin()
    waiting = threading.Thread(target=second.begin)
    waiting.start()
    waiting.join(0.1)
    was_waiting = waiting.is_alive()
    first.end()
    waiting.join(SECONDS)
    assert (was_waiting, waiting.is_alive()) == (True, False)


def test_role_stuck_holding_the_turn_lock_delays_the_others_only_once(monkeypatch):
    stuck, second, third = takers(3)
    stuck.begin()
    within(SECONDS, second.begin, "the wait for a turn")
    second.end()
    monkeypatch.setattr(turn_lock, "WAIT_SECONDS", 10 * SECONDS)
    within(SECONDS, third.begin, "the next turn")
    stuck.end()
    assert third.end(), "the late end of a turn has ended that of another role"


def test_turn_lock_stays_released_until_the_outermost_nested_suspension_ends(endless_wait):
    first, second = takers(2)
    first.begin()
    with first.suspended:
        with first.suspended:
            pass
        within(SECONDS, second.begin, "a turn during a suspension")
        second.end()
    assert first.end()


def test_role_that_runs_alone_takes_no_lock():
    alone = TurnTaker()
    alone.begin()
    assert not alone.end()


class Echo(Worker):
    """Reports each message, and fails at the message `fail`."""

    def __init__(self, name, context, lock):
        super().__init__(name, context)
        self.turn_taker.shared_lock = lock
        self.on_end = lambda worker: None
        self.handled = queue.Queue()

    def open(self):
        self.listen(bound_socket(self._context, zmq.PULL, [f"inproc://{self.name}"], "--bind"))

    def turn(self, ready, now):
        for socket in ready:
            message = socket.recv()
            if message == b"fail":
                raise RuntimeError("as told")
            self.handled.put(message)

    def on_message(self, message):
        self.handled.put(message)

    def push(self, message):
        with connected_socket(self._context, zmq.PUSH, f"inproc://{self.name}") as socket:
            socket.linger = -1
            send(socket, [message])


def pause(worker):
    worker.send_command(b"about to pause")
    worker.pause()
    worker.handled.get(timeout=SECONDS)


def crash(worker):
    worker.push(b"fail")
    wait_until(lambda: not worker.is_alive(), "the crash")


def kill(worker):
    worker.kill()
    worker.join()


@pytest.mark.parametrize("disturb", [lambda worker: None, pause, crash, kill], ids=["idle", "pause", "crash", "kill"])
@pytest.mark.expects_crash("RuntimeError")
def test_stopped_worker_releases_the_turn_lock(context, launch, endless_wait, disturb):
    lock = TurnLock()
    first, second = launch(Echo("first", context, lock)), launch(Echo("second", context, lock))
    first.push(b"hello")
    assert first.handled.get(timeout=SECONDS) == b"hello"
    disturb(first)
    for message in (b"one", b"two", b"three"):
        second.push(message)
        assert second.handled.get(timeout=SECONDS) == message


def test_turn_lock_reports_contention_while_a_timed_out_holder_is_still_running():
    slow, other = takers(2)
    slow.begin()
    within(SECONDS, other.begin_leftovers, "the wait for a turn")
    assert (other.is_contended, slow.is_contended) == (True, False)
    slow.end()
    assert not other.is_contended
