"""The network between roles is cut, slowed and made unreliable."""

import itertools

import pytest

from coreto.client.errors import RefusedError
from coreto.faults.links import AnyLinkFault, Delay, Drop, Duplicate, Heal, Inject, Partition, Reorder
from tests.support.breaking import Broken
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def refusal(broken: Broken, server: str) -> str:
    """Return the error code of a refused write, empty for success."""
    try:
        broken.ask(server, "login", user="late")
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


def test_isolated_coordinator_is_replaced(broken: Broken):
    broken.write()
    old = broken.coordinator()
    others = [name for name in broken.servers if name != old]
    broken.cut(old, ",".join(others))
    wait_until(lambda: broken.coordinator() in others, "a new coordinator is elected", 30.0)
    wait_until(lambda: refusal(broken, old) == "no_quorum", "the minority refuses writes", 30.0)
    for _ in range(5):
        broken.write()
    broken.do(Heal())
    broken.wait_settled()


def test_writes_succeed_while_messages_from_the_coordinator_do_not_reach_its_followers(broken: Broken):
    old = broken.coordinator()
    for name in broken.servers:
        if name != old:
            broken.do(Inject((Partition(old, name),)))
    broken.write()
    broken.do(Heal())
    broken.wait_settled()


def test_writes_succeed_while_the_coordinator_is_cut_off_from_the_broker(broken: Broken):
    old = broken.coordinator()
    broken.cut(old, "broker")
    broken.write()
    broken.do(Heal())
    broken.wait_settled()


@with_effects("delay", "duplicate", "reorder", "drop")
def test_acknowledged_writes_survive_unreliable_links(broken: Broken, effect):
    broken.do(Inject(tuple(bad(effect, a, b) for a, b in itertools.permutations(["broker", *broken.servers], 2))))
    for _ in range(10):
        broken.write()
    broken.do(Heal())
    broken.wait_settled()
    users = broken.client.users()
    assert len(users) == len(set(users))


def test_fault_for_one_kind_of_message_does_not_affect_other_kinds(broken: Broken):
    old = broken.coordinator()
    followers = [name for name in broken.servers if name != old]
    broken.do(Inject(tuple(Partition(old, name, kind="call") for name in followers)))
    broken.write()
    assert broken.coordinator() == old


@with_effects("delay", "duplicate", "drop")
def test_faults_can_affect_messages_of_clients(broken: Broken, effect):
    broken.do(Inject((bad(effect, "clients", "broker"), bad(effect, "broker", "clients"))))
    for _ in range(5):
        broken.write()
    assert set(broken.client.users()) == broken.acknowledged
