"""Where a client enters: at the broker while it works, else at a server (replication.md §7, "Entrances")."""

import pytest

from coreto.core.client.endpoint_choice import (
    BROKER_PROBE_INTERVAL,
    CONNECT_GRACE,
    LIST_REFRESH_INTERVAL,
    PROBE_AFTER,
    PROBE_TIMEOUT,
    REPLY_MARGIN,
    SEARCH_TIMEOUT,
    SEARCH_TIMEOUT_MAX,
    EndpointChoice,
    Probe,
)
from coreto.core.client.round_trips import RoundTrips
from coreto.core.settings import DEFAULTS

NOW = 100.0
SERVERS = {"s1": "tcp://a:1", "s2": "tcp://b:2", "s3": "tcp://c:3"}
REFERENCE = "tcp://r:5"
SILENT = DEFAULTS.broker_budget + REPLY_MARGIN


def listed(coordinator="s3", cluster="ours", servers=SERVERS, **more):
    return {"server": "s1", "entrances": {"cluster": cluster, "coordinator": coordinator, "servers": servers}, **more}


def connected(through="either", **more):
    entrances = EndpointChoice(DEFAULTS, through, **more)
    entrances.on_opening(NOW)
    entrances.on_connected()
    entrances.on_handshake()
    return entrances


def informed(through="either", **more):
    entrances = connected(through, **more)
    entrances.on_reply("broker", listed(), NOW)
    return entrances


def tries(entrances, now=NOW, *, is_idle=True):
    """Return the address that is greeted now, or None."""
    entrances.tick(now, is_idle=is_idle)
    return entrances.address if any(one.endpoint == "server" for one in entrances.take_probes()) else None


def answers(entrances, now=NOW, *, quorum=True, is_idle=True, **more):
    entrances.on_probe_reply("server", listed(quorum=quorum, **more), now)
    return tries(entrances, now, is_idle=is_idle)


@pytest.fixture
def around():
    """A client whose broker has died, and that has entered at s3."""
    entrances = informed()
    entrances.on_lost("broker", NOW)
    assert tries(entrances) == SERVERS["s3"]
    assert entrances.current is None, "no request goes to a server that has not answered"
    answers(entrances)
    assert (entrances.current, entrances.server) == ("server", "s3")
    return entrances


def test_client_stays_at_a_broker_that_works():
    entrances = informed(reference=REFERENCE)
    assert tries(entrances, NOW + 3600) is None
    assert (entrances.current, entrances.server, entrances.deadline()) == ("broker", "", float("inf"))


def test_list_is_asked_for_until_it_is_told_and_again_later():
    entrances = connected()
    assert entrances.on_request(NOW) == entrances.on_request(NOW) == {"entrances": True}
    reply = listed(seq=7)
    entrances.on_reply("broker", reply, NOW)
    assert reply == {"server": "s1", "seq": 7}, "the caller gets the reply as without the question"
    assert entrances.on_request(NOW + LIST_REFRESH_INTERVAL - 0.1) == {}
    assert entrances.on_request(NOW + LIST_REFRESH_INTERVAL) == {"entrances": True}


def test_client_that_must_use_the_broker_asks_nobody_else():
    entrances = connected("broker", reference=REFERENCE)
    assert entrances.on_request(NOW) == {}
    entrances.on_lost("broker", NOW)
    assert (tries(entrances, NOW + 60), entrances.current) == (None, None)


@pytest.mark.parametrize(
    "value", [True, [], {"servers": 3}, listed(servers={})["entrances"], listed(servers={"s1": 7})["entrances"]]
)
def test_malformed_list_is_ignored(value):
    entrances = connected()
    entrances.on_reply("broker", {"server": "s1", "entrances": value}, NOW)
    entrances.on_lost("broker", NOW)
    assert tries(entrances) is None


def test_client_of_another_system_does_not_disturb_its_reference():
    entrances = connected(reference=REFERENCE)
    entrances.on_reply("broker", {"status": "sucesso"}, NOW)
    entrances.on_lost("broker", NOW)
    assert tries(entrances, NOW + 60) is None


def test_reference_of_another_system_is_asked_once():
    entrances = EndpointChoice(DEFAULTS, reference=REFERENCE)
    entrances.on_opening(NOW)
    assert tries(entrances, NOW + CONNECT_GRACE) == REFERENCE
    entrances.on_probe_reply("server", {"list": [{"name": "theirs", "addr": "tcp://a:1"}]}, NOW + CONNECT_GRACE)
    assert tries(entrances, NOW + 60) is None


def test_client_that_starts_without_a_broker_gets_the_servers_from_the_reference():
    entrances = EndpointChoice(DEFAULTS, reference=REFERENCE)
    entrances.on_opening(NOW)
    assert (tries(entrances), entrances.deadline()) == (None, NOW + CONNECT_GRACE)
    entrances.tick(NOW + CONNECT_GRACE, is_idle=True)
    assert (entrances.address, entrances.take_probes()) == (REFERENCE, [Probe("server", "list")])
    assert answers(entrances, NOW + CONNECT_GRACE, coordinator="s2") == SERVERS["s2"]
    answers(entrances, NOW + CONNECT_GRACE)
    assert entrances.server == "s2"


