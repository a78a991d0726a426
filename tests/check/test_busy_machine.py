"""On a busy machine programs have more time, and a failure counts only if it comes again."""

from coreto.check.course import TRIES, Step, take_steps
from coreto.check.pace import Patience
from coreto.check.recorder import Recorder
from coreto.check.report import RULES, Job, Recipe
from coreto.check.rule import judge
from coreto.lab.scenarios.stage import StallMeter
from tests.support.waiting import wait_until

STALL = 10.0


def test_wait_is_extended_by_the_time_lost_on_a_busy_machine():
    meter = StallMeter()
    calm, disturbed = Patience(0.01, meter), Patience(0.01, meter)
    wait_until(lambda: calm.is_over, "the end of a wait")
    meter.seconds += STALL
    assert not disturbed.is_over


def failing(times, *, busy):
    """Do a step in which a reference gives no reply `times` times; return the attempts and the result."""
    meter = StallMeter()
    recorder, attempts = Recorder(meter), list[int]()

    def step():
        attempts.append(len(attempts))
        meter.seconds += STALL if busy else 0.0
        recorder.act("disturbed")
        if len(attempts) <= times:
            recorder.act("unanswered", service="list", ended="")

    job = Job("reference", Recipe(()), only=("R3",))
    take_steps(job, [Step(step, {"R3"})], recorder)
    (verdict,) = judge(RULES["reference"], recorder.exchange(), job.edition, job.only)
    return len(attempts), verdict.result


def test_failed_check_is_not_repeated_on_an_idle_machine():
    assert failing(1, busy=False) == (1, "wrong")


def test_failed_check_is_repeated_on_a_busy_machine():
    assert failing(1, busy=True) == (2, "ok")
    assert failing(TRIES, busy=True) == (TRIES, "wrong")
