"""`FaultTable.decide`, for single messages."""

import random

import msgspec
import pytest

from coreto.faults.links import (
    DELIVERED_AT_ONCE,
    LOST,
    AnyLinkFault,
    Delay,
    Delivery,
    Drop,
    Duplicate,
    FaultTable,
    Partition,
)

MANY = 2000


def never_asked():
    raise AssertionError("the kind of the message was asked for")


def table(*faults):
    made = FaultTable()
    made.replace_all(faults)
    return made


def fate(faults, source="s1", target="s2", kind=never_asked, seed=1):
    return faults.decide(source, target, kind, random.Random(seed))


def test_message_passes_if_no_fault_applies_to_it():
    assert fate(table()) == DELIVERED_AT_ONCE
    assert not table().affects_link("s1", "s2")


def test_cut_link_drops_messages_in_one_direction_only():
    faults = table(Partition("s1", "s2"))
    assert fate(faults) == LOST
    assert fate(faults, "s2", "s1") == DELIVERED_AT_ONCE
    assert fate(faults, "s1", "s3") == DELIVERED_AT_ONCE


def test_new_faults_replace_the_old_ones():
    faults = table(Partition("s1", "s2"))
    faults.replace_all((Partition("s2", "s1"),))
    assert fate(faults) == DELIVERED_AT_ONCE
    assert fate(faults, "s2", "s1") == LOST
    faults.replace_all(())
    assert not faults.affects_link("s2", "s1")


def test_delay_is_within_its_spread_and_never_negative():
    faults = table(Delay("s1", "s2", seconds=0.2, spread=0.05))
    delays = [fate(faults, seed=seed).delays[0] for seed in range(MANY)]
    assert min(delays) >= 0.15
    assert max(delays) <= 0.25
    assert max(delays) - min(delays) > 0.09
    wild = table(Delay("s1", "s2", seconds=0.01, spread=5.0))
    assert min(fate(wild, seed=seed).delays[0] for seed in range(MANY)) == 0.0


@pytest.mark.parametrize("share", [0.0, 0.3, 1.0])
def test_requested_percentage_of_messages_is_dropped(share):
    faults = table(Drop("s1", "s2", share=share))
    chance = random.Random(7)
    lost = sum(faults.decide("s1", "s2", never_asked, chance) == LOST for _ in range(MANY))
    assert abs(lost / MANY - share) < 0.04


def test_both_copies_of_a_duplicated_message_are_delayed():
    faults = table(Duplicate("s1", "s2"), Delay("s1", "s2", seconds=1.0))
    assert fate(faults) == Delivery((1.0, 1.0))


def test_dropped_message_is_not_duplicated():
    for order in ((0, 1), (1, 0)):
        both = Drop("s1", "s2"), Duplicate("s1", "s2")
        assert not fate(table(*(both[place] for place in order))).delays


def test_fault_for_one_kind_of_message_does_not_affect_other_kinds():
    faults = table(Partition("s1", "s2", kind="append"))
    assert fate(faults, kind=lambda: "append") == LOST
    assert fate(faults, kind=lambda: "call") == DELIVERED_AT_ONCE


def test_faults_with_the_same_seed_affect_the_same_messages():
    faults = table(Drop("s1", "s2", share=0.5))

    def run():
        chance = random.Random(3)
        return [faults.decide("s1", "s2", never_asked, chance) for _ in range(50)]

    assert run() == run()


def test_faults_can_be_encoded_and_decoded():
    faults = (Delay("s1", "s2", 0.5, "append", 0.2, 0.05),)
    assert msgspec.json.decode(msgspec.json.encode(faults), type=tuple[AnyLinkFault, ...]) == faults
