"""When a check ends. `tests/simulator/screens` runs whole checks against simulated clusters."""

import pytest

from coreto.core.health.check import BROKER, CHECK_SECONDS_MAX, REFERENCE, ClusterCheck, Memory, Question
from tests.support.observations import VOTERS

REJOINING, REMOVED, PROMOTED = (VOTERS, ["s1"]), (VOTERS[1:], ["s1"]), (VOTERS, [])
"""The voters and the learners while s1 gets its vote back with another disk."""
STEP_SECONDS = 0.05


def run_check(members_at):
    """Return the resulting state, and the duration."""
    check, now = ClusterCheck(0.0, None, Memory()), 0.0
    check.has_proxy = True
    while not check.is_done:
        now += STEP_SECONDS
        voters, learners = members_at(now)
        copies = [[name, 0, 0.0] for name in voters if name != "s3"]
        status = {"name": "s3", "role": "coordinator", "coordinator": "s3", "epoch": 1, "last": 9, "quorum": True}
        status |= {"voters": voters, "learners": learners, "copies": copies}
        listing = {"list": [{"name": name} for name in VOTERS]}
        for question in check.tick(now):
            check.on_reply(question, listing if question.target == REFERENCE else status, now)
    return check.state, now


def test_health_check_waits_for_both_steps_of_a_disk_replacement():
    state, _seconds = run_check(lambda now: REJOINING if now < 0.3 else REMOVED if now < 1.5 else PROMOTED)
    assert (tuple(state.voters), state.condition) == (VOTERS, "healthy")


def test_health_check_times_out_if_the_new_disk_never_becomes_a_voter():
    state, seconds = run_check(lambda now: REJOINING if now < 0.3 else REMOVED)
    assert (tuple(state.voters), state.learners) == (VOTERS[1:], {"s1": "alive"})
    assert seconds <= CHECK_SECONDS_MAX + STEP_SECONDS


@pytest.mark.parametrize(("target", "is_reached"), [("s3", True), (BROKER, False)])
def test_only_a_direct_reply_proves_that_server_ports_are_reachable(target, is_reached):
    """Behind a firewall that admits only the broker's port, silent servers must not count as down."""
    check = ClusterCheck(0.0, None, Memory())
    check.on_reply(Question(target, ""), {"name": "s3", "voters": VOTERS}, 0.0)
    assert check.observations().reaches_server_ports == is_reached


def test_health_check_reports_writes_as_working_despite_a_slow_linearizable_read():
    check, now, waiting = ClusterCheck(0.0, None, Memory()), 0.0, []
    check.has_proxy = True
    status = {"name": "s3", "role": "coordinator", "coordinator": "s3", "epoch": 1, "quorum": True, "voters": VOTERS}
    while not check.is_done:
        now += STEP_SECONDS
        waiting += [(now + 3.5 * question.is_linear, question) for question in check.tick(now)]
        for due_at, question in [item for item in waiting if item[0] <= now]:
            waiting.remove((due_at, question))
            check.on_reply(question, status, now)
    assert check.state.writes == "stored"
