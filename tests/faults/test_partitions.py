"""The network between roles is cut, slowed and made unreliable."""

import itertools

import pytest

from coreto.client.errors import RefusedError
from coreto.faults.links import AnyLinkFault, Delay, Drop, Duplicate, Heal, Inject, Partition, Reorder
from tests.support.fault_harness import FaultHarness
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def refusal(harness: FaultHarness, server: str) -> str:
    """Return the error code of a refused write, empty for success."""
    try:
        harness.ask(server, "login", user="late")
    except RefusedError as error:
        return error.code
    return ""


def bad(effect: str, source: str, target: str) -> AnyLinkFault:
    """A fault that disturbs the protocol, but still lets it work."""
    faults: dict[str, AnyLinkFault] = {
        "delay": Delay(source, target, seconds=0.02, spread=0.02),
        "drop": Drop(source, target, share=0.1),
        "duplicate": Duplicate(source, target),
        "reorder": Reorder(source, target),
    }
    return faults[effect]


def with_effects(*effects):
    """Each effect with threads, and the last with processes. `test_fault_effects` has every effect in processes."""
    in_processes = pytest.param("processes", effects[-1], marks=pytest.mark.nightly("CI runs this on threads"))
    cases = [*(("threads", effect) for effect in effects), in_processes]
    return pytest.mark.parametrize(("kind", "effect"), cases)


def test_isolated_coordinator_is_replaced(harness: FaultHarness):
    harness.write()
    old = harness.coordinator()
    others = [name for name in harness.servers if name != old]
    harness.cut(old, ",".join(others))
    wait_until(lambda: harness.coordinator() in others, "a new coordinator is elected", 30.0)
    wait_until(lambda: refusal(harness, old) == "no_quorum", "the minority refuses writes", 30.0)
    for _ in range(5):
        harness.write()
    harness.do(Heal())
    harness.wait_settled()


def test_writes_succeed_while_messages_from_the_coordinator_do_not_reach_its_followers(harness: FaultHarness):
    old = harness.coordinator()
    for name in harness.servers:
        if name != old:
            harness.do(Inject((Partition(old, name),)))
    harness.write()
    harness.do(Heal())
    harness.wait_settled()


def test_writes_succeed_while_the_coordinator_is_cut_off_from_the_broker(harness: FaultHarness):
    old = harness.coordinator()
    harness.cut(old, "broker")
    harness.write()
    harness.do(Heal())
    harness.wait_settled()


@with_effects("delay", "duplicate", "reorder", "drop")
def test_acknowledged_writes_survive_unreliable_links(harness: FaultHarness, effect):
    harness.do(Inject(tuple(bad(effect, a, b) for a, b in itertools.permutations(["broker", *harness.servers], 2))))
    for _ in range(10):
        harness.write()
    harness.do(Heal())
    harness.wait_settled()
    users = harness.client.users()
    assert len(users) == len(set(users))


def test_fault_for_one_kind_of_message_does_not_affect_other_kinds(harness: FaultHarness):
    old = harness.coordinator()
    followers = [name for name in harness.servers if name != old]
    harness.do(Inject(tuple(Partition(old, name, kind="call") for name in followers)))
    harness.write()
    assert harness.coordinator() == old


@with_effects("delay", "duplicate", "drop")
def test_faults_can_affect_messages_of_clients(harness: FaultHarness, effect):
    harness.do(Inject((bad(effect, "clients", "broker"), bad(effect, "broker", "clients"))))
    for _ in range(5):
        harness.write()
    assert set(harness.client.users()) == harness.acknowledged
