"""The names of servers in a journal with every message."""

import pytest

from coreto.journal.recorder import Recorder
from coreto.journal.traffic_events import Received, Sent
from coreto.recording.traffic import ServerTraffic
from coreto.wire.log import EPOCH_ZERO
from coreto.wire.peer import Fetch, Hello, Join
from coreto.wire.services import Heartbeat, ListServers
from tests.support.machines import Server, from_peer

FETCH = Fetch(epoch=EPOCH_ZERO, after=0, upto=1)


@pytest.fixture
def told():
    """The recorded events."""
    return []


@pytest.fixture
def traffic(told):
    """The `ServerTraffic` of one voter of three."""
    return ServerTraffic(Server("a", "abc").node, Recorder("a", told.append))


@pytest.mark.parametrize(
    "greeting", [Hello(promised=EPOCH_ZERO, last=0, nonce=1, name="d"), Join(name="d", address="at d")]
)
def test_journal_records_a_non_voter_under_the_name_in_its_greeting(traffic, told, greeting):
    traffic.from_peer(from_peer("d", greeting), was_handled=True)
    traffic.to_peer("r-d", FETCH, 40)
    traffic.to_peer("r-b", FETCH, 40)
    assert [(type(event), event.peer) for event in told] == [(Received, "d"), (Sent, "d"), (Sent, "b")]


def test_peer_is_reported_under_its_name_before_it_sends_a_message(traffic, told):
    traffic.remember_name("r-d", "d")
    traffic.to_peer("r-d", FETCH, 40)
    assert (told[0].peer, told[0].size) == ("d", 40)


def test_ignored_join_message_does_not_change_the_peer_name_in_the_journal(traffic, told):
    traffic.from_peer(from_peer("b", Join(name="x", address="")), was_handled=False)
    assert told[0].peer == "b"


def test_journal_gives_reference_requests_a_message_id_only_if_they_identify_the_sender(traffic, told):
    traffic.to_reference(Heartbeat("a"), 5)
    traffic.to_reference(ListServers(), 6)
    assert [bool(event.message) for event in told] == [True, False]
