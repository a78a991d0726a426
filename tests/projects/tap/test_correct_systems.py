"""What the tap says about a correct system, simulated with the faults of a check, must be true."""

import pytest

from tests.projects.check.system.measure.seeds import case_of, recording_of


@pytest.mark.parametrize(
    ("seed", "disguises"),
    [(76, {"AliveOnTopic", "UnnamedOneof"}), (196, {"Array", "Sequence"})],
    ids=["alive", "lists"],
)
def test_traffic_without_field_names_causes_no_false_clock_or_coordinator_findings(seed, disguises):
    case = case_of(seed)
    assert disguises <= {one.name for one in case.disguises}
    codes = {found.code for found in recording_of(case).tap.summary().findings}
    assert not codes & {"two_coordinators", "clock_fell", "clock_ignored"}
