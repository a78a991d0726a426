"""The reference: ranks, the list of live servers, and the founding set (protocol.md §2, §5; M0, M4)."""

from typing import Any

import pytest

from coreto.core.application_clock import ApplicationClock
from coreto.core.broker.rate_limit import BURST, REFUSAL_DELAY_MIN
from coreto.core.broker.served_cluster import REPLACE_AFTER
from coreto.core.consensus.bootstrap import cluster_id_of
from coreto.core.effects import Persist, ReplyTo, Report, TableWrite
from coreto.core.reference.registry import EXTERNAL_MAX, SERVERS_MAX, Registry
from coreto.core.settings import DEFAULTS, Settings
from coreto.journal.events import ClusterRefused, ServerListed
from coreto.texts import Catalogue
from coreto.wire.codec import encode
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.limits import CLOCK_AHEAD_MAX, CLOCK_MAX
from tests.support.machines import ROUTE, request

NOW = 20.0
LATER = NOW + DEFAULTS.reference_expiry
"""The time at which a server that sent its last heartbeat at NOW is removed from the list."""
EXTERNAL = b"outside"


class Reference:
    """The machine with its disk: a dict with the last written rows."""

    def __init__(self, ranks: dict[str, tuple[int, str]] | None = None, settings: Settings = DEFAULTS) -> None:
        self.machine = Registry(ranks or {}, {}, ApplicationClock(1000.0), settings, Catalogue("en"))
        self.disk: dict[str, tuple[Any, ...]] = dict(ranks or {})
        self.effects: list[str] = []
        self.events: list[Any] = []

    def ask(self, service: str, now: float = NOW, **data: object) -> dict[str, Any]:
        return self.ask_raw(request(service, **data), now)[1]

    def ask_outside(self, service: str, now: float = NOW, **data: object) -> dict[str, Any]:
        """Send a request without the key."""
        return self.ask_raw(request(service, **data), now, external=EXTERNAL)[1]

    def ask_raw(self, raw: bytes, now: float = NOW, external: bytes = b"") -> tuple[str, dict[str, Any]]:
        self.machine.on_request(ROUTE, raw, now, external=external)
        (reply,) = self.replies(now)
        return reply

    def replies(self, now: float) -> list[tuple[str, dict[str, Any]]]:
        """Perform the due effects, and return the answers."""
        replies = []
        for effect in self.machine.flush(now):
            self.effects.append(type(effect).__name__)
            match effect:
                case Persist(_, _, _, tables):
                    for row in tables:
                        self.remember(row)
                case Report(event):
                    self.events.append(event)
                case ReplyTo(_, body):
                    replies.append(read_reply(body))
        return replies

    def remember(self, row: TableWrite) -> None:
        if row.table == "servers":
            self.disk.pop(str(row.key[0]), None)
            if row.value is not None:
                self.disk[str(row.key[0])] = row.value

    def names(self, now: float = NOW) -> list[tuple[str, int]]:
        return [(row["name"], row["rank"]) for row in self.ask("list", now)["list"]]


@pytest.fixture
def reference():
    return Reference()


def test_ranks_start_at_one_and_increase_by_one(reference):
    assert [reference.ask("rank", user=name)["rank"] for name in ("a", "b", "c")] == [1, 2, 3]


def test_heartbeat_without_an_address_keeps_the_known_one(reference):
    reference.ask("rank", user="a", address="tcp://h:1")
    reference.ask("heartbeat", user="a")
    assert [row["addr"] for row in reference.ask("list")["list"]] == ["tcp://h:1"]


def test_server_keeps_its_rank_at_a_new_address(reference):
    reference.ask("rank", user="a")
    reference.ask("rank", user="b")
    assert reference.ask("rank", user="a", address="tcp://elsewhere")["rank"] == 1


def test_rank_is_on_disk_before_it_is_sent(reference):
    reference.ask("rank", user="a", address="tcp://h:1")
    assert reference.effects == ["Report", "Persist", "ReplyTo"]
    assert reference.disk == {"a": (1, "tcp://h:1")}
    assert reference.events == [ServerListed(role="reference", name="a", rank=1)]


