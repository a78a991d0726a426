"""The screens against the truth of a virtual cluster."""

import pytest

from coreto.core.health import assess
from tests.simulator.screens.oracle import campaign
from tests.simulator.screens.prompt import Prompt
from tests.simulator.screens.world import World
from tests.support.repetitions import repetitions
from tests.support.variants import nightly_unless_repeated


@pytest.mark.parametrize(
    "seeds", [range(5), pytest.param(range(repetitions(24)), marks=nightly_unless_repeated("more seeds"))], ids=len
)
def test_status_is_accurate_and_complete_for_a_reachable_majority(seeds):
    false_statements, counts = campaign(seeds)
    assert false_statements == []
    assert counts["screens with a reachable majority"] > counts["screens"] / 2
    assert counts["unknown with a reachable majority"] <= counts["screens"] / 100


@pytest.mark.parametrize(
    "steps",
    [
        ["cut_from_proxy s1"],  # a prompt that reaches only the broker hears of it from the coordinator
        ["stop_reference s1", "wipe s1", "isolate s1"],  # the coordinator's figure is about the former disk
        ["isolate s1", "wipe s1", "kill s1"],
        ["kill s3", "unplug s2", "restart s3"],  # the coordinator has no address of s2
        ["unplug s1"],  # it is not down
        ["strand_broker s1"],  # it answers, although no server does
    ],
    ids=", ".join,
)
def test_status_is_accurate_and_complete_after_scripted_fault_sequences(steps):
    false_statements, counts = campaign([284], steps)
    assert false_statements == []
    assert counts["unknown with a reachable majority"] == 0


def test_status_via_the_broker_does_not_show_a_just_wiped_server_as_caught_up():
    world = World(0)
    prompt = Prompt(world, "behind a firewall", has_supervisor=False, has_ports=False)
    world.write()
    prompt.refresh()
    began_at = world.scheduler.now
    assert [server.behind for server in prompt.status().servers] == [0, 0, 0]
    assert world.scheduler.now - began_at < 0.2
    world.step("isolate s1")
    world.step("wipe s1")
    assert [server.behind for server in prompt.status().servers] == [None, 0, 0]


def test_voter_unreachable_from_broker_and_reference_is_not_reported_as_silent():
    assert campaign([932])[0] == []


@pytest.mark.parametrize("limit", ["HEARD_SECONDS", "LOST_SECONDS"])
def test_oracle_detects_a_wrong_coordinator_contact_timeout(limit, monkeypatch):
    monkeypatch.setattr(assess, "HEARD_SECONDS", 1000.0 if limit == "HEARD_SECONDS" else 0.0)
    monkeypatch.setattr(assess, "LOST_SECONDS", 0.0)
    assert any(campaign([seed])[0] for seed in range(24))
