"""A loop whose turns achieve nothing pauses; one that works never does."""

import time

import pytest
import zmq

from coreto.net.spin_guard import FUTILE_TURNS_MAX, PAUSE_MAX, SpinGuard
from coreto.net.worker import Worker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def pauses(turns):
    guard = SpinGuard()
    return [guard.pause(now, deadline, read, had_input=had_input) for now, deadline, read, had_input in turns]


@pytest.mark.parametrize(("deadline", "had_input"), [(0.5, False), (99.0, True)])
def test_spin_guard_backs_off_when_the_loop_makes_no_progress(deadline, had_input):
    found = pauses([(1.0 + turn / 100, deadline, 0, had_input) for turn in range(2000)])
    assert found == sorted(found)
    assert not any(found[:FUTILE_TURNS_MAX])
    assert found[20] == found[-1] == PAUSE_MAX


def test_spin_guard_never_pauses_a_loop_that_is_working_or_waiting():
    assert not any(pauses([(1.0, 0.5, turn, True) for turn in range(100)]))
    assert not any(pauses([(turn + 1.0, float(turn), 0, False) for turn in range(100)]))
    assert not any(pauses([(1.0, 2.0, 0, False)] * 100))


class Overdue(Worker):
    def deadline(self, now):
        return 0.0


class Deaf(Worker):
    def open(self):
        unread, sender = self.listen(self._context.socket(zmq.PAIR)), self.close_on_stop(self._context.socket(zmq.PAIR))
        unread.bind("inproc://unread")
        sender.connect("inproc://unread")
        sender.send(b"oi")


@pytest.mark.parametrize("kind", [Overdue, Deaf])
def test_spinning_thread_wakes_only_after_each_pause(kind):
    with zmq.Context() as context:
        worker, began = kind("faulty", context), time.monotonic()
        worker.start()
        try:
            wait_until(lambda: worker.turns > 20, "some turns")
            assert worker.turns < 15 + (time.monotonic() - began) / PAUSE_MAX
        finally:
            worker.stop()
            assert worker.join()
