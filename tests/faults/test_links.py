"""Typed texts become faults of links."""

import pytest

from coreto.faults.links import Delay, Drop, Partition, Reorder, message_kinds
from coreto.texts.quantities import UnreadableError


def ways(faults):
    return {(fault.source, fault.target) for fault in faults}


@pytest.mark.parametrize("text", ["s1 | s2,s3", "s1|s2, s3", " s1  |  s2 s3 "])
def test_partition_cuts_both_directions_between_groups(text):
    found = Partition.read(text)
    assert {fault.code() for fault in found} == {"cut"}
    assert ways(found) == {("s1", "s2"), ("s2", "s1"), ("s1", "s3"), ("s3", "s1")}


def test_three_groups_are_cut_off_from_each_other():
    assert len(ways(Partition.read("s1 | s2 | s3"))) == 6


@pytest.mark.parametrize("text", ["s1 -> s2", "s1->s2"])
def test_arrow_syntax_creates_a_one_way_partition(text):
    assert ways(Partition.read(text)) == {("s1", "s2")}


def test_one_way_partition_accepts_a_group_of_roles():
    assert ways(Partition.read("s1,s2 -> broker")) == {("s1", "broker"), ("s2", "broker")}


def test_delay_command_affects_both_directions_unless_arrow_syntax_is_used():
    assert Delay.read("s1 s2 200ms±50") == (
        Delay("s1", "s2", seconds=0.2, spread=0.05),
        Delay("s2", "s1", seconds=0.2, spread=0.05),
    )
    assert ways(Delay.read("s1 -> s2 1s")) == {("s1", "s2")}
    assert ways(Delay.read("s1->s2 1s")) == {("s1", "s2")}


def test_drop_command_accepts_a_group_as_source_or_target():
    assert ways(Drop.read("s1,s2 -> s3 30%")) == {("s1", "s3"), ("s2", "s3")}


def test_percentage_of_affected_messages_can_be_omitted():
    assert {fault.share for fault in Drop.read("s1 s2 30%")} == {0.3}
    assert {fault.share for fault in Reorder.read("s1 s2")} == {1.0}
    assert {fault.share for fault in Reorder.read("s1 s2 5%")} == {0.05}


@pytest.mark.parametrize("text", ["s1 | s2 --kind append", "s1 -> s2 --kind=append"])
def test_fault_can_be_limited_to_one_kind_of_message(text):
    assert {fault.kind for fault in Partition.read(text)} == {"append"}


def test_fault_can_be_limited_to_a_kind_of_message_from_any_role():
    assert {"append", "call", "ready", "work", "publish", "heartbeat"} <= message_kinds()


@pytest.mark.parametrize(
    "text", ["", "s1", "s1 |", "| s1", "s1 | s1", "s1 | s2,s1", "s1 ->", "s1 -> s2 -> s3", "s1 -> s2 | s3", "s1 -> s1"]
)
def test_invalid_partition_gives_a_clear_error(text):
    with pytest.raises(UnreadableError):
        Partition.read(text)


@pytest.mark.parametrize("text", ["", "s1", "s1 s2", "s1 s1 1s", "s1 s2 1s 2s", "s1 s2 -> 1s", "-> s1 s2 1s"])
def test_invalid_delay_gives_a_clear_error(text):
    with pytest.raises(UnreadableError):
        Delay.read(text)


@pytest.mark.parametrize("text", ["s1 s2 30", "s1 s2", "s1 s2 30% 40%", "s1 s2 30% --kind dance", "s1 s2 30% --kind"])
def test_invalid_percentage_gives_a_clear_error(text):
    with pytest.raises(UnreadableError):
        Drop.read(text)
