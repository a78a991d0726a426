"""`LoadGenerator`; the test acts as the server."""

import threading
import time

import msgpack
import pytest
import zmq

from coreto.benchmark import load as load_module
from coreto.benchmark.load import LoadGenerator, publications, repeated, text_of


class Answerer:
    """A ROUTER that answers on request, and records the maximum number of open requests."""

    def __init__(self, context, answer):
        self._socket = context.socket(zmq.ROUTER)
        port = self._socket.bind_to_random_port("tcp://127.0.0.1")
        self.address = f"tcp://127.0.0.1:{port}"
        self.outstanding = 0
        self.clients = set()
        self.texts = []
        self._answer = answer
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._over.set()
        self._thread.join()
        self._socket.close()

    def _run(self):
        waiting = []
        while not self._over.is_set():
            # Read until nothing more arrives, so that complete windows are counted.
            while self._socket.poll(30):
                waiting.append(self._socket.recv_multipart())
            self.outstanding = max(self.outstanding, len(waiting))
            for client, token, _, body in waiting:
                self.clients.add(client)
                self.texts.append(msgpack.unpackb(body)["data"]["message"])
                data = self._answer(len(self.texts))
                if data is not None:
                    self._socket.send_multipart([client, token, b"", msgpack.packb({"data": data})])
            waiting.clear()


def good(number):
    return {"status": "OK", "id": f"m{number}", "index": number, "epoch": 1}


@pytest.fixture
def context():
    context = zmq.Context()
    yield context
    context.destroy(linger=0)


def load_on(answerer, context, **settings):
    load = LoadGenerator(context, answerer.address, publications("ana", "geral", 30), **settings)
    load.run()
    return load


def test_load_generator_stops_after_the_requested_number_of_answers(context):
    with Answerer(context, good) as answerer:
        load = load_on(answerer, context, clients=3, window=4, total=30)
    assert len(load.answered) == 30
    assert answerer.outstanding == 12, "three clients with a window of four"
    assert len(answerer.clients) == 3
    assert len(set(answerer.texts)) == 30, "every text is different"
    assert (load.refused, load.lost, load.unasked) == ({}, 0, 0)


def test_refused_requests_are_counted_separately(context):
    refuse = {"status": "erro", "code": "overloaded"}
    with Answerer(context, lambda number: refuse if number == 2 else good(number)) as answerer:
        load = load_on(answerer, context, window=2, total=5)
    assert load.refused == {"overloaded": 1}
    assert len(load.answered) == 5


def test_unanswered_requests_are_counted(context, monkeypatch):
    monkeypatch.setattr(load_module, "STALLED_SECONDS", 0.5)
    monkeypatch.setattr(load_module, "CLOSED_SECONDS", 0.5)
    with Answerer(context, lambda number: None if number == 1 else good(number)) as answerer:
        load = load_on(answerer, context, total=3)
    assert load.lost == 1


def test_load_generator_sends_course_protocol_requests():
    body = msgpack.unpackb(publications("ana", "praça", 12)(7))
    assert body["service"] == "publish"
    assert body["data"]["message"] == text_of(7, 12) == "xxxxxxxxxxx7"
    assert (body["data"]["user"], body["data"]["channel"]) == ("ana", "praça")
    assert msgpack.unpackb(repeated("history", channel="c", after=3)(1))["data"]["after"] == 3


@pytest.mark.parametrize("size", [8, 31, 32, 255, 256, 4096])
def test_message_texts_have_the_requested_size(size):
    assert len(msgpack.unpackb(publications("ana", "geral", size)(123))["data"]["message"]) == size


def test_latency_is_measured_from_the_planned_time_of_a_request(context):
    """A closed loop would wait for the slow answer before its next request, and ignore this delay."""
    slow = threading.Event()

    def answer(number):
        if number == 1:
            slow.wait(0.3)
        return good(number)

    with Answerer(context, answer) as answerer:
        load = load_on(answerer, context, clients=2, window=50, total=20, rate=100)
    assert len(load.answered) == 20
    assert len(answerer.clients) == 2
    began = load.answered[0].moment - load.answered[0].latency
    moments = sorted(one.moment - one.latency - began for one in load.answered)
    assert moments == pytest.approx([number / 100 for number in range(20)], abs=1e-6)


def test_load_generator_never_has_more_open_requests_than_allowed(context):
    with Answerer(context, good) as answerer:
        load = load_on(answerer, context, clients=2, window=3, total=30, rate=100_000)
    assert answerer.outstanding == 6
    assert len(load.answered) == 30


def test_latency_uses_the_high_resolution_clock_if_the_monotonic_clock_is_coarse(context, monkeypatch):
    fine = time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: fine() * 64 // 1 / 64)  # as on Windows before Python 3.13
    with Answerer(context, good) as answerer:
        load = load_on(answerer, context, clients=1, window=1, total=20)
    assert len(load.answered) == 20
    assert all(one.latency * 64 % 1 for one in load.answered)