def test_ranks_survive_a_restart_of_the_reference(reference):
    reference.ask("rank", user="a")
    reference.ask("rank", user="b")
    again = Reference({"a": (1, ""), "b": (2, "")})
    assert again.ask("rank", user="b")["rank"] == 2
    assert again.ask("rank", user="c")["rank"] == 3


def test_reference_that_lost_its_file_accepts_the_ranks_that_servers_report(reference):
    """M4 and scenario S16."""
    assert reference.ask("heartbeat", user="c", rank=3)["rank"] == 3
    assert reference.ask("heartbeat", user="a", rank=1)["rank"] == 1
    assert reference.ask("rank", user="d")["rank"] == 4


def test_server_that_reports_a_rank_in_use_gets_a_new_rank(reference):
    reference.ask("rank", user="a")
    assert reference.ask("rank", user="b", rank=1)["rank"] == 2


def test_server_that_sends_no_heartbeats_is_removed_from_the_list_and_keeps_its_rank(reference):
    reference.ask("rank", user="a")
    last = NOW + DEFAULTS.reference_expiry
    assert reference.names(last - 0.01) == [("a", 1)]
    assert reference.names(last) == []
    reference.ask("rank", last, user="b")
    assert reference.ask("heartbeat", last, user="a")["rank"] == 1
    assert reference.names(last) == [("a", 1), ("b", 2)]


def test_unknown_server_is_registered_by_its_first_heartbeat(reference):
    answer = reference.ask("heartbeat", user="a", address="tcp://h:1")
    assert (answer["status"], answer["rank"]) == ("OK", 1)
    (row,) = reference.ask("list")["list"]
    assert (row["address"], row["addr"], row["coordinator"]) == ("h:1", "tcp://h:1", False)


@pytest.mark.parametrize("service", ["rank", "heartbeat"])
@pytest.mark.parametrize("told", [{"address": "seed1:5605"}, {"addr": "tcp://seed1:5605"}, {"addr": "seed1:5605"}])
def test_address_of_an_external_server_is_listed_with_and_without_the_tcp_prefix(reference, service, told):
    reference.ask(service, user="a", **told)
    (row,) = reference.ask("list")["list"]
    assert (row["address"], row["addr"]) == ("seed1:5605", "tcp://seed1:5605")


@pytest.mark.parametrize("host", ["*", "0.0.0.0", "127.0.0.1", "localhost"])
def test_local_address_is_listed_with_the_host_of_its_sender(reference, host):
    raw = request("rank", user="f1", address=f"tcp://{host}:5605")
    reference.machine.on_request(ROUTE, raw, NOW, machine="10.0.0.7")
    list(reference.replies(NOW))
    (row,) = reference.ask("list")["list"]
    assert row["addr"] == "tcp://10.0.0.7:5605"


@pytest.mark.parametrize("told", [{"host": "seed1", "port": 5605}, {"ip": "seed1", "port": "5605"}])
def test_address_can_be_sent_as_separate_host_and_port(reference, told):
    reference.ask("rank", user="f1", **told)
    (row,) = reference.ask("list")["list"]
    assert row["addr"] == "tcp://seed1:5605"


def test_server_of_an_earlier_version_receives_addresses_with_the_tcp_prefix(reference):
    reference.ask("heartbeat", user="a", address="tcp://h:1", replica="r-a")
    (row,) = reference.ask("list")["list"]
    assert row["address"] == "tcp://h:1"
    reference.machine.on_request((b"somebody else", b""), request("list"), NOW)
    ((_, data),) = reference.replies(NOW)
    assert data["list"][0]["address"] == "h:1"


def test_newcomer_with_the_cluster_key_receives_addresses_with_the_tcp_prefix(reference):
    reference.ask("heartbeat", user="a", address="tcp://h:1")
    reference.machine.on_request(ROUTE, request("list"), NOW, has_key=True)
    ((_, data),) = reference.replies(NOW)
    assert data["list"][0]["address"] == "tcp://h:1"


