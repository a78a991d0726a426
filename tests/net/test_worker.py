"""The life of a worker: start, messages, stop and errors."""

import queue
import threading
from typing import Any

import pytest
import zmq

from coreto.net.role_commands import Mark, encode_command
from coreto.net.sockets import AddressError, bound_socket, connected_socket, send
from coreto.net.worker import OverloadedError, Worker
from tests.support.sockets import role_threads, within
from tests.support.waiting import wait_until

SECONDS = 5.0


class Recorder(Worker):
    """Records its calls."""

    def __init__(self, context, address="inproc://recorder"):
        super().__init__("recorder", context)
        self.address = address
        self.happened: queue.Queue[tuple[str, Any]] = queue.Queue()

    def open(self):
        self.listen(bound_socket(self._context, zmq.PULL, [self.address], "--bind"))
        self.happened.put(("open", threading.current_thread().name))

    def turn(self, ready, now):
        for socket in ready:
            self.happened.put(("turn", socket.recv()))

    def on_message(self, message):
        self.happened.put(("told", message))
        if message == b"fail":
            raise RuntimeError("as told")

    def close(self):
        self.happened.put(("close", threading.current_thread().name))

    def next(self):
        return self.happened.get(timeout=SECONDS)


@pytest.fixture
def recorder(context, launch):
    """A worker that runs."""
    started = launch(Recorder(context))
    assert started.next() == ("open", "coreto-recorder")
    return started


def can_bind(context, address):
    try:
        bound_socket(context, zmq.PULL, [address], "--bind").close()
    except AddressError:
        return False
    return True


def test_worker_is_ready_when_start_returns(recorder):
    assert recorder.is_alive()
    assert recorder.failure is None


def test_worker_wakes_up_for_a_message(context, recorder):
    with connected_socket(context, zmq.PUSH, recorder.address) as push:
        send(push, (b"work",))
        assert recorder.next() == ("turn", b"work")


def test_control_messages_are_handled_in_order(recorder):
    for number in range(100):
        recorder.send_command(b"%d" % number)
    assert [recorder.next() for _ in range(100)] == [("told", b"%d" % number) for number in range(100)]


def test_paused_worker_acknowledges_the_pause_and_defers_later_commands_until_resumed(recorder):
    recorder.on_mark = lambda number: recorder.happened.put(("confirmed", number))
    first, second = encode_command(Mark(1)), encode_command(Mark(2))
    recorder.pause()
    recorder.send_command(first)
    assert recorder.next() == ("confirmed", 1)
    recorder.send_command(b"later")
    recorder.send_command(second)
    recorder.resume()
    assert [recorder.next(), recorder.next()] == [("told", b"later"), ("told", second)]


def test_several_threads_can_send_control_messages(recorder):
    tellers = [threading.Thread(target=lambda: [recorder.send_command(b"x") for _ in range(50)]) for _ in range(4)]
    for teller in tellers:
        teller.start()
    for teller in tellers:
        teller.join(SECONDS)
    assert [recorder.next() for _ in range(200)] == [("told", b"x")] * 200


def test_stopped_worker_closes_its_sockets_in_its_own_thread(recorder):
    recorder.stop()
    assert recorder.join()
    assert not recorder.is_alive()
    assert recorder.next() == ("close", "coreto-recorder")
    assert recorder.failure is None


def test_stop_and_control_messages_have_no_effect_on_a_stopped_worker(recorder):
    recorder.stop()
    recorder.stop()
    assert recorder.join()
    within(SECONDS, lambda: recorder.send_command(b"too late"), "telling a thread that has ended")
    recorder.stop()
    assert recorder.join()


def test_control_message_before_the_start_has_no_effect(context):
    worker = Recorder(context)
    worker.send_command(b"too early")
    worker.stop()
    assert worker.join()


def test_error_during_startup_is_raised_by_start(context):
    second = Recorder(context, "no address")
    with pytest.raises(AddressError):
        within(SECONDS, second.start, "a start that fails")
    assert not second.is_alive()
    assert second.next()[0] == "close"


