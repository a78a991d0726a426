"""A cluster whose log is in a stream of real NATS servers."""

import subprocess
import sys
from functools import partial

import msgspec
import pytest

from coreto.client.client import Client
from coreto.core.settings import Settings
from coreto.faults.roles import Kill, Pause, Restart, Resume
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import FolderError
from coreto.launcher.jetstream.nats import NAMES, OWN, NatsError, check_client
from coreto.launcher.jetstream.nats_server import find_program
from coreto.launcher.offline.backup import back_up
from coreto.launcher.offline.locked_folder import OfflineFolder
from coreto.launcher.offline.move_log import move_to_disk, move_to_stream
from coreto.launcher.supervision.runner import StartError
from coreto.net.sockets import make_context
from tests.faults.crashable_cluster import CrashableCluster
from tests.support.nats import RECOVERY_SECONDS, Nats, wait_replicated
from tests.support.plain import PlainClient
from tests.support.ports import free_port
from tests.support.running import plan, running
from tests.support.tools import needs
from tests.support.waiting import wait_applied, wait_until

pytestmark = pytest.mark.processes

START_SECONDS = 60.0
SEED, USER = (
    "SUAE3CEKZCQNWZBH3H3UG3IPL2U323OJD3OQZPJU5GSDWEHEC574TTFZXU",
    "UDEDR3TYR5E3X2RI5W3VJBQUNX342IZSUOARMBT5EI3DL7WQWI2N6IWV",
)
"""An nkey and its public part, made for this test."""


@pytest.fixture
def nats(tmp_path):
    with Nats(tmp_path) as server:
        yield server


def streamed(folder):
    return msgspec.structs.replace(plan("inproc", data=folder), log=OWN)


def patient_client(cluster):
    """A client that outlasts a split vote of NATS, after which a second election takes up to 9 s more."""
    return Client(cluster.broker, context=cluster.context, settings=Settings(client_deadline=RECOVERY_SECONDS))


def nats_addresses(cluster):
    return (cluster.folder.stream / "addresses").read_text().split()


def test_cluster_with_its_log_on_disk_cannot_be_started_with_a_nats_stream(tmp_path):
    with running(plan("inproc", data=tmp_path / "data")):
        pass
    with pytest.raises(StartError, match="keep the log on their own disks"), running(streamed(tmp_path / "data")):
        pass


@pytest.mark.parametrize(("is_packaged", "advice"), [(False, "pip install .nats-py"), (True, "packaged version")])
def test_error_for_a_missing_nats_client_explains_how_to_install_it(monkeypatch, is_packaged, advice):
    monkeypatch.setitem(sys.modules, "nats", None)
    monkeypatch.setattr(sys, "frozen", is_packaged, raising=False)
    with pytest.raises(NatsError, match=advice):
        check_client()


@needs("nats-server")
def test_cluster_logs_in_to_nats_with_an_nkey_and_warns_if_nats_keeps_only_one_copy_of_the_log(tmp_path, monkeypatch):
    (tmp_path / "seed").write_text(SEED)
    monkeypatch.setenv("NATS_NKEY", str(tmp_path / "seed"))
    port, settings = free_port(), tmp_path / "settings"
    settings.write_text(
        f'jetstream {{ store_dir: "{tmp_path}/nats" }}, authorization {{ users: [{{ nkey: {USER} }}] }}'
    )
    said = list[str]()
    wanted = msgspec.structs.replace(plan("inproc"), log=(f"nats://127.0.0.1:{port}",), say=said.append)
    with subprocess.Popen([find_program(), "-a", "127.0.0.1", "-p", str(port), "-c", settings]) as server:
        try:
            with running(wanted) as cluster, Client(cluster.broker, context=cluster.context) as client:
                client.login("ana")
        finally:
            server.terminate()
    assert "1 instead of 3" in said[0]


