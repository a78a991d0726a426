"""Roles are killed, paused and restarted while clients send requests."""

import pytest

from coreto.client.errors import ClientError
from coreto.faults.roles import FillDisk, Kill, KillPoint, Pause, Restart, Resume, SlowDisk
from tests.support.breaking import Broken, breaking
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

CUTS: list[KillPoint] = ["before-persist", "after-persist", "mid-batch"]
BEHIND_THE_BROKER = ["reference", "proxy", "view-text", "s1", "s2", "s3"]


def test_every_role_can_be_killed_and_restarted(broken: Broken):
    for name in BEHIND_THE_BROKER:
        broken.do(Kill(name))
        assert broken.state(name).state == "killed"
        broken.write()
        broken.do(Restart(name))
        assert broken.state(name).state == "running"
        broken.write()
    broken.do(Kill("broker"))
    broken.do(Restart("broker"))
    broken.write()
    broken.wait_settled()
    assert broken.crashed_roles() == []


def test_every_role_can_be_paused_and_resumed(broken: Broken):
    for name in [*BEHIND_THE_BROKER, "broker"]:
        broken.do(Pause(name))
        assert broken.state(name).state == "paused"
        if name != "broker":
            broken.write()
        broken.do(Resume(name))
        broken.write()
    broken.wait_settled()
    assert broken.said == []


def test_paused_server_does_not_answer(broken: Broken, monkeypatch):
    broken.do(Pause("s1"))
    with monkeypatch.context() as impatient:
        impatient.setattr("coreto.client.direct_requests.ANSWER_MS", 300)
        with pytest.raises(ClientError):
            broken.ask("s1", "status")
    broken.do(Resume("s1"))
    assert broken.ask("s1", "status")["name"] == "s1"


def test_acknowledged_writes_survive_if_the_coordinator_is_killed_at_any_kill_point(broken: Broken):
    for cut in CUTS:
        victim = broken.coordinator()
        broken.do(Kill(victim, cut))
        assert broken.state(victim).faults == (Kill(victim, cut),)
        broken.write()
        wait_until(lambda: broken.state(victim).state == "killed", f"{victim} died {cut}")  # noqa: B023 -- used immediately
        broken.do(Restart(victim))
        broken.write()
    broken.wait_settled()
    assert broken.crashed_roles() == []


def test_follower_can_be_killed_at_each_kill_point(broken: Broken):
    for cut in CUTS:
        victim = next(name for name in broken.servers if name != broken.coordinator())
        broken.do(Kill(victim, cut))
        broken.write()
        wait_until(lambda: broken.state(victim).state == "killed", f"{victim} died {cut}")  # noqa: B023 -- used immediately
        broken.do(Restart(victim))
    broken.wait_settled()


def test_server_halted_by_a_full_disk_can_be_restarted(broken: Broken):
    victim = broken.coordinator()
    broken.do(FillDisk(victim))
    broken.write()
    wait_until(lambda: broken.state(victim).state == "down", "it halts")
    assert any("full" in sentence for sentence in broken.said)
    broken.do(Restart(victim))
    broken.wait_settled()


def test_slow_disk_of_one_follower_does_not_delay_writes(broken: Broken):
    follower = next(name for name in broken.servers if name != broken.coordinator())
    broken.do(SlowDisk(follower, 0.3))
    for _ in range(3):
        broken.write()
    broken.do(SlowDisk(follower, 0.0))
    broken.wait_settled()


def test_server_restarted_with_a_blank_disk_votes_again(broken: Broken):
    victim = broken.coordinator()
    other = next(name for name in broken.servers if name != victim)
    broken.write()
    broken.do(Restart(victim, blank_disk=True))
    broken.write()

    def is_back() -> bool:
        members = broken.ask(other, "members")
        return sorted(members["voters"]) == sorted(broken.servers) and broken.ask(victim, "status")["role"] != "learner"

    wait_until(is_back, "the new replica votes")
    broken.wait_settled()


def test_cluster_with_paused_roles_stops_in_time(kind: str):
    with breaking(kind) as broken:
        for name in [*BEHIND_THE_BROKER, "broker"]:
            broken.do(Pause(name))
