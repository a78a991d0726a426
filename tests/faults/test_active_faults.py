"""Descriptions of active faults."""

import pytest

from coreto.faults.active import BY_CODE, FaultsInForce, RoleState, describe_active_faults, fault_of
from coreto.faults.links import LINK_FAULTS, Delay, Drop, Duplicate, LinkFault, Partition, Reorder
from coreto.faults.roles import Drift, FillDisk, Kill, RoleFault, Skew, SlowDisk


def told(*roles, links=()):
    return describe_active_faults(FaultsInForce(tuple(roles), tuple(links)))


def test_healthy_cluster_has_no_active_faults():
    assert told(RoleState("s1"), RoleState("broker")) == []


def test_active_fault_list_describes_every_kind_of_role_fault():
    lines = told(
        RoleState("s1", "paused"),
        RoleState("s2", "killed"),
        RoleState("s3", "down"),
        RoleState(
            "s4",
            faults=(
                Kill("s4", "mid-batch"),
                SlowDisk("s4", 0.05),
                FillDisk("s4"),
                Skew("s4", -4.0),
                Drift("s4", 300.0),
            ),
        ),
    )
    words = [line for _name, line in lines]
    assert [name for name, _line in lines] == ["s1", "s2", "s3", *["s4"] * 5]
    assert "paused" in words[0]
    assert "was killed" in words[1]
    assert "halted" in words[2]
    assert "one more message" in words[3]
    assert "50 ms" in words[4]
    assert "full" in words[5]
    assert "-4 s" in words[6]
    assert "+300" in words[7]


def test_fault_with_the_same_effect_in_both_directions_is_described_once():
    both = Partition("s1", "s2"), Partition("s2", "s1")
    assert told(links=both) == [("s1 ↔ s2", "no messages get through")]
    assert told(links=both[:1]) == [("s1 → s2", "no messages get through")]
    uneven = Drop("s1", "s2", share=0.3), Drop("s2", "s1", share=0.4)
    assert [where for where, _what in told(links=uneven)] == ["s1 → s2", "s2 → s1"]


def test_every_link_fault_is_described_in_a_sentence():
    links = (
        Drop("a", "b", share=0.3, kind="append"),
        Duplicate("a", "b", share=0.1),
        Reorder("a", "b"),
        Delay("a", "b", seconds=0.2, spread=0.05),
    )
    assert [what for _where, what in told(links=links)] == [
        "30 % of the messages are lost (only append messages)",
        "10 % of the messages arrive twice",
        "100 % of the messages arrive out of order",
        "every message takes 200 ms ± 50 ms longer",
    ]


@pytest.mark.parametrize("base", [RoleFault, LinkFault])
def test_every_fault_class_has_a_code(base):
    assert set(base.__subclasses__()) <= set(BY_CODE.values())


@pytest.mark.parametrize("fault", [fault for fault in LINK_FAULTS if fault is not Partition])
def test_command_that_ends_one_link_fault_leaves_the_others_active(fault):
    begun = fault("s1", "s2", kind="append")
    name, _space, words = fault_of(begun.event()).undo_command_for(begun.event()).partition(" ")
    cures = fault.read(words)
    assert name == f"/{fault.command()}"
    assert all(cure.is_undo for cure in cures)
    assert (begun.source, begun.target, begun.kind) in {(cure.source, cure.target, cure.kind) for cure in cures}


@pytest.mark.parametrize("fault", [SlowDisk("s1", 0.5), Drift("s1", 300.0)])
def test_command_suggested_for_the_fault_of_a_role_ends_that_fault(fault):
    _name, role, words = fault.undo_command_for(fault.event()).split()
    assert type(fault).read(role, words).is_undo
