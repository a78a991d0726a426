"""Scenarios that run for the web interface, each in its own process."""

import math

import pytest

from coreto.journal.event import Event
from coreto.journal.events import Explained
from coreto.web.teaching.scenarios import ScenarioProcess, list_scenarios
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("language", ["en", "pt"])
def test_every_question_of_the_guide_has_an_answer(language):
    tour, *scenarios = list_scenarios(language)
    assert tour["name"] == "tour"
    assert [entry["name"] for entry in scenarios if len(entry["answers"]) != len(entry["questions"])] == []


def test_scenario_process_streams_cluster_events_and_a_verdict(tmp_path):
    scenario = ScenarioProcess("first-election", "en", tmp_path)
    try:
        found: list[Event] = []

        def is_judged():
            scenario.feed.collect()
            found[:] = scenario.feed.events(0.0, math.inf)
            return any(isinstance(event, Explained) and event.verdict for event in found)

        wait_until(is_judged, "a verdict", 120)
        assert {"role_changed", "explained"} <= {event.__struct_config__.tag for event in found}
    finally:
        scenario.stop()
