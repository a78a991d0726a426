"""Roles are killed, paused and restarted while clients send requests."""

import pytest

from coreto.client.errors import ClientError
from coreto.faults.roles import FillDisk, Kill, KillPoint, Pause, Restart, Resume, SlowDisk
from tests.support.fault_harness import FaultHarness, fault_harness
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

CUTS: list[KillPoint] = ["before-persist", "after-persist", "mid-batch"]
BEHIND_THE_BROKER = ["reference", "proxy", "view-text", "s1", "s2", "s3"]


def test_every_role_can_be_killed_and_restarted(harness: FaultHarness):
    for name in BEHIND_THE_BROKER:
        harness.do(Kill(name))
        assert harness.state(name).state == "killed"
        harness.write()
        harness.do(Restart(name))
        assert harness.state(name).state == "running"
        harness.write()
    harness.do(Kill("broker"))
    harness.do(Restart("broker"))
    harness.write()
    harness.wait_settled()
    assert harness.crashed_roles() == []


def test_every_role_can_be_paused_and_resumed(harness: FaultHarness):
    for name in [*BEHIND_THE_BROKER, "broker"]:
        harness.do(Pause(name))
        assert harness.state(name).state == "paused"
        if name != "broker":
            harness.write()
        harness.do(Resume(name))
        harness.write()
    harness.wait_settled()
    assert harness.notices == []


def test_paused_server_does_not_answer(harness: FaultHarness, monkeypatch):
    harness.do(Pause("s1"))
    with monkeypatch.context() as impatient:
        impatient.setattr("coreto.client.direct_requests.ANSWER_MS", 300)
        with pytest.raises(ClientError):
            harness.ask("s1", "status")
    harness.do(Resume("s1"))
    assert harness.ask("s1", "status")["name"] == "s1"


def test_acknowledged_writes_survive_if_the_coordinator_is_killed_at_any_kill_point(harness: FaultHarness):
    for cut in CUTS:
        victim = harness.coordinator()
        harness.do(Kill(victim, cut))
        assert harness.state(victim).faults == (Kill(victim, cut),)
        harness.write()
        wait_until(lambda: harness.state(victim).state == "killed", f"{victim} died {cut}")  # noqa: B023 -- used immediately
        harness.do(Restart(victim))
        harness.write()
    harness.wait_settled()
    assert harness.crashed_roles() == []


def test_follower_can_be_killed_at_each_kill_point(harness: FaultHarness):
    for cut in CUTS:
        victim = next(name for name in harness.servers if name != harness.coordinator())
        harness.do(Kill(victim, cut))
        harness.write()
        wait_until(lambda: harness.state(victim).state == "killed", f"{victim} died {cut}")  # noqa: B023 -- used immediately
        harness.do(Restart(victim))
    harness.wait_settled()


def test_server_halted_by_a_full_disk_can_be_restarted(harness: FaultHarness):
    victim = harness.coordinator()
    harness.do(FillDisk(victim))
    harness.write()
    wait_until(lambda: harness.state(victim).state == "down", "it halts")
    assert any("full" in sentence for sentence in harness.notices)
    harness.do(Restart(victim))
    harness.wait_settled()


def test_slow_disk_of_one_follower_does_not_delay_writes(harness: FaultHarness):
    follower = next(name for name in harness.servers if name != harness.coordinator())
    harness.do(SlowDisk(follower, 0.3))
    for _ in range(3):
        harness.write()
    harness.do(SlowDisk(follower, 0.0))
    harness.wait_settled()


def test_server_restarted_with_a_blank_disk_votes_again(harness: FaultHarness):
    victim = harness.coordinator()
    other = next(name for name in harness.servers if name != victim)
    harness.write()
    harness.do(Restart(victim, blank_disk=True))
    harness.write()

    def is_back() -> bool:
        members = harness.ask(other, "members")
        return (
            sorted(members["voters"]) == sorted(harness.servers) and harness.ask(victim, "status")["role"] != "learner"
        )

    wait_until(is_back, "the new replica votes")
    harness.wait_settled()


def test_cluster_with_paused_roles_stops_in_time(kind: str):
    with fault_harness(kind) as harness:
        for name in [*BEHIND_THE_BROKER, "broker"]:
            harness.do(Pause(name))