@pytest.mark.parametrize("message", [b"fail", b"stop"])
@pytest.mark.expects_crash("RuntimeError")
def test_worker_reports_its_end_and_any_error_that_caused_it(context, launch, message):
    ended: queue.Queue[tuple[str, str, str]] = queue.Queue()
    worker = Recorder(context)
    worker.on_end = lambda who: ended.put((who.name, threading.current_thread().name, repr(who.failure)))
    launch(worker)
    worker.send_command(message)
    failure = "RuntimeError('as told')" if message == b"fail" else "None"
    assert ended.get(timeout=SECONDS) == ("recorder", "coreto-recorder", failure)
    assert worker.join()


@pytest.mark.expects_crash("RuntimeError")
def test_failed_worker_closes_its_sockets(context, recorder):
    failures = []
    recorder.on_failure = failures.append
    recorder.send_command(b"fail")
    wait_until(lambda: not recorder.is_alive(), "the thread has ended")
    assert recorder.join()
    assert str(recorder.failure) == "as told"
    assert [failure.__cause__ for failure in failures] == [recorder.failure]
    wait_until(lambda: can_bind(context, recorder.address), "the address is free")


def test_worker_wakes_up_at_the_deadline(context, launch):
    class Ticking(Recorder):
        def deadline(self, now):
            return now + 0.01

        def turn(self, ready, now):
            self.happened.put(("tick", now))

    worker = launch(Ticking(context))
    assert worker.next()[0] == "open"
    moments = [worker.next()[1] for _ in range(5)]
    assert moments == sorted(moments)


def test_busy_worker_can_be_stopped(context, launch):
    class Restless(Recorder):
        def deadline(self, now):
            return now

        def turn(self, ready, now):
            pass

    worker = launch(Restless(context))
    worker.stop()
    assert worker.join()


def test_ten_starts_and_stops_leave_no_thread(context):
    before = role_threads()
    for number in range(10):
        worker = Recorder(context, f"inproc://recorder-{number}")
        worker.start()
        worker.stop()
        assert worker.join()
    assert role_threads() == before


def test_worker_stops_if_stop_is_called_before_its_thread_runs(monkeypatch, context):
    monkeypatch.setattr("coreto.net.worker.STOP_SECONDS", 0.5)
    gate = threading.Event()

    class Late(Recorder):
        def _run(self, control):
            gate.wait(SECONDS)
            super()._run(control)

    worker = Late(context)
    worker.begin()
    worker.stop()
    gate.set()
    stopped = worker.join()
    worker.stop()
    assert worker.join()
    assert stopped


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.expects_crash("RuntimeError")
def test_error_while_closing_is_reported(context, launch):
    class Clumsy(Recorder):
        def close(self):
            raise RuntimeError("dropped it")

    ended: queue.Queue[str] = queue.Queue()
    worker = Clumsy(context)
    worker.on_end = lambda who: ended.put(repr(who.failure))
    launch(worker).stop()
    assert worker.join()
    assert ended.get(timeout=0.1) == "RuntimeError('dropped it')"


def test_worker_stopped_before_its_start_does_not_open_sockets(context):
    worker = Worker("late", context)
    worker.stop()
    worker.begin()
    assert worker.join()
    assert worker.failure is None


def test_command_to_a_busy_thread_either_runs_or_raises(context, monkeypatch):
    monkeypatch.setattr("coreto.net.worker.COMMANDS_MAX", 10)
    gate = threading.Event()

    class Late(Recorder):
        def _run(self, control):
            gate.wait(SECONDS)
            super()._run(control)

    worker = Late(context)
    worker.begin()
    for _ in range(10):
        worker.send_command(b"x")
    with pytest.raises(OverloadedError, match="recorder has too many commands"):
        worker.send_command(b"y")
    gate.set()
    assert [worker.next() for _ in range(11)][1:] == [("told", b"x")] * 10
    worker.stop()
    assert worker.join()


def test_hanging_start_times_out(context, monkeypatch):
    monkeypatch.setattr("coreto.net.worker.START_SECONDS", 0.0)
    worker, released = Recorder(context), threading.Event()
    monkeypatch.setattr(worker, "open", released.wait)
    worker.begin()
    try:
        with pytest.raises(TimeoutError, match="recorder"):
            worker.wait_ready()
    finally:
        released.set()
        worker.stop()
        wait_until(worker.join, "it ends")
