"""The fault injector with fake roles: which commands it sends, and in what order."""

import threading
import time

import pytest

from coreto.client.errors import TimedOutError
from coreto.faults.active import RoleState
from coreto.faults.links import Delay, Drop, Heal, Inject, Partition
from coreto.faults.roles import Drift, FillDisk, Kill, Pause, Restart, Resume, Skew, SlowDisk
from coreto.launcher.admin.control_client import JournalClient
from coreto.launcher.admin.injector import FAULTS_MAX, HOLD_SECONDS
from coreto.launcher.admin.requests import Info, InForce, RequestRefusedError
from coreto.net import role_commands
from tests.launcher.admin.fake_roles import World

pytestmark = pytest.mark.processes

CUT = Partition("s1", "s2")
LATER_SECONDS = 0.05
BACK = Partition("s2", "s1")


@pytest.fixture
def world():
    return World()


def test_faults_between_roles_are_sent_to_every_role(world):
    world.ask(Inject((CUT,)))
    world.ask(Inject((BACK,)))
    for name, role in world.roles.items():
        assert role.suffered == [role_commands.PutFaults((CUT,)), role_commands.PutFaults((CUT, BACK))], name
    world.ask(Heal())
    assert world.roles["s1"].suffered[-1] == role_commands.PutFaults(())
    assert world.ask(InForce())["links"] == ()


def test_healing_one_link_leaves_faults_on_other_links_active(world):
    world.ask(Inject((CUT, BACK, Drop("s1", "s3", share=0.3))))
    world.ask(Heal((("s1", "s2"), ("s2", "s1"))))
    assert [(link["source"], link["target"]) for link in world.ask(InForce())["links"]] == [("s1", "s3")]
    assert world.refused(Heal((("s1", "s9"),))) == "role_unknown"


def test_new_link_fault_replaces_a_fault_of_the_same_type(world):
    world.ask(Inject((Drop("s1", "s2", share=0.3),)))
    world.ask(Inject((Drop("s1", "s2", share=0.6), Delay("s1", "s2", seconds=1.0))))
    assert [(link["effect"], link["share"]) for link in world.ask(InForce())["links"]] == [
        ("drop", 0.6),
        ("delay", 1.0),
    ]
    world.ask(Inject((Drop("s1", "s2", share=0.0), Delay("s1", "s2", seconds=0.0))))
    assert world.ask(InForce())["links"] == ()


@pytest.mark.parametrize(
    ("ends", "is_link"),
    [
        (("s1", "s2"), True),
        (("s1", "broker"), True),
        (("proxy", "s1"), True),
        (("s3", "reference"), True),
        (("clients", "broker"), True),
        (("proxy", "view-text"), True),
        (("reference", "proxy"), False),
        (("clients", "proxy"), False),
        (("clients", "s1"), False),
        (("s1", "view-text"), False),
        (("s1", "s1"), False),
    ],
)
def test_link_fault_between_roles_that_never_communicate_is_refused(world, ends, is_link):
    request = Inject((Partition(ends[0], ends[1]),))
    if is_link:
        world.ask(request)
    else:
        assert world.refused(request) == "no_link"


def test_partition_affects_only_roles_that_exchange_messages(world):
    world.ask(Inject((Partition("broker", "s1"), Partition("broker", "reference"))))
    assert [(link["source"], link["target"]) for link in world.ask(InForce())["links"]] == [("broker", "s1")]


def test_too_many_faults_are_refused_and_change_nothing(world):
    kinds = [f"kind{number}" for number in range(FAULTS_MAX + 1)]
    assert world.refused(Inject(tuple(Partition("s1", "s2", kind=kind) for kind in kinds))) == "faults_many"
    assert world.ask(InForce())["links"] == ()


@pytest.mark.parametrize(
    ("request_", "code"),
    [
        (Kill("s9"), "role_unknown"),
        (Inject((Partition("s1", "s9"),)), "role_unknown"),
        (Kill("broker", "mid-batch"), "no_server"),
        (Restart("broker", blank_disk=True), "no_server"),
        (SlowDisk("proxy", 1.0), "no_server"),
        (Drift("reference", 1.0), "no_server"),
        (Info(), "unknown_request"),
    ],
    ids=str,
)
def test_invalid_fault_injection_request_is_refused_and_has_no_effect(world, request_, code):
    assert world.refused(request_) == code
    assert world.done == []
    assert not any(role.suffered for role in world.roles.values())


