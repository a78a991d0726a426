"""Whoever follows a message about a data folder finds the acknowledged messages afterwards."""

import shutil

import pytest

from coreto.client.client import Client
from coreto.launcher.config.addresses import JOINED
from coreto.launcher.data.folder import SERVER_LOCK, DataFolder
from coreto.launcher.data.folder_contents import read_contents
from coreto.launcher.data.folder_lock import FolderLock
from coreto.launcher.monitoring.cluster_events import ClusterEvents
from coreto.launcher.offline.set_aside import blank_disk
from coreto.launcher.supervision.runner import StartError
from coreto.store.database import SERVER_REMEDY
from coreto.texts import Sentence
from tests.compatibility.released_files import unpacked
from tests.support.advice import SECONDS, advised, damage, follow, wait_for_messages, write_messages
from tests.support.ports import free_base_port
from tests.support.roles import Layout
from tests.support.running import plan, running
from tests.support.waiting import wait_applied, wait_until

pytestmark = pytest.mark.processes


def wait_level(cluster):
    wait_applied(server["address"] for server in cluster.info()["servers"])


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    folder = tmp_path_factory.mktemp("original")
    with running(plan(data=folder)) as cluster:
        write_messages(cluster.info()["broker"])
        wait_level(cluster)
    return folder


@pytest.fixture
def data(original, tmp_path):
    """A stopped cluster of three servers with the messages. The space tests the quotes in the advice."""
    return shutil.copytree(original, tmp_path / "my class")


@pytest.fixture
def backup(data, tmp_path, run_cli):
    follow(run_cli, ["backup", tmp_path / "my backup", "--data", data])
    return tmp_path / "my backup"


def refusal(data):
    with pytest.raises(StartError) as caught, running(plan(data=data)):
        pass
    return str(caught.value)


def has_messages(data):
    """Check that each of the three servers has the messages after a start."""
    with running(plan(data=data)) as cluster:
        wait_level(cluster)
        servers = cluster.info()["servers"]
        assert len(servers) == 3
        for server in servers:
            wait_for_messages(server["address"])


def test_errors_about_a_stopped_cluster_suggest_a_command_that_starts_it(data, run_cli, up):
    (command,) = advised(run_cli("exec", "servers", "--data", data).stderr, "No running cluster is using the folder")
    assert advised(run_cli("admin", "list", "--data", data).stderr, "No cluster is running on the folder") == [command]
    assert advised(run_cli("recover", "--new-cluster", "--data", data).stderr, "are intact: just start") == [command]
    wait_for_messages(up(command).broker)


def test_suggested_reset_repairs_one_damaged_server_out_of_three(data, run_cli):
    damage(data / "servers/s2")
    said = []
    with running(plan(data=data, say=said.append)):
        pass
    follow(run_cli, *advised(" ".join(said), "wipe this server with `coreto reset {name}"))
    has_messages(data)


def test_suggested_recovery_and_restore_both_work_when_two_of_three_servers_are_damaged(
    data, backup, tmp_path, run_cli
):
    damage(data / "servers/s1")
    damage(data / "servers/s3")
    recover, restore = advised(refusal(data), "too few servers are undamaged", BACKUP=backup, NEW=tmp_path / "new")
    assert advised(run_cli("backup", tmp_path / "b", "--data", data).stderr, "bring the others back") == [recover]
    assert advised(run_cli("reset", "s1", "--yes", "--data", data).stderr, "Wipe one server at a time, and") == [
        recover
    ]
    follow(run_cli, recover)
    has_messages(data)
    follow(run_cli, restore)
    has_messages(tmp_path / "new")


def test_suggested_recovery_works_after_most_server_folders_were_deleted(data, run_cli, up):
    shutil.rmtree(data / "servers/s2")
    shutil.rmtree(data / "servers/s3")
    recovered = follow(run_cli, *advised(refusal(data), "If these folders were moved"))
    wait_for_messages(up(*advised(recovered.stdout, "Start it with")).broker)


