"""Replies of older servers and of students' servers, and observations that contradict each other."""

import msgspec
import pytest

from coreto.commands.cluster.state import view_of
from coreto.core.health.assess import assess
from coreto.core.health.observations import Copy, Processes, ServerStatus, read_status
from coreto.faults.active import FaultsInForce
from tests.support.observations import VOTERS, observed

KEYS = ("name", "role", "epoch", "last", "voters", "learners", "quorum", "no_quorum", "copies", "moderation")


@pytest.mark.parametrize("value", [None, 1.5, b"x", {"a": 1}, [None], [[1, 2]]])
def test_status_field_of_the_wrong_type_is_treated_as_unknown(value):
    assert read_status(dict.fromkeys(KEYS, value)) == ServerStatus()


def test_voters_replication_progress_is_unknown_until_it_acknowledges_the_new_coordinator():
    status = read_status({"last": 300, "copies": [["s1", 300, 2.0], ["s2", 1, 0.1]]})
    assert status.copies == {"s1": Copy(None, 2.0), "s2": Copy(1, 0.1)}


def test_replication_progress_is_unknown_for_a_voter_listed_with_two_replicas():
    assert read_status({"last": 9, "copies": [["s1", 0, 2.0], ["s1", 0, 0.1]]}).copies == {"s1": Copy(None, 0.1)}


def test_health_check_reports_no_coordinator_unless_leadership_was_confirmed():
    state = assess(msgspec.structs.replace(observed(), confirmation=None))
    assert (state.service, state.coordinator, state.has_fault) == ("unknown", "", True)


@pytest.mark.parametrize(("delay", "state"), [(1.0, "killed"), (-1.0, "alive")])
def test_server_health_uses_the_newer_of_the_supervisor_report_and_the_status_reply(delay, state):
    observations = observed()
    processes = Processes(observations.began_at + delay, {"s1": "killed"})
    assert assess(observations, processes).voters["s1"].state == state


def test_health_check_through_the_broker_detects_a_voter_cut_off_from_the_reference():
    full = observed()
    observations = msgspec.structs.replace(
        full, statuses={"s3": full.statuses["s3"]}, reaches_server_ports=False, listed=("s2", "s3")
    )
    assert assess(observations).cut_from_reference == ("s1",)


def test_advice_for_paused_servers_is_to_resume_them():
    observations = observed(stopped=VOTERS)
    processes = Processes(observations.began_at + 1, {"s1": "paused", "s2": "killed", "s3": "paused"})
    assert view_of(assess(observations, processes), FaultsInForce((), ())).problem.endswith("/resume s1,s3.")


def test_voter_without_a_coordinator_has_unknown_health_until_leadership_is_confirmed():
    state = assess(msgspec.structs.replace(observed(cut_off=["s1"]), confirmation=None))
    assert [voter.state for voter in state.voters.values()] == ["unknown", "alive", "alive"]


def test_voter_that_exited_after_replying_is_not_reported_as_cut_off():
    seen = observed(cut_off=["s1"], copies=[["s1", 0, 1.2], ["s2", 0, 0.05]])
    assert assess(seen).voters["s1"].state == "cut_off"
    last_reply = msgspec.structs.replace(seen.statuses["s1"], time=seen.statuses["s3"].time - 1.3)
    assert (
        assess(msgspec.structs.replace(seen, statuses=seen.statuses | {"s1": last_reply})).voters["s1"].state
        == "unknown"
    )


def test_health_check_learns_from_the_coordinator_that_a_voter_cannot_reach_the_proxy():
    seen = observed(without_proxy=["s1"])
    state = assess(msgspec.structs.replace(seen, statuses={"s3": seen.statuses["s3"]}, listed=None))
    assert (state.cut_from_proxy, state.silent_roles) == (("s1",), ("reference",))