def test_server_list_contains_the_replica_id_from_the_latest_heartbeat(reference):
    for replica in ("r-a", "r-z", ""):
        reference.ask("heartbeat", user="a", replica=replica)
        assert [row["replica"] for row in reference.ask("list")["list"]] == [replica]


def test_servers_known_from_disk_are_not_listed_before_their_first_heartbeat():
    assert Reference({"a": (1, "")}).names() == []


def test_server_that_claims_the_newest_epoch_is_listed_as_coordinator(reference):
    reference.ask("heartbeat", user="a", coordinator=True, epoch=4)
    reference.ask("heartbeat", user="b", coordinator=True, epoch=7)
    assert [row["name"] for row in reference.ask("list")["list"] if row["coordinator"]] == ["b"]
    assert reference.ask("election")["coordinator"] == "b"
    reference.ask("heartbeat", user="b", coordinator=False, epoch=7)
    assert reference.ask("election")["coordinator"] == "a"


def test_unchanged_heartbeat_writes_nothing_to_disk(reference):
    reference.ask("heartbeat", user="a", address="x")
    reference.effects.clear()
    reference.ask("heartbeat", user="a", address="x")
    assert reference.effects == ["ReplyTo"]


def test_unauthenticated_request_cannot_max_out_the_references_lamport_clock(reference):
    answer = reference.ask_raw(write_request("rank", {"user": "evil", "replica": "r"}, CLOCK_MAX, 0.0), NOW, EXTERNAL)
    assert answer[1]["clock"] < CLOCK_AHEAD_MAX


def test_clock_request_returns_the_time(reference):
    assert reference.ask("clock")["time"] == 1000.0 + NOW


def test_status_lists_the_live_servers(reference):
    reference.ask("rank", user="a")
    assert reference.ask("status")["servers"] == ["a"]


@pytest.mark.parametrize("service", ["login", "users", "channel", "channels", "publish", "message", "history"])
def test_request_meant_for_the_broker_is_refused_with_a_clear_error(reference, service):
    fields = {"user": "ana", "channel": "geral", "message": "oi", "src": "ana", "dst": "bia"}
    answer = reference.ask(service, **fields)
    assert (answer["status"], answer["code"]) == ("erro", "bad_request")
    assert service in answer["description"] == answer["message"]


@pytest.mark.parametrize("raw", [b"", b"\xc1", b"{", b"\x90", encode({"service": "rank", "data": {}}, "json")])
def test_every_request_gets_exactly_one_reply(reference, raw):
    assert reference.ask_raw(raw)[1]["status"] == "erro"


@pytest.fixture
def full(reference):
    """A reference with the maximum number of live servers."""
    for number in range(1, SERVERS_MAX + 1):
        reference.ask("rank", user=f"s{number}")
    return reference


def test_new_server_is_refused_if_the_list_is_full_of_live_servers(full):
    assert full.ask("rank", user="one more")["code"] == "overloaded"
    assert full.ask("rank", user="s7")["rank"] == 7


def test_full_registry_evicts_the_server_with_the_oldest_heartbeat(full):
    for number in range(2, SERVERS_MAX + 1):
        full.ask("heartbeat", NOW + 1, user=f"s{number}")
    assert full.ask("rank", LATER, user="one more")["rank"] == SERVERS_MAX + 1
    assert "s1" not in full.disk
    assert len(full.disk) == SERVERS_MAX


# Senders without the cluster key.


def test_server_without_the_cluster_key_is_listed(reference):
    reference.ask("rank", user="s1")
    assert reference.ask_outside("rank", user="foreign", address="tcp://f:1")["rank"] == 2
    assert reference.ask_outside("heartbeat", user="foreign")["status"] == "OK"
    assert reference.names() == [("s1", 1), ("foreign", 2)]