@pytest.mark.parametrize("fault", [Kill, Restart, Pause, Resume])
def test_faults_can_be_injected_into_roles_other_than_servers(world, fault):
    assert world.ask(fault("broker")) == {"done": True}


def test_killed_role_is_reported_and_cannot_be_killed_again(world):
    world.ask(Kill("s2"))
    assert world.roles["s2"].suffered == ["kill"]
    assert world.done == ["ended s2"]
    assert world.state("s2").state == "killed"
    assert world.refused(Kill("s2")) == "not_running"
    assert world.injector.classify_exit("s2") == "killed"


def test_immediate_kill_overrides_a_pending_kill_at_a_crash_point(world):
    world.ask(Kill("s2", "after-persist"))
    world.ask(Kill("s2"))
    assert world.injector.classify_exit("s2") == "killed"


def test_server_that_exits_at_an_injected_crash_point_is_reported_as_killed(world):
    world.ask(Kill("s2", "after-persist"))
    assert world.roles["s2"].suffered == [Kill("s2", "after-persist")]
    assert world.state("s2").faults == (Kill("s2", "after-persist"),)
    assert world.injector.classify_exit("s2") == "cut"
    assert world.state("s2") == RoleState("s2", "killed")


def test_a_role_that_crashes_is_down_until_it_is_started(world):
    assert world.injector.classify_exit("s2") == "crashed"
    assert world.state("s2").state == "down"
    world.start("s2")
    assert world.state("s2").state == "running"


def test_active_faults_are_sent_to_a_restarted_role(world):
    world.ask(Inject((CUT,)))
    world.ask(SlowDisk("s1", 0.5))
    world.ask(Drift("s1", 300.0))
    world.ask(Skew("s1", 5.0))
    world.ask(FillDisk("s1"))
    world.ask(Restart("s1"))
    assert world.done == ["ended s1", "start s1"]
    assert world.roles["s1"].suffered == [role_commands.PutFaults((CUT,)), SlowDisk("s1", 0.5), Drift("s1", 300.0)]
    assert world.state("s1").faults == (SlowDisk("s1", 0.5), Drift("s1", 300.0))


def test_repeated_clock_jumps_add_up(world):
    world.ask(Skew("s1", 5.0))
    world.ask(Skew("s1", -1.0))
    assert world.state("s1").faults == (Skew("s1", 4.0),)


def test_clock_synchronization_is_paused_while_several_clocks_are_being_skewed(world):
    for name in ("s1", "s3"):
        role = world.roles[name]
        role.on_mark = lambda number, name=name, role=role: (
            role.suffered.append("wait"),
            world.injector.on_mark(name, number),
        )
    world.ask(Skew("s1,s2", 5.0))
    hold, go_on = role_commands.HoldClockRounds(HOLD_SECONDS), role_commands.HoldClockRounds(0.0)
    assert world.roles["s1"].suffered == [hold, "wait", Skew("s1", 5.0), "wait", go_on]
    assert world.roles["s3"].suffered == [hold, "wait", "wait", go_on]
    assert world.roles["broker"].suffered == []


def test_clock_skew_fault_is_cleared_by_the_first_synchronization_started_after_it(world):
    before = time.monotonic()
    world.ask(Skew("s1", 5.0))
    world.ask(Skew("s2", 5.0))
    world.ask(Drift("s1", 300.0))
    after = time.monotonic() + 0.001
    world.injector.on_clocks_compared(["s1", "s2", "s3"], before)
    assert world.state("s1").faults == (Skew("s1", 5.0), Drift("s1", 300.0))
    world.injector.on_clocks_compared(["s1", "s3"], after)
    assert world.state("s1").faults == (Drift("s1", 300.0),)
    assert world.state("s2").faults == (Skew("s2", 5.0),)


def test_resumed_role_receives_the_active_faults(world):
    world.ask(Pause("s1"))
    assert world.state("s1").state == "paused"
    world.ask(Inject((CUT,)))
    assert world.roles["s1"].suffered == ["pause"]
    world.ask(Resume("s1"))
    assert world.roles["s1"].suffered == ["pause", "resume", role_commands.PutFaults((CUT,))]
    assert world.state("s1").state == "running"


@pytest.mark.parametrize("fault", [Inject((CUT,)), Pause("s1")], ids=["partition", "pause"])
def test_fault_request_is_answered_after_all_roles_have_applied_it(world, fault):
    followed = []

    def follow(number):
        followed.append(number)
        world.injector.on_mark("s1", number)

    world.roles["s1"].on_mark = lambda number: threading.Timer(LATER_SECONDS, follow, [number]).start()
    world.ask(fault)
    assert followed