def test_cluster_without_an_intact_server_is_restored_from_its_backup(data, backup, tmp_path, run_cli):
    for server in (data / "servers").iterdir():
        damage(server)
    chosen = {"BACKUP": backup, "NEW": tmp_path / "new"}
    (command,) = advised(refusal(data), "no other server has a copy", **chosen)
    assert advised(run_cli("recover", "--new-cluster", "--data", data).stderr, "No server is left", **chosen) == [
        command
    ]
    assert advised(run_cli("up", "--data", backup).stderr, "is a backup: make a cluster", **chosen) == [command]
    follow(run_cli, command)
    has_messages(tmp_path / "new")


def test_wiped_single_server_can_be_restored_from_the_automatic_backup(tmp_path, run_cli):
    data = tmp_path / "my class"
    with running(plan(data=data, servers=1)) as cluster:
        write_messages(cluster.info()["broker"])
        answers = [run_cli("exec", "restart s1 --blank-disk", "--data", data) for _twice in range(2)]
    assert [answer.returncode for answer in answers] == [0, 0]
    follow(run_cli, *advised(answers[-1].stdout, "The old data was set aside", NEW=tmp_path / "new"))
    with running(plan(data=tmp_path / "new", servers=1)) as cluster:
        wait_for_messages(cluster.info()["broker"])


def test_cluster_can_be_restored_from_the_automatic_backup_after_a_reset(data, tmp_path, run_cli):
    answer = follow(run_cli, ["reset", "--data", data])
    follow(run_cli, *advised(answer.stderr, "The old data was set aside", NEW=tmp_path / "new"))
    has_messages(tmp_path / "new")


def test_cluster_with_all_disks_wiped_can_be_restored_from_the_suggested_backup(data, tmp_path, run_cli):
    folder = DataFolder(data)
    for former in read_contents(folder).identities:
        blank_disk(folder, former.name)
        folder.create_identity(former.name, former.rank, former)
    (command,) = advised(refusal(data), "An earlier saved copy", NEW=tmp_path / "new")
    warning = run_cli("recover", "--new-cluster", "--data", data).stderr
    assert advised(warning, "An earlier saved copy", NEW=tmp_path / "new") == [command]
    assert "with no messages" in warning
    follow(run_cli, command)
    has_messages(tmp_path / "new")


def test_error_on_a_server_only_machine_suggests_a_working_status_command(data, tmp_path, run_cli):
    lock = FolderLock(tmp_path / SERVER_LOCK)
    assert lock.take()
    said = run_cli("exec", "status", "--data", tmp_path).stderr
    lock.release()
    _up, command = advised(said, "This machine only runs one", HOST="127.0.0.1")
    with running(plan(data=data)) as cluster:
        base_port = cluster.info()["broker"].rpartition(":")[2]
        assert "coordinator" in run_cli(*command, "--base-port", base_port).stdout


def test_suggested_reset_repairs_a_server_started_from_an_outdated_data_folder(data, tmp_path, run_cli):
    older = shutil.copytree(data / "servers/s1", tmp_path / "older")
    for _ in range(2):  # a server stores what it knows of the others with its next write
        with running(plan(data=data)) as cluster, Client(cluster.broker, context=cluster.context) as client:
            client.login("bia")
            wait_level(cluster)
    shutil.rmtree(data / "servers/s1")
    shutil.move(older, data / "servers/s1")
    said = []
    with running(plan(data=data, say=said.append)):
        wait_until(lambda: "older copy" in " ".join(said), "s1 halts", SECONDS)
    told, chosen = " ".join(said), {"NAME": "s1", "FOLDER": data}
    if "already reached" in told:  # it depends on which of the others answers first
        follow(run_cli, *advised(told, "had already reached epoch", **chosen))
    else:
        follow(run_cli, *advised(told, "has run with newer files since", **chosen))
    has_messages(data)


def test_suggested_reset_repairs_a_server_halted_by_a_bug_or_a_failing_disk(data, run_cli):
    """A healthy cluster never says these. The tests of the core and of the store reach them."""
    chosen = {"NAME": "s3", "FOLDER": data}
    fields = {"index": 3, "commit": 4}
    said = " ".join(str(Sentence(code, fields)) for code in ("committed_truncated", "state_differs"))
    (command,) = advised(said, "would remove entry", **chosen)
    assert advised(said, "differs from that of the other servers", **chosen) == [command]
    assert advised(str(SERVER_REMEDY), "wipe it with `coreto reset NAME", **chosen) == [command]
    follow(run_cli, command)
    has_messages(data)


