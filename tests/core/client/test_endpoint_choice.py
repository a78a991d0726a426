"""Where a client enters: at the broker while it works, else at a server (replication.md §7)."""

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
from coreto.core.client.round_trips import TRIPS_TO_CONNECT, RoundTrips
from coreto.core.settings import DEFAULTS

NOW = 100.0
SERVERS = {"s1": "tcp://a:1", "s2": "tcp://b:2", "s3": "tcp://c:3"}
REFERENCE = "tcp://r:5"
SILENT = DEFAULTS.broker_budget + REPLY_MARGIN


def reply_with_list(coordinator="s3", cluster="ours", servers=SERVERS, **fields):
    return {"server": "s1", "entrances": {"cluster": cluster, "coordinator": coordinator, "servers": servers}, **fields}


def connected(through="either", **fields):
    choice = EndpointChoice(DEFAULTS, through, **fields)
    choice.on_opening(NOW)
    choice.on_connected()
    choice.on_handshake()
    return choice


def informed(through="either", **fields):
    choice = connected(through, **fields)
    choice.on_reply("broker", reply_with_list(), NOW)
    return choice


def probed_address(choice, now=NOW, *, is_idle=True):
    """Return the address that is probed now, or None."""
    choice.tick(now, is_idle=is_idle)
    return choice.address if any(probe.endpoint == "server" for probe in choice.take_probes()) else None


def answer_probe(choice, now=NOW, *, quorum=True, is_idle=True, **fields):
    choice.on_probe_reply("server", reply_with_list(quorum=quorum, **fields), now)
    return probed_address(choice, now, is_idle=is_idle)


@pytest.fixture
def around():
    """A client whose broker has died, and that has entered at s3."""
    choice = informed()
    choice.on_lost("broker", NOW)
    assert probed_address(choice) == SERVERS["s3"]
    assert choice.current is None, "no request goes to a server that has not answered"
    answer_probe(choice)
    assert (choice.current, choice.server) == ("server", "s3")
    return choice


def test_client_does_not_fail_over_while_the_broker_works():
    choice = informed(reference=REFERENCE)
    assert probed_address(choice, NOW + 3600) is None
    assert (choice.current, choice.server, choice.deadline()) == ("broker", "", float("inf"))


def test_server_list_is_requested_until_received_and_then_refreshed():
    choice = connected()
    assert choice.on_request(NOW) == choice.on_request(NOW) == {"entrances": True}
    reply = reply_with_list(seq=7)
    choice.on_reply("broker", reply, NOW)
    assert reply == {"server": "s1", "seq": 7}, "the caller gets the reply as without the question"
    assert choice.on_request(NOW + LIST_REFRESH_INTERVAL - 0.1) == {}
    assert choice.on_request(NOW + LIST_REFRESH_INTERVAL) == {"entrances": True}


def test_broker_only_client_contacts_no_other_endpoint():
    choice = connected("broker", reference=REFERENCE)
    assert choice.on_request(NOW) == {}
    choice.on_lost("broker", NOW)
    assert (probed_address(choice, NOW + 60), choice.current) == (None, None)


@pytest.mark.parametrize(
    "value",
    [
        True,
        [],
        {"servers": 3},
        reply_with_list(servers={})["entrances"],
        reply_with_list(servers={"s1": 7})["entrances"],
    ],
)
def test_client_ignores_a_malformed_server_list(value):
    choice = connected()
    choice.on_reply("broker", {"server": "s1", "entrances": value}, NOW)
    choice.on_lost("broker", NOW)
    assert probed_address(choice) is None


def test_client_does_not_query_another_systems_reference():
    choice = connected(reference=REFERENCE)
    choice.on_reply("broker", {"status": "sucesso"}, NOW)
    choice.on_lost("broker", NOW)
    assert probed_address(choice, NOW + 60) is None