@pytest.fixture
def held_marks(world, monkeypatch):
    """The marks that s1 has received. It confirms none."""
    monkeypatch.setattr("coreto.launcher.admin.injector.COMMAND_TIMEOUT", 0.0)
    marks = []
    world.roles["s1"].on_mark = marks.append
    return marks


@pytest.mark.parametrize("fault", [Inject((CUT,)), Pause("s1"), SlowDisk("s1", 1.0), Skew("s1,s2", 1.0)], ids=repr)
def test_injected_fault_is_unconfirmed_until_the_role_acknowledges_it(world, held_marks, fault):
    assert world.ask(fault) == {"done": False, "unconfirmed": {"s1": held_marks[-1]}}
    world.injector.on_mark("s1", held_marks[-1] - 1)
    assert world.injector.in_force().lagging == {"s1": held_marks[-1] - 1}
    world.injector.on_mark("s1", held_marks[-1])
    assert world.injector.in_force().lagging == {}


@pytest.mark.parametrize("fault", [Inject((Partition("s2", "s3"),)), Kill("s2"), Heal(())], ids=repr)
def test_fault_needs_no_confirmation_from_a_role_that_it_does_not_affect(world, held_marks, fault):
    assert world.ask(fault) == {"done": True}


@pytest.mark.parametrize("fault", [Heal(()), Pause("s1")], ids=repr)
def test_repeating_an_unconfirmed_fault_request_does_not_confirm_it(world, held_marks, fault):
    world.ask(Inject((CUT,)))
    assert [list(world.ask(fault)["unconfirmed"]) for _ in range(2)] == [["s1"], ["s1"]]


def test_acknowledgement_meant_for_an_earlier_launcher_does_not_confirm_a_fault(world, held_marks):
    world.injector.on_mark("s1", 1000)
    assert not world.ask(Pause("s1"))["done"]


def test_pause_request_times_out_if_the_server_disconnects_before_confirming(world, held_marks):
    class Client(JournalClient):
        def _exchange(self, request, wait_ms):
            reply = world.ask(request)
            world.roles.pop("s1", None)
            return reply

    with pytest.raises(TimedOutError, match="Not confirmed: no response from s1"):
        Client().ask(Pause("s1"))


def test_role_counts_as_running_until_it_confirms_its_pause(world, held_marks):
    world.ask(Pause("s1"))
    assert world.state("s1") == RoleState("s1", "running", requested_state="paused")
    world.injector.on_mark("s1", held_marks[-1])
    assert world.state("s1") == RoleState("s1", "paused")


def test_role_that_does_not_exit_is_not_reported_as_killed_or_wiped(world):
    role = world.roles["s1"]
    role.kill = role.stop = role.join = lambda: False
    assert list(world.ask(Kill("s1"))["unconfirmed"]) == ["s1"]
    assert world.state("s1").state == "running"
    assert world.refused(Restart("s1", blank_disk=True)) == "not_started"
    assert {"wipe s1", "start s1"}.isdisjoint(world.done)
    role.alive = False
    assert world.state("s1") == RoleState("s1", "killed")


def test_paused_role_is_stopped_before_its_restart(world):
    world.ask(Pause("s1"))
    old = world.roles["s1"]
    world.ask(Restart("s1"))
    assert old.suffered == ["pause", "resume", "stop"]
    assert world.state("s1").state == "running"


def test_restart_with_a_blank_disk_wipes_the_stopped_server(world):
    world.ask(Restart("s1", blank_disk=True))
    assert world.done == ["ended s1", "wipe s1", "start s1"]


def test_kill_and_restart_are_reported_before_their_effects(world):
    world.ask(Kill("s1"))
    world.ask(Restart("s1"))
    with pytest.raises(RequestRefusedError):
        world.ask(Restart("broker", blank_disk=True))
    assert world.done == ["ended s1", "start s1"]
    assert world.noted == [("kill", 0), ("restart", 1)]


def test_role_that_fails_to_restart_stays_down_and_the_error_is_reported(world):
    world.failure = RuntimeError("no luck")
    with pytest.raises(RequestRefusedError) as caught:
        world.ask(Restart("s1"))
    assert caught.value.code == "not_started"
    assert caught.value.fields == {"name": "s1", "reason": "no luck"}
    assert world.injector.classify_exit("s1") == "given up"