@needs("nats-server")
def test_no_message_is_lost_when_the_coordinator_and_the_leader_of_the_stream_are_killed(tmp_path):
    """Only one NATS server is killed, because after a restart NATS 2.10 sometimes leaves it out of the stream."""
    said = []
    with running(streamed(tmp_path / "data")) as cluster, patient_client(cluster) as client:
        control = ControlClient(cluster.folder.control)
        client.login("ana")
        client.create_channel("geral")
        for name in ("s3", wait_replicated(nats_addresses(cluster))):
            control.ask(Kill(name))
            said.append(f"without {name}")
            client.publish("ana", "geral", said[-1])
            control.ask(Restart(name))
    with pytest.raises(FolderError, match="move-log"):
        back_up(tmp_path / "data", tmp_path / "copy", lambda share: None)
    again = plan("inproc", data=tmp_path / "data")
    with running(again) as cluster, Client(cluster.broker, context=cluster.context) as client:
        assert [row.message for row in client.history(channel="geral")] == said


@needs("nats-server")
@pytest.mark.parametrize(
    "pauses_leader", [False, pytest.param(True, marks=pytest.mark.nightly("an election of NATS takes up to 9 s"))]
)
def test_message_is_stored_while_any_one_nats_server_is_paused(tmp_path, pauses_leader):
    alone = msgspec.structs.replace(streamed(tmp_path / "data"), servers=1)
    with running(alone) as cluster, patient_client(cluster) as client:
        control = ControlClient(cluster.folder.control)
        client.login("ana")
        leader = wait_replicated(nats_addresses(cluster))
        followers = [name for name in NAMES if name != leader]
        for name in NAMES if pauses_leader else followers[-1:]:
            control.ask(Pause(name))
            client.message("ana", "ana", f"without {name}")
            control.ask(Resume(name))
            wait_replicated(nats_addresses(cluster))


@needs("nats-server")
@pytest.mark.parametrize(
    "is_own", [False, pytest.param(True, marks=pytest.mark.nightly("three NATS servers start three times; CI has one"))]
)
def test_moving_the_log_to_a_nats_stream_and_back_keeps_every_message(tmp_path, nats, is_own):
    data, said = tmp_path / "data", list[str]()
    urls = OWN if is_own else (nats.url,)
    there, back = partial(move_to_stream, nats_urls=urls, progress=quiet), partial(move_to_disk, progress=quiet)
    for move in (None, there, back):
        if move is not None:
            with OfflineFolder(data) as offline:
                move(offline)
        with running(plan("inproc", data=data)) as cluster, Client(cluster.broker, context=cluster.context) as client:
            if move is None:
                client.login("ana")
                client.create_channel("geral")
            assert [row.message for row in client.history(channel="geral")] == said
            assert cluster.folder.stream.exists() == (len(said) == 1)
            said.append(f"message {len(said)}")
            client.publish("ana", "geral", said[-1])


@needs("nats-server")
@pytest.mark.release("starts 19 servers at once, which stalls other tests on two cores")
def test_nineteen_new_servers_read_the_whole_log_from_the_stream(tmp_path):
    context, said = make_context(), [str(number) for number in range(100)]
    with CrashableCluster(tmp_path, context, 1, OWN) as process_cluster:
        with Client(process_cluster.broker, context=context) as client:
            client.login("ana")
            client.create_channel("geral")
            for text in said:
                client.publish("ana", "geral", text)
        for number in range(2, 21):
            process_cluster.add_server(f"s{number}")
            process_cluster.start(f"s{number}")
        wait_until(
            lambda: all(map(process_cluster.listens, process_cluster.addresses)), "all servers listen", START_SECONDS
        )
        wait_applied(process_cluster.addresses.values(), START_SECONDS)
        for address in process_cluster.addresses.values():
            with PlainClient(context, address) as client:
                found = client.write("history", channel="geral", after=0, limit=200)["messages"]
            assert [row["message"] for row in found] == said
    context.destroy(linger=0)


def quiet(_share):
    """Ignore the progress."""