def test_client_queries_a_third_party_reference_service_only_once():
    choice = EndpointChoice(DEFAULTS, reference=REFERENCE)
    choice.on_opening(NOW)
    assert probed_address(choice, NOW + CONNECT_GRACE) == REFERENCE
    choice.on_probe_reply("server", {"list": [{"name": "theirs", "addr": "tcp://a:1"}]}, NOW + CONNECT_GRACE)
    assert probed_address(choice, NOW + 60) is None


def test_client_that_starts_without_a_broker_gets_the_servers_from_the_reference():
    choice = EndpointChoice(DEFAULTS, reference=REFERENCE)
    choice.on_opening(NOW)
    assert (probed_address(choice), choice.deadline()) == (None, NOW + CONNECT_GRACE)
    choice.tick(NOW + CONNECT_GRACE, is_idle=True)
    assert (choice.address, choice.take_probes()) == (REFERENCE, [Probe("server", "list")])
    assert answer_probe(choice, NOW + CONNECT_GRACE, coordinator="s2") == SERVERS["s2"]
    answer_probe(choice, NOW + CONNECT_GRACE)
    assert choice.server == "s2"


def test_silent_servers_are_tried_in_turn_with_growing_timeouts():
    choice = informed()
    choice.on_lost("broker", NOW)
    now, tried, waits = NOW, [], []
    for _try in range(18):
        tried.append(probed_address(choice, now))
        waits.append(choice.deadline() - now)
        now = choice.deadline()
    assert tried == [SERVERS[name] for name in ("s3", "s1", "s2")] * 6
    assert waits[::3] == [
        SEARCH_TIMEOUT,
        2 * SEARCH_TIMEOUT,
        4 * SEARCH_TIMEOUT,
        8 * SEARCH_TIMEOUT,
        SEARCH_TIMEOUT_MAX,
        SEARCH_TIMEOUT_MAX,
    ]


def test_client_never_connects_to_another_clusters_server():
    """A tunnel to the broker is enough: 127.0.0.1:5601 is then the user's own cluster."""
    choice = informed()
    choice.on_lost("broker", NOW)
    now = NOW
    for _round in range(4):
        assert probed_address(choice, now)
        assert [bool(answer_probe(choice, now, cluster="theirs")) for _server in SERVERS] == [True, True, False]
        assert choice.current is None
        now = choice.deadline()


def test_client_failover_skips_a_server_without_a_quorum():
    choice = informed()
    choice.on_lost("broker", NOW)
    probed_address(choice)
    assert answer_probe(choice, quorum=False) == SERVERS["s1"]
    answer_probe(choice)
    assert choice.server == "s1"


def test_client_uses_any_responsive_server_if_there_is_no_coordinator():
    choice = informed()
    choice.on_lost("broker", NOW)
    probed_address(choice)
    assert probed_address(choice, NOW + SEARCH_TIMEOUT) == SERVERS["s1"]
    assert answer_probe(choice, NOW + SEARCH_TIMEOUT, quorum=False) == SERVERS["s2"]
    assert probed_address(choice, NOW + 2 * SEARCH_TIMEOUT) == SERVERS["s1"]
    answer_probe(choice, NOW + 2 * SEARCH_TIMEOUT, quorum=False)
    assert choice.server == "s1"


def test_client_failover_tries_a_preferred_server_before_the_coordinator():
    choice = informed(is_preferred=lambda address: address == SERVERS["s2"])
    choice.on_lost("broker", NOW)
    assert probed_address(choice) == SERVERS["s2"]


def test_client_returns_to_the_broker_when_no_reply_is_pending(around):
    around.on_connected()
    around.tick(NOW, is_idle=True)
    assert around.current == "server", "a port that only accepts connections is no broker"
    around.on_handshake()
    around.tick(NOW, is_idle=False)
    assert around.current == "server"
    around.tick(NOW, is_idle=True)
    assert (around.current, around.address) == ("broker", "")


