"""External REP servers: behind the broker on request, on the list of the reference, never in the quorum."""

import json
from contextlib import ExitStack

import pytest

from coreto.client.client import Client
from coreto.client.errors import RefusedError
from coreto.wire.timestamps import timestamp_kind
from tests.support.foreign import FOREIGN_OFFSET, Dialect, ForeignReference, ForeignServer
from tests.support.in_process import run_here
from tests.support.plain import PlainClient
from tests.support.roles import ProcessCluster
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

OURS = ("a", "b")
THEIRS = ("f1", "f2")


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    """Two of our servers and two foreign ones that the reference knows."""
    with ExitStack() as stack:
        process_cluster = stack.enter_context(ProcessCluster(tmp_path_factory.mktemp("mixed"), OURS))
        backend = free_address()
        wait_until(lambda: {row["name"] for row in process_cluster.listed()} == set(OURS), "our servers on the list")
        theirs = [
            stack.enter_context(ForeignServer(name, backend, process_cluster.reference, address=address))
            for name, address in zip(THEIRS, (free_address(), ""), strict=True)
        ]
        wait_until(lambda: all(server.heartbeats for server in theirs), "heartbeats of the foreign servers")
        wait_until(process_cluster.coordinator, "a coordinator", 30.0)
        yield process_cluster, theirs, backend
        for role in reversed(process_cluster.roles.values()):
            assert role.end() == 0, role.errors()
            assert "Traceback" not in role.errors()


def status_of(process_cluster, name):
    """What one of our servers says of itself."""
    finished = process_cluster.admin("show", name, "--json")
    assert finished.returncode == 0, finished
    return json.loads(finished.stdout)


def ask_all(client, user, channel):
    """Log in, make a channel, publish; return the users."""
    client.write("login", user=user)
    client.write("channel", channel=channel)
    client.write("publish", user=user, channel=channel, message="oi")
    return client.ask("users")["users"]


def restart_broker(process_cluster, *flags):
    """Start the broker anew with other flags, on the same port for clients."""
    assert process_cluster.roles["broker"].end() == 0
    broker = process_cluster.start("broker", "broker", "--frontend", process_cluster.frontend, *flags)
    broker.wait_said("is listening on")


def test_external_servers_are_listed_with_a_rank_but_do_not_vote(mixed):
    process_cluster, theirs, _backend = mixed
    rows = {row["name"]: row for row in process_cluster.listed()}
    assert set(rows) == {*OURS, *THEIRS}
    assert sorted(row["rank"] for row in rows.values()) == [1, 2, 3, 4]
    assert [rows[server.name]["rank"] for server in theirs] == [server.rank for server in theirs]
    assert not any(rows[name]["coordinator"] for name in THEIRS), "the highest ranks, and yet no authority"
    top = status_of(process_cluster, process_cluster.coordinator())
    assert sorted(top["voters"]) == sorted(OURS)
    assert not set(THEIRS) & set(top.get("learners", []))


def test_external_server_stays_listed_while_it_sends_heartbeats(mixed):
    process_cluster, (silent, other), _backend = mixed
    before = process_cluster.coordinator()
    silent.beats.clear()
    try:
        wait_until(lambda: silent.name not in {row["name"] for row in process_cluster.listed()}, "it is off the list")
        assert {row["name"] for row in process_cluster.listed()} == {*OURS, other.name}
    finally:
        silent.beats.set()
    wait_until(lambda: silent.name in {row["name"] for row in process_cluster.listed()}, "it is back")
    assert next(row["rank"] for row in process_cluster.listed() if row["name"] == silent.name) == silent.rank
    assert process_cluster.coordinator() == before


def test_clock_of_an_external_server_can_be_read_only_if_its_address_is_known(mixed):
    process_cluster, (reached, hidden), _backend = mixed
    finished = process_cluster.admin("poll-clock", "--json")
    clocks = {row["name"]: row for row in json.loads(finished.stdout)["clocks"]}
    assert set(clocks) == {*OURS, *THEIRS}
    assert abs(clocks[reached.name]["offset"] - FOREIGN_OFFSET) < FOREIGN_OFFSET / 2
    assert all(abs(clocks[name]["offset"]) < FOREIGN_OFFSET / 2 for name in OURS)
    assert (clocks[hidden.name]["time"], bool(clocks[hidden.name]["error"])) == (None, True)
    assert finished.returncode == 4
    assert "Traceback" not in finished.stderr


def test_only_our_servers_answer_clients_by_default(mixed, connect):
    process_cluster, theirs, _backend = mixed
    client = connect(process_cluster.frontend)
    assert "ana" in ask_all(client, "ana", "geral")
    assert client.envelope["data"]["server"] in OURS
    assert [server.asked for server in theirs] == [[], []]


