"""Injected clock errors in a whole cluster: the true offsets are known, and must become small."""

import threading
import time

import pytest

from coreto.client.direct_requests import ask_direct
from coreto.core.clocks.clock_poll import ROUND_TRIP_MAX
from tests.support.fault_harness import FaultHarness
from tests.support.skewed import DRIFTS, LIE_SECONDS, SKEWS, Skewed
from tests.support.truth import TOGETHER, liars

pytestmark = pytest.mark.processes

MINUTE = 60.0


@pytest.fixture
def skewed(harness: FaultHarness) -> Skewed:
    """A cluster whose clocks can be set wrong."""
    return Skewed(harness)


def stay_together(skewed: Skewed, seconds: float, names: tuple[str, ...] = ()) -> None:
    """Wait, then check the clocks at every moment of that time."""
    who, began = names or skewed.names, time.time()
    threading.Event().wait(seconds)
    truth, ended = skewed.truth(), time.time()
    allowed = truth.allowed(truth.rounds(skewed.set_at), who)
    worst = truth.worst(began, ended, who)
    print(f"\n{skewed.names}: worst {worst * 1000:.1f} ms in {ended - began:.0f} s, allowed {allowed * 1000:.0f} ms")
    assert worst <= allowed


@pytest.mark.timing
def test_clocks_that_differ_by_seconds_agree_after_two_rounds(skewed: Skewed):
    """The last jump alone exceeds 10 s, so it does not matter whether a round has corrected the earlier ones."""
    skewed.set_wrong(SKEWS | {"s3": 11.0}, DRIFTS)
    assert skewed.truth().apart(skewed.injected_at(), skewed.names) > 10.0
    skewed.wait_together(skewed.wait_rounds(2))


@pytest.mark.timeout(300)
@pytest.mark.release("compares real clocks to milliseconds for a minute: needs a quiet machine")
def test_drifting_clocks_agree_for_a_minute(skewed: Skewed):
    skewed.set_wrong(SKEWS, DRIFTS)
    skewed.wait_together(skewed.wait_rounds(2))
    stay_together(skewed, MINUTE)


@pytest.mark.timing
@pytest.mark.parametrize("lies", [1, pytest.param(3, marks=pytest.mark.nightly("CI has one lie"))])
@pytest.mark.timeout(300)
def test_wrong_clock_is_reported_and_the_others_agree(skewed: Skewed, lies):
    """The clock is set wrong again after each correction."""
    honest, liar = ("s1", "s2"), "s3"
    skewed.set_wrong(dict.fromkeys(honest, 0.0), DRIFTS)
    skewed.wait_together(skewed.wait_rounds(2))
    began = time.time()
    for _ in range(lies):
        skewed.set_wrong({liar: LIE_SECONDS})
        assert liars(skewed.wait_rounds(1)) == {liar}
        skewed.wait_together(skewed.wait_rounds(1), honest)
    truth = skewed.truth()
    assert truth.worst(began, time.time(), honest) <= truth.allowed(truth.rounds(began), honest)
    assert all(abs(truth.clocks[name].error(time.time())) < 1.0 for name in honest)


@pytest.mark.timing
def test_measured_clock_errors_match_the_faults_and_corrections(skewed: Skewed):
    """The values that the other tests use must equal what the clocks really show."""
    skewed.set_wrong(SKEWS, DRIFTS)
    skewed.wait_rounds(1)
    for name, address in skewed.harness.servers.items():
        answer = ask_direct(skewed.harness.cluster.context, address, "clock")
        shown, known = answer.clock_offset("time"), skewed.truth().clocks[name].error(time.time())
        assert shown is not None
        assert abs(shown - known) <= TOGETHER + min(answer.round_trip, ROUND_TRIP_MAX)