def test_restarted_broker_gets_time_to_accept_the_connection():
    choice = informed()
    choice.on_lost("broker", NOW, has_reconnected=True)
    assert (probed_address(choice), choice.deadline()) == (None, NOW + CONNECT_GRACE)


def test_client_leaves_a_silent_broker_and_probes_it_until_it_answers():
    choice = informed()
    choice.on_request(NOW)
    assert probed_address(choice, NOW + SILENT - 0.01, is_idle=False) is None
    now = choice.deadline()
    assert (now, probed_address(choice, now, is_idle=False)) == (NOW + SILENT, SERVERS["s3"])
    assert choice.current == "broker", "until there is something better"
    choice.on_probe_reply("server", reply_with_list(quorum=True), now)
    choice.tick(now, is_idle=False)
    assert (choice.current, choice.take_probes()) == ("server", [Probe("broker", "status")])
    assert choice.deadline() == now + BROKER_PROBE_INTERVAL
    choice.on_probe_reply("broker", {"code": "no_coordinator"}, now)
    choice.tick(now, is_idle=True)
    assert choice.current == "server", "it reaches no server"
    choice.on_probe_reply("broker", reply_with_list(), now)
    choice.tick(now, is_idle=True)
    assert choice.current == "broker"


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
def test_client_bypasses_the_broker_only_if_the_broker_itself_fails(reply, leaves):
    """A partition in a lesson must not be got round, nor a limit on the rate."""
    choice = informed()
    choice.on_request(NOW)
    choice.on_reply("broker", reply, NOW)
    assert bool(probed_address(choice, NOW + 60)) == leaves


@pytest.mark.parametrize("fate", ["lost", "silent", "no_quorum", "no_coordinator", "unknown"])
def test_client_leaves_a_failing_server(around, fate):
    around.on_request(NOW)
    if fate == "lost":
        around.on_lost("server", NOW)
    elif fate != "silent":
        around.on_reply("server", {"code": fate}, NOW)
    before = around.generation
    assert probed_address(around, NOW + SILENT * (fate == "silent"), is_idle=fate != "silent")
    assert around.current is None
    assert around.generation > before


def test_client_stays_with_a_server_that_refuses_a_request(around):
    around.on_request(NOW)
    around.on_reply("server", reply_with_list(code="overloaded"), NOW)
    assert (probed_address(around, NOW + 60), around.server) == (None, "s3")


def test_client_follows_the_coordinator(around):
    around.on_reply("server", reply_with_list("s2"), NOW)
    assert probed_address(around, is_idle=False) is None
    assert probed_address(around) == SERVERS["s2"]


def test_client_in_direct_mode_switches_from_the_broker_to_a_server_only_when_idle():
    choice = informed("server")
    assert probed_address(choice) == SERVERS["s3"]
    answer_probe(choice, is_idle=False)
    assert choice.current == "broker"
    assert (probed_address(choice, NOW + 60), choice.server) == (None, "s3")
    choice.on_lost("server", NOW + 60)
    assert choice.current == "broker"


def test_client_keeps_probing_a_broker_that_accepts_connections_but_never_replies(around):
    around.on_connected()
    for now in (NOW, NOW + BROKER_PROBE_INTERVAL):
        around.tick(now, is_idle=True)
        assert around.take_probes() == [Probe("broker", "status")]


def test_losing_the_broker_does_not_cancel_the_timeout_of_a_direct_server_request(around):
    alone = connected()
    for choice in (around, alone):
        choice.on_request(NOW)
        choice.on_lost("broker", NOW)
    assert (around.deadline(), alone.deadline()) == (NOW + SILENT, float("inf"))


def measured(seconds):
    trips = RoundTrips()
    trips.add(seconds)
    return trips


def probed(trip):
    """A client whose request to another computer is so late that it has just sent a probe. Also return the time."""
    choice = informed(round_trips=measured(trip))
    choice.on_request(NOW, is_remote=True)
    now = choice.deadline()
    choice.tick(now, is_idle=False)
    assert choice.take_probes() == [Probe("broker", "status")]
    return choice, now