@pytest.mark.parametrize("service", ["rank", "heartbeat"])
def test_server_without_the_cluster_key_cannot_change_the_data_of_a_member(reference, service):
    reference.ask("heartbeat", user="s1", address="tcp://h:1", coordinator=True, epoch=2)
    answer = reference.ask_outside(service, LATER - 0.1, user="s1", address="tcp://evil:1", coordinator=False)
    assert "--join" in answer["description"]
    (row,) = reference.ask("list")["list"]
    assert (row["addr"], row["coordinator"]) == ("tcp://h:1", True)
    assert reference.names(LATER) == [], "nor is it heard by that"


def test_member_regains_its_name_from_a_server_without_the_cluster_key(reference):
    reference.ask_outside("heartbeat", user="s1", address="tcp://evil:1", coordinator=True, epoch=9)
    reference.ask("rank", user="s1", address="tcp://h:1")
    (row,) = reference.ask("list")["list"]
    assert (row["addr"], row["coordinator"]) == ("tcp://h:1", False)
    assert "--join" in reference.ask_outside("rank", user="s1")["description"]


def test_coordinator_with_the_cluster_key_takes_precedence_over_a_coordinator_without_it(reference):
    reference.ask_outside("heartbeat", user="foreign", coordinator=True, epoch=10**6)
    assert reference.ask("election")["coordinator"] == "foreign"
    reference.ask("heartbeat", user="s1", coordinator=True, epoch=1)
    assert reference.ask("election")["coordinator"] == "s1"


def test_server_without_the_cluster_key_cannot_choose_its_rank(reference):
    assert reference.ask_outside("rank", user="foreign", rank=10**6)["rank"] == 1


def test_external_servers_do_not_displace_members(reference):
    for number in range(EXTERNAL_MAX):
        reference.ask_outside("rank", user=f"f{number}")
    assert reference.ask_outside("rank", user="one more")["code"] == "overloaded"
    assert reference.ask("rank", user="s1")["rank"] == EXTERNAL_MAX + 1
    assert reference.ask_outside("rank", LATER, user="one more")["status"] == "OK"
    assert "f0" not in reference.disk
    assert ("s1", EXTERNAL_MAX + 1) in reference.names()


def test_servers_without_the_cluster_key_are_removed_first_from_a_full_list(reference):
    reference.ask_outside("rank", user="foreign")
    for number in range(1, SERVERS_MAX):
        reference.ask("rank", NOW - 1, user=f"s{number}")
    assert reference.ask("rank", user="one more")["status"] == "OK"
    assert "foreign" not in reference.disk


def test_too_many_requests_without_the_cluster_key_are_refused_after_a_delay():
    reference = Reference(settings=Settings(client_rate=1.0))
    for _ in range(int(BURST)):
        reference.ask_outside("list")
    reference.machine.on_request(ROUTE, request("list"), NOW, external=EXTERNAL)
    assert reference.replies(NOW) == []
    assert reference.machine.deadline() == NOW + REFUSAL_DELAY_MIN
    assert [data["code"] for _, data in reference.replies(NOW + REFUSAL_DELAY_MIN)] == ["overloaded"]
    assert "list" in reference.ask("list"), "who has the key may ask"


# Genesis.


def blank(reference, name, count=3, now=NOW):
    return reference.ask("rank", now, user=name, replica=f"r-{name}", genesis=count)


def beat(reference, now, *names, cluster=""):
    """Send a heartbeat from each of these servers."""
    return [reference.ask("heartbeat", now, user=name, replica=f"r-{name}", cluster=cluster) for name in names]


def test_new_servers_wait_until_there_are_enough_to_found_a_cluster(reference):
    """M0."""
    assert blank(reference, "a")["waiting"] == 1
    assert blank(reference, "a")["waiting"] == 1, "asking twice does not count twice"
    assert blank(reference, "b")["waiting"] == 2
    assert blank(reference, "c")["genesis"] == [["r-a", "a"], ["r-b", "b"], ["r-c", "c"]]
    assert blank(reference, "a")["genesis"] == [["r-a", "a"], ["r-b", "b"], ["r-c", "c"]]