def test_startup_timeout_suggests_the_doctor_command_which_keeps_all_messages(data, run_cli, monkeypatch):
    def never_ready(events, *arguments, create=ClusterEvents.__init__):
        create(events, *arguments)
        events.ready.set = lambda: None

    with monkeypatch.context() as patch:
        patch.setattr("coreto.launcher.supervision.readiness.READY_SECONDS", 0)
        patch.setattr(ClusterEvents, "__init__", never_ready)
        (command,) = advised(refusal(data), "start Coreto again, and if that does not help")
    assert str(data) in run_cli(*command, "--data", data).stdout
    has_messages(data)


def test_backup_made_before_an_upgrade_restores_all_messages(tmp_path, run_cli):
    def histories(folder):
        with running(plan(data=folder, say=said.append)) as up, Client(up.broker, context=up.context) as client:
            return [row.message for channel in client.channels() for row in client.history(channel=channel)]

    said = []
    before = histories(unpacked("data-format-8", tmp_path))
    follow(run_cli, *advised("\n".join(said), "run this with the older version", NEW=tmp_path / "new"))
    assert histories(tmp_path / "new") == before != []


def test_cluster_without_a_prompt_suggests_commands_that_open_the_web_interface(data, start, up, run_cli):
    without = up(["up", "--no-page", "--data", data])
    refused = run_cli("exec", "page", "--data", data)
    (command,) = advised(refused.stdout + refused.stderr, "This cluster has no web interface")
    assert without.end() == 0
    cluster = start(*command, "--no-repl", "--data", data, "--base-port", without.base_port)
    cluster.wait_said("To get the address with its key")
    (command,) = advised(cluster.errors(), "To get the address with its key")
    assert "#k=" in follow(run_cli, [*command, "--data", data]).stdout
    wait_for_messages(without.broker)


def test_reset_suggested_after_an_erase_lets_a_joined_server_rejoin_and_catch_up(data, tmp_path, start, up, run_cli):
    def join():
        cluster = up(["up", "--data", data], base_port=port)
        with Client(cluster.broker) as client:
            client.message("ana", "ana", "a secret")
        server = start("server", "--name", "x", "--data", tmp_path / "x", "--base-port", port, "--bind", address)
        server.wait_said("is a learner")
        wait_for_messages(address)
        assert (server.end(), cluster.end()) == (0, 0)

    port = free_base_port()
    address = f"tcp://127.0.0.1:{port + JOINED[0]}"
    join()
    erased = follow(run_cli, ["erase", "secret", "--data", data])
    follow(run_cli, *advised(erased.stdout, "The erased text remains in earlier backups", FOLDER=tmp_path / "x"))
    join()


@pytest.mark.nightly("starts nine processes, one of which then waits five real seconds before it advises")
def test_surviving_server_suggests_a_working_recovery_when_two_peers_lose_their_data(tmp_path, start, up, run_cli):
    layout = Layout(tmp_path)

    def server(name, *more):
        return start(*layout.server_arguments(name, addresses[name], name), *more)

    addresses = {name: layout.address(offset) for name, offset in zip("abc", JOINED, strict=False)}
    support = [start(*arguments) for arguments in layout.support_arguments().values()]
    servers = {name: server(name, "--genesis", "3") for name in addresses}
    wait_applied(addresses.values(), SECONDS)
    write_messages(layout.frontend)
    wait_applied(addresses.values(), SECONDS)
    for name in "ac":
        servers[name].close()
        shutil.rmtree(tmp_path / name)
    returned = [server(name) for name in "ac"]
    servers["b"].wait_said("came back without their data: a, c.", SECONDS)
    command, _guide = advised(servers["b"].errors(), "too many voters came back", FOLDER=tmp_path / "b")
    for role in (servers["b"], *returned, *support):
        role.end()
    wait_for_messages(up(*advised(follow(run_cli, command).stdout, "Start it with")).broker)


def test_commands_suggested_for_using_external_servers_start_successfully(start, run_cli, tmp_path, monkeypatch):
    """External servers keep the messages, so there are none of ours to find."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    refused = run_cli("up", "--ephemeral", "--foreign-servers", "--listen", "0.0.0.0")
    port = free_base_port()
    for role in [start(*each, "--base-port", port) for each in advised(refused.stderr, "external servers do not")]:
        role.wait_said("is listening on")