def test_silent_servers_are_tried_in_turn_with_growing_patience():
    entrances = informed()
    entrances.on_lost("broker", NOW)
    now, tried, waits = NOW, [], []
    for _try in range(18):
        tried.append(tries(entrances, now))
        waits.append(entrances.deadline() - now)
        now = entrances.deadline()
    assert tried == [SERVERS[name] for name in ("s3", "s1", "s2")] * 6
    assert waits[::3] == [
        SEARCH_TIMEOUT,
        2 * SEARCH_TIMEOUT,
        4 * SEARCH_TIMEOUT,
        8 * SEARCH_TIMEOUT,
        SEARCH_TIMEOUT_MAX,
        SEARCH_TIMEOUT_MAX,
    ]


def test_server_of_another_cluster_is_never_entered():
    """A tunnel to the broker is enough: 127.0.0.1:5601 is then the user's own cluster."""
    entrances = informed()
    entrances.on_lost("broker", NOW)
    now = NOW
    for _round in range(4):
        assert tries(entrances, now)
        assert [bool(answers(entrances, now, cluster="theirs")) for _server in SERVERS] == [True, True, False]
        assert entrances.current is None
        now = entrances.deadline()


def test_server_that_is_cut_off_is_passed_over():
    entrances = informed()
    entrances.on_lost("broker", NOW)
    tries(entrances)
    assert answers(entrances, quorum=False) == SERVERS["s1"]
    answers(entrances)
    assert entrances.server == "s1"


def test_without_any_coordinator_a_server_that_answers_is_entered():
    entrances = informed()
    entrances.on_lost("broker", NOW)
    tries(entrances)
    assert tries(entrances, NOW + SEARCH_TIMEOUT) == SERVERS["s1"]
    assert answers(entrances, NOW + SEARCH_TIMEOUT, quorum=False) == SERVERS["s2"]
    assert tries(entrances, NOW + 2 * SEARCH_TIMEOUT) == SERVERS["s1"]
    answers(entrances, NOW + 2 * SEARCH_TIMEOUT, quorum=False)
    assert entrances.server == "s1"


def test_preferred_server_comes_before_the_coordinator():
    entrances = informed(is_preferred=lambda address: address == SERVERS["s2"])
    entrances.on_lost("broker", NOW)
    assert tries(entrances) == SERVERS["s2"]


def test_client_returns_to_the_broker_when_it_waits_for_no_reply(around):
    around.on_connected()
    around.tick(NOW, is_idle=True)
    assert around.current == "server", "a port that only accepts connections is no broker"
    around.on_handshake()
    around.tick(NOW, is_idle=False)
    assert around.current == "server"
    around.tick(NOW, is_idle=True)
    assert (around.current, around.address) == ("broker", "")


def test_broker_that_is_back_already_gets_time_to_accept_us():
    entrances = informed()
    entrances.on_lost("broker", NOW, has_reconnected=True)
    assert (tries(entrances), entrances.deadline()) == (None, NOW + CONNECT_GRACE)


def test_silent_broker_is_left_and_greeted_until_it_answers():
    entrances = informed()
    entrances.on_request(NOW)
    assert tries(entrances, NOW + SILENT - 0.01, is_idle=False) is None
    now = entrances.deadline()
    assert (now, tries(entrances, now, is_idle=False)) == (NOW + SILENT, SERVERS["s3"])
    assert entrances.current == "broker", "until there is something better"
    entrances.on_probe_reply("server", listed(quorum=True), now)
    entrances.tick(now, is_idle=False)
    assert (entrances.current, entrances.take_probes()) == ("server", [Probe("broker", "status")])
    assert entrances.deadline() == now + BROKER_PROBE_INTERVAL
    entrances.on_probe_reply("broker", {"code": "no_coordinator"}, now)
    entrances.tick(now, is_idle=True)
    assert entrances.current == "server", "it reaches no server"
    entrances.on_probe_reply("broker", listed(), now)
    entrances.tick(now, is_idle=True)
    assert entrances.current == "broker"


@pytest.mark.parametrize(
    ("reply", "leaves"),
    [
        ({"code": "no_coordinator"}, True),
        ({"code": "unknown"}, True),
        ({"code": "overloaded"}, False),
        ({"code": "no_quorum", "server": "s1"}, False),
        ({"code": "no_coordinator", "server": "s1"}, False),
    ],
)
def test_broker_is_left_for_its_own_failures_only(reply, leaves):
    """A partition in a lesson must not be got round, nor a limit on the rate."""
    entrances = informed()
    entrances.on_request(NOW)
    entrances.on_reply("broker", reply, NOW)
    assert bool(tries(entrances, NOW + 60)) == leaves


@pytest.mark.parametrize("fate", ["lost", "silent", "no_quorum", "no_coordinator", "unknown"])
def test_server_that_fails_is_left(around, fate):
    around.on_request(NOW)
    if fate == "lost":
        around.on_lost("server", NOW)
    elif fate != "silent":
        around.on_reply("server", {"code": fate}, NOW)
    before = around.generation
    assert tries(around, NOW + SILENT * (fate == "silent"), is_idle=fate != "silent")
    assert around.current is None
    assert around.generation > before