def test_server_without_the_cluster_key_cannot_found_a_cluster(reference):
    for name in "abc":
        assert "waiting" not in reference.ask_outside("rank", user=name, replica=f"r-{name}", genesis=3)
    assert blank(reference, "d")["waiting"] == 1


def test_no_other_cluster_is_formed_while_the_first_one_is_alive(reference):
    """M0."""
    cluster = cluster_id_of(["r-a", "r-b", "r-c"])
    for name in "abc":
        blank(reference, name)
    assert blank(reference, "d")["waiting"] == 1
    for second in range(30):
        beat(reference, NOW + second, "a", cluster=cluster)
        answers = [blank(reference, name, now=NOW + second) for name in "def"]
    assert [answer["genesis"] for answer in answers] == [[], [], []]
    assert len(blank(reference, "b", now=NOW + 30)["genesis"]) == 3, "it may have missed the first answer"


def test_new_cluster_can_be_formed_when_the_first_one_is_gone(reference):
    """M7: the reference goes on while all servers are wiped."""
    for name in "abc":
        blank(reference, name)
    for second in range(int(REPLACE_AFTER) + 2):
        answers = [blank(reference, name, now=NOW + second) for name in "def"]
    assert [answer["genesis"] for answer in answers] == [[["r-d", "d"], ["r-e", "e"], ["r-f", "f"]]] * 3


def test_server_of_another_cluster_is_not_listed_and_must_stop(reference):
    """M7."""
    beat(reference, NOW, "a", "b", cluster="ours")
    for second in range(5):
        beat(reference, NOW + second, "a", "b", cluster="ours")
        other = reference.ask("rank", NOW + second, user="a", replica="r-z", address="tcp://z:1", cluster="other")
    assert (other["code"], other["rule"]) == ("bad_request", "other_cluster")
    refused = [(event.sender, event.other) for event in reference.events if isinstance(event, ClusterRefused)]
    assert refused == [("a", "other")], "it is reported, and only once"
    rows = reference.ask("list", NOW + 5)["list"]
    assert [(row["name"], row["replica"], row["addr"]) for row in rows] == [("a", "r-a", ""), ("b", "r-b", "")]


def test_servers_of_an_existing_cluster_cannot_found_a_new_cluster(reference):
    """M0: a blank reference never forms a set from servers that already have a cluster."""
    for name in "abc":
        assert "genesis" not in reference.ask("rank", user=name, replica=f"r-{name}", rank=1)
    assert blank(reference, "d")["waiting"] == 1


def test_stopped_server_is_not_listed_until_its_next_heartbeat():
    reference = Reference()
    for name in ("a", "b"):
        reference.ask("heartbeat", user=name, address=f"tcp://{name}:1", coordinator=name == "b", epoch=3)
    reference.machine.mark_stopped("b")
    assert [row["name"] for row in reference.ask("list")["list"]] == ["a"]
    assert reference.ask("election")["coordinator"] == ""
    reference.ask("heartbeat", user="b", address="tcp://b:1")
    assert [row["name"] for row in reference.ask("list")["list"]] == ["a", "b"]


def test_failover_server_list_for_clients_contains_only_cluster_members(reference):
    reference.ask("heartbeat", user="s1", address="tcp://10.0.0.1:5601", replica="r1", cluster="ours", coordinator=True)
    reference.ask("heartbeat", user="theirs", address="tcp://10.0.0.2:5601")
    reference.ask_outside("heartbeat", user="forged", address="tcp://10.0.0.3:5601", replica="r3")
    assert len(reference.ask_outside("list")["list"]) == 3
    assert "entrances" not in reference.ask_outside("list")
    assert reference.ask_outside("list", entrances=True)["entrances"] == {
        "cluster": "ours",
        "coordinator": "s1",
        "servers": {"s1": "tcp://10.0.0.1:5601"},
    }
