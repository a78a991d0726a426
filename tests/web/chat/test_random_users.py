"""Random users at the prompt, on a phone and in the teacher's tab (see `tests/support/random_users`)."""

import time

import pytest

from tests.support.random_users.steps import DEVICES, failure_report, steps_of
from tests.support.repetitions import repetitions

pytestmark = pytest.mark.timeout(1200)
UNMET = pytest.mark.nightly("a change must not fail because of a seed that it has never met")
FRESH_SEEDS = [pytest.param(None, id=f"fresh {number}", marks=UNMET) for number in range(3)]
PAST_FAILURES = [
    ("teacher", "choose @bia; draft; other_tab; send; choose @bia; send; reload; send"),
    ("teacher", "choose red; draft; delete red; choose @bia; other_tab; choose @bia; send"),
    ("teacher", "choose @bia; network; other_tab; join geral; choose @bia; network; send"),
    ("teacher", "choose @bia; other_tab; network; message; draft; reload"),
    ("phone", "choose red; slip typo; send; choose red; send; message; send"),
    ("phone", "slip typo; network; join geral; choose @bia; network; send"),
    ("phone", "refused_switch; choose geral; network; join @bia; draft; choose blue; network; choose geral; send"),
    ("prompt", "refused_switch; choose red; delete red; send; choose geral; network; send; logout"),
    ("prompt", "choose @bia; slip typo; send; slip nobody; send"),
    ("prompt", "slip misspelled; send; choose red; slip bare; message; send; choose blue; message; send"),
    ("prompt", "choose red; post red; post blue; whisper; choose blue; post red; slip nobody; post blue; choose red"),
    ("phone", "choose red; post red; post blue; whisper; hide; choose blue; slip typo; reload; send; mute; message"),
]


@pytest.mark.parametrize("seed", [*range(repetitions(1)), *FRESH_SEEDS])
@pytest.mark.parametrize("kind", DEVICES)
def test_random_chat_actions_violate_no_invariant(kind, seed, browser):
    assert failure_report(kind, steps_of(time.time_ns() if seed is None else seed), browser) == ""


@pytest.mark.parametrize(("kind", "steps"), PAST_FAILURES)
def test_previously_failing_chat_action_sequences_violate_no_invariant(kind, steps, browser):
    assert failure_report(kind, steps.split("; "), browser, shrinks=False) == ""