def test_server_that_refuses_a_request_is_not_left(around):
    around.on_request(NOW)
    around.on_reply("server", listed(code="overloaded"), NOW)
    assert (tries(around, NOW + 60), around.server) == (None, "s3")


def test_client_follows_the_coordinator(around):
    around.on_reply("server", listed("s2"), NOW)
    assert tries(around, is_idle=False) is None
    assert tries(around) == SERVERS["s2"]


def test_direct_client_leaves_a_working_broker_between_two_requests():
    entrances = informed("server")
    assert tries(entrances) == SERVERS["s3"]
    answers(entrances, is_idle=False)
    assert entrances.current == "broker"
    assert (tries(entrances, NOW + 60), entrances.server) == (None, "s3")
    entrances.on_lost("server", NOW + 60)
    assert entrances.current == "broker"


def test_broker_that_only_accepts_connections_is_greeted_again_and_again(around):
    around.on_connected()
    for now in (NOW, NOW + BROKER_PROBE_INTERVAL):
        around.tick(now, is_idle=True)
        assert around.take_probes() == [Probe("broker", "status")]


def test_lost_broker_ends_the_wait_for_its_own_reply_only(around):
    alone = connected()
    for entrances in (around, alone):
        entrances.on_request(NOW)
        entrances.on_lost("broker", NOW)
    assert (around.deadline(), alone.deadline()) == (NOW + SILENT, float("inf"))


def measured(seconds):
    trips = RoundTrips()
    trips.add(seconds)
    return trips


def probed(trip):
    """A client whose request to another computer is so late that it has just sent a probe. Also return the time."""
    entrances = informed(trips=measured(trip))
    entrances.on_request(NOW, is_remote=True)
    now = entrances.deadline()
    entrances.tick(now, is_idle=False)
    assert entrances.take_probes() == [Probe("broker", "status")]
    return entrances, now


@pytest.mark.parametrize("trip", [0.0, 0.3, 3.0])
def test_unplugged_broker_is_left_after_a_wait_that_follows_the_network(trip):
    entrances, _now = probed(trip)
    now = entrances.deadline()
    assert now == pytest.approx(NOW + PROBE_AFTER + PROBE_TIMEOUT + 3 * trip)
    assert tries(entrances, now, is_idle=False) == SERVERS["s3"]
    assert entrances.current == "broker", "until a server has answered"
    answers(entrances, now, is_idle=False)
    assert entrances.current == "server"


def test_network_that_suddenly_gets_slow_keeps_the_client_at_the_broker():
    entrances, _now = probed(0.0)
    assert tries(entrances, entrances.deadline(), is_idle=False)
    entrances.on_reply("broker", {"server": "s1"}, NOW + 3)
    assert tries(entrances, NOW + 3) is None
    assert (entrances.current, entrances.address) == ("broker", "")


def test_broker_that_answers_probes_but_not_the_request_is_left_at_the_usual_limit():
    entrances, now = probed(0.0)
    while now < NOW + SILENT:
        assert entrances.has_broker
        entrances.on_probe_reply("broker", listed(), now)
        now = entrances.deadline()
        entrances.tick(now, is_idle=False)
    assert (now, entrances.has_broker) == (NOW + SILENT, False)


def test_teacher_enters_only_at_own_servers_although_another_one_coordinates():
    entrances = informed(own={"s1": "tcp://old:1"})
    entrances.on_lost("broker", NOW)
    assert [tries(entrances, NOW + seconds) for seconds in (0, 10, 20)] == [SERVERS["s1"]] * 3


def test_server_of_another_cluster_does_not_replace_the_list(around):
    around.on_reply("server", listed(cluster="copy"), NOW)
    assert around.server_list.cluster == "ours"
    assert tries(around)


def test_server_that_was_cut_off_is_left_although_another_request_succeeds(around):
    around.on_reply("server", {"code": "no_quorum"}, NOW)
    around.on_reply("server", listed(), NOW)
    assert tries(around)


def test_client_stays_at_its_server_during_an_election(around):
    around.on_reply("server", listed(coordinator=""), NOW)
    assert (tries(around), around.server) == (None, "s3")


@pytest.mark.parametrize("reply", [{"server": "s1"}, {"code": "overloaded"}])
def test_reply_of_ours_without_a_list_keeps_the_reference_in_use(reply):
    entrances = connected(reference=REFERENCE)
    entrances.on_reply("broker", reply, NOW)
    entrances.on_lost("broker", NOW)
    assert tries(entrances) == REFERENCE


def test_second_round_begins_at_once_if_no_server_has_a_coordinator():
    entrances = informed()
    entrances.on_lost("broker", NOW)
    entrances.tick(NOW, is_idle=True)
    assert entrances.take_probes() == [Probe("server", "status")]
    assert [answers(entrances, quorum=False) for _server in SERVERS] == [SERVERS[name] for name in ("s1", "s2", "s2")]
