"""External servers: their clocks are read and set with the course's `clock`, but do not count (protocol.md §2, §5)."""

import pytest

from coreto.core.clocks.external_clocks import EXTERNAL_CLOCKS_MAX
from coreto.core.effects import Connect
from coreto.journal.events import ClockRound
from coreto.wire.peer import Join
from coreto.wire.services import Clock
from tests.core.clocks.timekeeping import HOUR, Timekeeper
from tests.support.machines import from_peer

PLACE = "tcp://127.0.0.1:5999"
STRANGER = {"name": "node", "rank": 9, "address": PLACE, "coordinator": False}


def keeper_with(*rows, others=("b",)):
    """A coordinator with these rows on the list, in a round in which our servers have answered."""
    keeper = Timekeeper(*others)
    keeper.reply_with_offsets(*((name, 0.0) for name in others))
    keeper.node.on_list(list(rows), keeper.time.now)
    keeper.next_round()
    keeper.reply_with_offsets(*((name, 0.0) for name in others))
    return keeper


def answer(keeper, question, **data):
    """Answer as the external server."""
    keeper.node.wake(keeper.time.now)
    keeper.node.berkeley.on_external_reply(question.number, data, keeper.time.now)
    keeper.end_turn()


@pytest.fixture
def keeper():
    return keeper_with(STRANGER)


@pytest.fixture
def question(keeper):
    """Return the requests to external servers."""
    (found,) = keeper.external_requests()
    return found


def now_of(keeper):
    return keeper.node.clock.read(keeper.time.now)


def test_clock_of_an_external_server_is_read_through_the_course_protocol(keeper, question):
    assert (question.address, question.request) == (PLACE, Clock())


@pytest.mark.parametrize("place", [{"address": "127.0.0.1:5999"}, {"address": "", "addr": PLACE}])
def test_external_server_address_is_accepted_under_either_the_address_or_addr_key(place):
    (question,) = keeper_with({"name": "node", "rank": 9, **place}).external_requests()
    assert question.address == PLACE


def test_unreachable_learner_is_not_mistaken_for_an_external_server():
    assert keeper_with({**STRANGER, "name": "s5", "replica": "its-id"}).external_requests() == []


def test_correction_sent_to_an_external_clock_compensates_for_network_delay(keeper, question):
    keeper.time.now += 0.016
    answer(keeper, question, time=now_of(keeper) - 0.008 + 90.0, clock=4)
    (told,) = keeper.external_requests()
    assert told.request.time == pytest.approx(now_of(keeper) + 0.008, rel=0, abs=1e-5)
    row = keeper.report()["node"]
    assert row.offset == pytest.approx(90.0)
    assert row.adjustment == pytest.approx(-90.0)
    assert row.left_out == "foreign"


def test_external_clock_that_is_right_within_the_measurement_error_is_not_set(keeper, question):
    keeper.time.now += 0.016
    answer(keeper, question, time=now_of(keeper) - 0.008 + 0.005)
    assert keeper.external_requests() == []
    assert keeper.report()["node"].adjustment is None


def test_time_in_milliseconds_is_accepted(keeper, question):
    answer(keeper, question, time=now_of(keeper) * 1000 + 90_000)
    assert keeper.report()["node"].offset == pytest.approx(90.0)


@pytest.mark.parametrize("time", [None, "noon", True, float("nan"), float("inf"), -5, [1]])
def test_external_server_that_does_not_send_its_time_is_ignored(keeper, question, time):
    answer(keeper, question, time=time, clock="x")
    assert keeper.left_out() == {"node": "no_time"}
    assert keeper.external_requests() == []


def test_unresponsive_external_server_delays_clock_synchronization_only_briefly(keeper, question):
    keeper.turn(keeper.settings.sync_deadline)
    assert keeper.left_out() == {"node": "no_answer"}
    answer(keeper, question, time=5.0)
    assert len(keeper.events_of(ClockRound)) == 2


def test_clock_of_an_external_server_does_not_count_towards_the_average():
    """Anybody can register on the list: three external servers an hour ahead do not change our clocks."""
    rows = [{**STRANGER, "name": f"x{n}", "address": f"tcp://127.0.0.1:{n}"} for n in (1, 2, 3)]
    keeper = keeper_with(*rows)
    for question in keeper.external_requests():
        answer(keeper, question, time=now_of(keeper) + HOUR)
    assert keeper.adjusted()["b"] == 0.0
    assert keeper.offset() == 0.0


def test_external_clocks_are_not_set_while_our_own_clocks_disagree():
    keeper = Timekeeper("b")
    keeper.node.on_list([STRANGER], keeper.time.now)
    keeper.reply_with_offsets(("b", 0.0))
    keeper.next_round()
    (question,) = keeper.external_requests()
    keeper.reply_with_offsets(("b", HOUR))
    answer(keeper, question, time=now_of(keeper) + 90.0)
    assert keeper.events_of(ClockRound)[-1].agreed is False
    assert keeper.external_requests() == []


@pytest.mark.parametrize(
    "row",
    [
        "nonsense",
        {"name": "b", "address": PLACE},
        {"name": "a", "address": PLACE},
        {"name": "node"},
        {"name": "node", "address": ""},
        {"name": "node", "address": "inproc://peer/a"},
        {"name": 5, "address": PLACE},
        {"name": "node", "address": 5},
    ],
)
def test_members_and_unusable_addresses_are_not_treated_as_external_servers(row):
    keeper = keeper_with(row)
    assert keeper.external_requests() == []


def test_external_server_that_joins_is_treated_as_a_member():
    keeper = keeper_with(STRANGER)
    keeper.external_requests()
    keeper.turn(keeper.settings.sync_deadline)
    keeper.receive(from_peer("node", Join(name="node", address=PLACE)))
    keeper.next_round()
    assert keeper.external_requests() == []
    assert {to for to, _question in keeper.asked} == {"b", "node"}


def test_coordinator_reads_only_a_limited_number_of_external_clocks():
    rows = [{**STRANGER, "name": f"x{n}", "address": f"tcp://127.0.0.1:{n}"} for n in range(1, 1000)]
    assert len(keeper_with(*rows).external_requests()) == EXTERNAL_CLOCKS_MAX


def test_external_server_that_is_no_longer_listed_gets_no_clock_requests():
    keeper = keeper_with(STRANGER)
    keeper.external_requests()
    keeper.turn(keeper.settings.sync_deadline)
    keeper.node.on_list([], keeper.time.now)
    keeper.next_round()
    assert keeper.external_requests() == []


def test_server_list_does_not_change_the_addresses_of_configured_peers():
    keeper = keeper_with({"name": "b", "address": "tcp://127.0.0.1:9"})
    assert "tcp://127.0.0.1:9" not in {effect.address for effect in keeper.others if isinstance(effect, Connect)}
