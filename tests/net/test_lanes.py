"""The faults of one direction between two roles."""

import pytest

from coreto.faults.links import Delay, Drop, Duplicate, FaultTable, Reorder
from coreto.net.lane import DELAYED_MAX, OVERTAKEN_SECONDS, Lane

NOW = 100.0


@pytest.fixture
def faults():
    return FaultTable()


@pytest.fixture
def lane(faults):
    return Lane(faults, "s1", "s2")


def put(lane, *texts, now=NOW):
    for text in texts:
        lane.add([text], now)


def due(lane, now):
    return [frames[0] for frames in lane.pop_due(now)]


def test_message_passes_immediately_if_no_fault_applies_to_it(lane):
    assert lane.is_clear
    put(lane, b"1", b"2")
    assert due(lane, NOW) == [b"1", b"2"]
    assert lane.deadline() == float("inf")


def test_delayed_message_passes_when_it_is_due(lane, faults):
    faults.replace_all((Delay("s1", "s2", seconds=0.2),))
    assert not lane.is_clear
    put(lane, b"1")
    assert due(lane, NOW + 0.1) == []
    assert lane.deadline() == pytest.approx(NOW + 0.2)
    assert due(lane, NOW + 0.2) == [b"1"]
    assert due(lane, NOW + 9.0) == []


def test_messages_keep_their_order_despite_varying_delays(lane, faults):
    faults.replace_all((Delay("s1", "s2", seconds=0.2, spread=0.2),))
    texts = [b"%d" % number for number in range(100)]
    put(lane, *texts)
    arrived = [text for step in range(50) for text in due(lane, NOW + step / 100)]
    assert arrived == texts


def test_message_waits_for_an_earlier_delayed_message_after_the_fault_has_ended(lane, faults):
    faults.replace_all((Delay("s1", "s2", seconds=0.2),))
    put(lane, b"1")
    faults.replace_all(())
    assert not lane.is_clear
    put(lane, b"2", now=NOW + 0.1)
    assert due(lane, NOW + 0.1) == []
    assert due(lane, NOW + 0.2) == [b"1", b"2"]
    assert lane.is_clear


def test_reordered_message_is_overtaken_by_the_next_one(lane, faults):
    faults.replace_all((Reorder("s1", "s2"),))
    put(lane, b"1", b"2", b"3", b"4")
    assert due(lane, NOW) == [b"2", b"1", b"4", b"3"]


def test_reordered_message_passes_after_a_wait_if_no_other_message_follows(lane, faults):
    faults.replace_all((Reorder("s1", "s2"),))
    put(lane, b"1")
    assert due(lane, NOW) == []
    assert lane.deadline() == pytest.approx(NOW + OVERTAKEN_SECONDS)
    assert due(lane, NOW + OVERTAKEN_SECONDS) == [b"1"]


def test_duplicated_message_passes_twice(lane, faults):
    faults.replace_all((Duplicate("s1", "s2"),))
    put(lane, b"1", b"2")
    assert due(lane, NOW) == [b"1", b"1", b"2", b"2"]


def test_number_of_delayed_messages_is_limited(lane, faults):
    faults.replace_all((Delay("s1", "s2", seconds=10.0),))
    put(lane, *[b"x"] * (DELAYED_MAX + 5))
    assert len(due(lane, NOW + 10.0)) == DELAYED_MAX


def test_kind_of_a_message_is_recognised_by_the_service_name_in_its_last_frame(lane, faults):
    from coreto.wire.peer import PreVoteReply, StaleEpoch, write_peer

    faults.replace_all((Drop("s1", "s2", kind="refuse"),))
    kept = write_peer(PreVoteReply(round=1, rank=1, eligible=True, coordinator_is_alive=False, max_epoch_counter=0))
    lost = write_peer(StaleEpoch(promised=(1, "a")))  # type: ignore[arg-type]
    lane.add([b"route", kept], NOW)
    lane.add([b"route", lost], NOW)
    lane.add([b"route", b"\xff no message"], NOW)
    assert [frames[-1] for frames in lane.pop_due(NOW)] == [kept, b"\xff no message"]