@pytest.mark.parametrize("trip", [0.0, 0.3, 3.0])
def test_timeout_for_an_unplugged_broker_adapts_to_network_latency(trip):
    choice, _now = probed(trip)
    now = choice.deadline()
    assert now == pytest.approx(NOW + PROBE_AFTER + PROBE_TIMEOUT + 3 * trip)
    assert probed_address(choice, now, is_idle=False) == SERVERS["s3"]
    assert choice.current == "broker", "until a server has answered"
    answer_probe(choice, now, is_idle=False)
    assert choice.current == "server"


def test_client_stays_with_the_broker_when_the_network_suddenly_slows_down():
    choice, _now = probed(0.0)
    assert probed_address(choice, choice.deadline(), is_idle=False)
    choice.on_reply("broker", {"server": "s1"}, NOW + 3)
    assert probed_address(choice, NOW + 3) is None
    assert (choice.current, choice.address) == ("broker", "")


def test_client_abandons_a_broker_that_answers_probes_but_not_requests():
    choice, now = probed(0.0)
    while now < NOW + SILENT:
        assert choice.has_broker
        choice.on_probe_reply("broker", reply_with_list(), now)
        now = choice.deadline()
        choice.tick(now, is_idle=False)
    assert (now, choice.has_broker) == (NOW + SILENT, False)


def test_client_with_a_server_allowlist_does_not_fail_over_to_other_servers():
    choice = informed(allowed_servers={"s1": "tcp://old:1"})
    choice.on_lost("broker", NOW)
    assert [probed_address(choice, NOW + seconds) for seconds in (0, 10, 20)] == [SERVERS["s1"]] * 3


def test_client_ignores_a_server_list_from_another_cluster(around):
    around.on_reply("server", reply_with_list(cluster="copy"), NOW)
    assert around.server_list.cluster == "ours"
    assert probed_address(around)


def test_client_leaves_a_cut_off_server_even_if_another_request_succeeds(around):
    around.on_reply("server", {"code": "no_quorum"}, NOW)
    around.on_reply("server", reply_with_list(), NOW)
    assert probed_address(around)


def test_client_stays_at_its_server_during_an_election(around):
    around.on_reply("server", reply_with_list(coordinator=""), NOW)
    assert (probed_address(around), around.server) == (None, "s3")


@pytest.mark.parametrize("reply", [{"server": "s1"}, {"code": "overloaded"}])
def test_client_falls_back_to_the_reference_if_the_broker_sent_no_server_list(reply):
    choice = connected(reference=REFERENCE)
    choice.on_reply("broker", reply, NOW)
    choice.on_lost("broker", NOW)
    assert probed_address(choice) == REFERENCE


def test_client_retries_servers_immediately_if_none_of_them_has_a_quorum():
    choice = informed()
    choice.on_lost("broker", NOW)
    choice.tick(NOW, is_idle=True)
    assert choice.take_probes() == [Probe("server", "status")]
    assert [answer_probe(choice, quorum=False) for _server in SERVERS] == [SERVERS[name] for name in ("s1", "s2", "s2")]


def test_late_probe_reply_does_not_trigger_another_failover(around):
    assert answer_probe(around, quorum=False) is None
    assert (around.current, around.server) == ("server", "s3")


def test_client_identifies_its_server_by_address_once_it_is_no_longer_listed(around):
    around.on_reply("server", reply_with_list("s1", servers={"s1": SERVERS["s1"]}), NOW)
    assert around.server == SERVERS["s3"]


@pytest.mark.parametrize("event", ["opening", "lost"])
def test_client_requests_the_server_list_after_reconnecting_to_the_broker(event):
    choice = informed()
    choice.on_opening(NOW) if event == "opening" else choice.on_lost("broker", NOW)
    choice.on_handshake()
    assert choice.on_request(NOW) == {"entrances": True}