def test_foreign_backend_flag_lets_external_servers_answer_clients(mixed, context, connect):
    process_cluster, theirs, backend = mixed
    restart_broker(process_cluster, "--foreign-servers", "--foreign-backend", backend)
    try:
        with PlainClient(context, process_cluster.frontend) as client:
            for service in ("users", "users", "users"):
                assert "server" not in client.ask(service)
            asked = 3
            for number in range(10):
                answer = client.ask("login", user=f"u{number}")
                assert answer["status"] == "sucesso"
                asked += 1
        logins = [r["data"]["user"] for server in theirs for r in server.asked if r["service"] == "login"]
        assert sorted(logins) == sorted(f"u{number}" for number in range(10)), "each exactly once"
        assert sum(len(server.asked) for server in theirs) == asked, "nothing is asked twice"
    finally:
        restart_broker(process_cluster, "--backend", process_cluster.backend)
    served = sum(len(server.asked) for server in theirs)
    ours = connect(process_cluster.frontend)
    users = ours.ask("users")["users"]
    assert not [name for name in users if name.startswith("u")], "what foreign servers keep is not ours"
    assert sum(len(server.asked) for server in theirs) == served


# Our client and a foreign server.

DIALECTS = [
    Dialect(nested, as_json, names, success)
    for nested in (True, False)
    for as_json in (True, False)
    for names in ("", "users", "lista")
    for success in (True, False)
] + [Dialect(two_frames=True), Dialect(nested=False, as_json=True, two_frames=True)]


@pytest.fixture(scope="module")
def abroad(tmp_path_factory):
    """A broker for foreign servers, and where they connect."""
    folder = tmp_path_factory.mktemp("abroad")
    front, back = free_address(), free_address()
    with ProcessCluster(folder, ()) as process_cluster:
        process_cluster.start("foreign", "broker", "--foreign-servers", "--frontend", front, "--foreign-backend", back)
        process_cluster.roles["foreign"].wait_said(back)
        yield process_cluster, front, back


@pytest.mark.parametrize("dialect", DIALECTS, ids=str)
def test_client_works_with_external_servers_in_every_protocol_dialect(abroad, dialect):
    _cluster, front, back = abroad
    with ForeignServer("f", back, dialect=dialect) as server, Client(front) as client:
        client.login("ana")
        client.create_channel("geral")
        assert client.users() == ["ana"]
        assert client.channels() == ["geral"]
        client.publish("ana", "geral", "oi")
        with pytest.raises(RefusedError) as refused:
            client.publish("ana", "nowhere", "oi")
        assert dialect.success or "não" in str(refused.value)
        with pytest.raises(RefusedError):
            client.create_channel("geral")
        assert server.services() == ["login", "channel", "users", "channels", "publish", "publish", "channel"]


@pytest.mark.parametrize("kind", ["float", "int", "int_ms", "float_ms", "iso", "hms"])
def test_requests_have_the_chosen_timestamp_format(abroad, kind):
    process_cluster, front, back = abroad
    address = free_address()
    places = ["--broker", front, "--proxy-sub", process_cluster.xpub, "--reference", address]
    with ForeignServer("f", back) as server, ForeignReference(address) as reference:
        finished = run_here(
            "chat", *places, "--timestamp", kind, commands="/login ana\n/channel geral\n/users\n/servers\n"
        )
        assert finished.returncode == 0, finished.stderr
        assert "ana" in finished.stdout
        talked = run_here("bot", "--broker", front, "--timestamp", kind, "--messages", "1")
        assert talked.returncode == 0, talked.stderr
        listed = run_here("admin", "list", "--reference", address, "--timestamp", kind)
        assert listed.returncode == 0, listed.stderr
        kinds = [
            {timestamp_kind(item["data"]["timestamp"]) for item in asked} for asked in (server.asked, reference.asked)
        ]
        services = [request["service"] for request in reference.asked]
    assert kinds == [{kind}, {kind}]
    assert set(services) == {"list"}


# Beside the all-in-one.


@pytest.mark.parametrize(
    "how",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
def test_external_server_gets_requests_if_coreto_up_is_run_with_the_foreign_servers_flag(new_cluster, context, how):
    with new_cluster("--ephemeral", "--foreign-servers", *how) as cluster:
        backend = f"tcp://127.0.0.1:{cluster.base_port + 1}"
        with ForeignServer("f1", backend, cluster.reference) as server:
            wait_until(lambda: server.rank, "a rank")

            def is_asked():
                with PlainClient(context, cluster.broker) as client:
                    client.ask("users")
                return bool(server.asked)

            wait_until(is_asked, "a request for the foreign server")
            with PlainClient(context, cluster.broker) as one, PlainClient(context, cluster.broker) as other:
                before = len(server.asked)
                for client in (one, other):
                    assert client.ask("login", user="ana")["status"] == "sucesso"
                assert len(server.asked) == before + 1, "every second client"
            with Client(cluster.broker) as ours:
                ours.login("bia")
                assert "bia" in ours.users(), "our own clients stay with our servers"
        assert cluster.end() == 0


# Wrong use.


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        (["broker", "--foreign-backend", "tcp://127.0.0.1:5556"], "--foreign-servers"),
        (["broker", "--foreign-servers", "--foreign-backend", "5556"], "--foreign-backend"),
        (["server", "--name", "a", "--broker-rep", "tcp://127.0.0.1:*"], "--broker-rep"),
        (["server", "--name", "a", "--broker-rep", "tcp://10.11.12.13:5556"], "--listen"),
        (["chat", "--timestamp", "stardate"], "--timestamp"),
    ],
)
def test_usage_error_is_one_sentence(arguments, named):
    finished = run_here(*arguments)
    assert finished.returncode == 2
    assert named in finished.stderr
    assert len(finished.stderr.splitlines()) == 1
