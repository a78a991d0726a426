"""Waits that a token can cancel also end by themselves."""

import threading

import pytest

from coreto.net import cancellation
from tests.support.sockets import within

pytestmark = pytest.mark.processes

SECONDS = 60.0


def test_cancellable_sleep_of_a_few_microseconds_never_hangs():
    def sleep_often():
        for step in range(3000):
            cancellation.sleep(step % 300 * 1e-7)

    within(SECONDS, sleep_often, "a sleep of microseconds")


def test_cancellable_event_can_be_set_cleared_and_waited_on_repeatedly(monkeypatch):
    monkeypatch.setattr(cancellation, "SLICE_SECONDS", 2 * SECONDS)
    event = cancellation.CancellableEvent()
    for _ in range(2):
        threading.Timer(0.02, event.set).start()
        assert within(SECONDS, event.wait, "the wake-up")
        event.set()
        event.clear()
        assert not event.wait(0.01)


def test_cancelled_token_ends_a_wait(monkeypatch):
    monkeypatch.setattr(cancellation, "SLICE_SECONDS", 2 * SECONDS)
    token = cancellation.CancelToken(InterruptedError)
    threading.Timer(0.02, token.cancel).start()
    with pytest.raises(InterruptedError):
        within(SECONDS, cancellation.CancellableEvent(token).wait, "the cancelled wait")