def test_client_does_not_request_the_server_list_again_after_failing_over_to_a_server(around):
    assert around.on_request(NOW) == {}


def test_client_without_a_broker_requests_the_server_list_from_the_first_server():
    choice = EndpointChoice(DEFAULTS, reference=REFERENCE)
    choice.on_opening(NOW)
    probed_address(choice, NOW + CONNECT_GRACE)
    answer_probe(choice, NOW + CONNECT_GRACE)
    answer_probe(choice, NOW + CONNECT_GRACE)
    assert (choice.current, choice.on_request(NOW + CONNECT_GRACE)) == ("server", {"entrances": True})


def test_client_probes_servers_immediately_when_it_detects_a_different_cluster(around):
    around.on_other_cluster(NOW)
    assert probed_address(around) == SERVERS["s3"]


def test_responsive_endpoint_is_probed_again_after_one_more_round_trip():
    choice, now = probed(0.3)
    choice.on_probe_reply("broker", {"server": "s1"}, now)
    assert choice.deadline() == pytest.approx(now + PROBE_AFTER + 0.3)


def test_unexpected_probe_reply_sets_no_timer():
    choice = informed()
    choice.on_probe_reply("broker", {"server": "s1"}, NOW)
    assert choice.deadline() == float("inf")


def test_client_does_not_request_the_server_list_if_a_probe_reply_included_it():
    choice = connected()
    choice.on_probe_reply("broker", reply_with_list(), NOW)
    assert choice.on_request(NOW) == {}


@pytest.mark.parametrize(("through", "trip"), [("either", 0.1), ("server", 2.0)])
def test_probe_timeout_uses_typical_round_trip_for_the_broker_and_worst_for_a_server(through, trip):
    trips = measured(2.0)
    trips.add(0.1)
    trips.add(0.1)
    choice = informed(through, round_trips=trips)
    if probed_address(choice):
        answer_probe(choice)
    choice.on_request(NOW, is_remote=True)
    now = choice.deadline()
    choice.tick(now, is_idle=False)
    assert choice.deadline() == pytest.approx(now + PROBE_TIMEOUT + 2 * trip)


def test_slow_network_extends_the_probe_timeout_but_does_not_delay_trying_the_next_server():
    choice = informed(round_trips=measured(0.3))
    choice.on_lost("broker", NOW)
    probed_address(choice)
    assert choice.deadline() == pytest.approx(NOW + SEARCH_TIMEOUT + TRIPS_TO_CONNECT * 0.3)
    assert answer_probe(choice, quorum=False) == SERVERS["s1"]


def test_allowlisted_server_missing_from_the_server_list_is_tried_at_its_configured_address():
    choice = informed(allowed_servers={"s9": "tcp://old:9"})
    choice.on_lost("broker", NOW)
    assert probed_address(choice) == "tcp://old:9"


def test_request_waits_until_a_connection_is_made():
    choice = connected()
    choice.on_opening(NOW)
    assert choice.current is None


@pytest.mark.parametrize("has_quorum", [True, False])
def test_client_whose_voters_have_all_moved_learns_their_addresses_from_a_learner(has_quorum):
    moved = {name: address.replace("tcp://", "tcp://new-") for name, address in SERVERS.items()}
    choice = informed()
    choice.learners = {"lab-02": "tcp://learner:1"}
    choice.on_lost("broker", NOW)
    now, probed = NOW, []
    while "tcp://learner:1" not in probed:
        probed.append(probed_address(choice, now))
        now = choice.deadline() if probed[-1] != "tcp://learner:1" else now
    assert sorted(probed[:-1]) == sorted(2 * [*SERVERS.values()]), "an ordinary failover tries only the voters"
    next_probe = answer_probe(choice, now, quorum=has_quorum, servers=moved)
    assert choice.server_list.servers == moved
    assert (choice.current, next_probe) == (("server", None) if has_quorum else (None, moved["s3"]))
