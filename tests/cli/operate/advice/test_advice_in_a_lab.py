"""Whoever follows a message in a lab finds the acknowledged messages afterwards.

The lab has three voters: s1 on the first machine, lab2 and lab3. Each has its own folder, and all share one address.
"""

import shutil

import pytest

from coreto.cli import main
from coreto.launcher.config.addresses import JOINED
from coreto.launcher.data.key_file import KEY_FILE, TEACHER_KEY_FILE, keep_key, read_key
from coreto.net.own_address import has_address
from coreto.net.security import make_key
from coreto.texts import Sentence
from tests.support.advice import SECONDS, advised, damage, follow, wait_for_messages, write_messages
from tests.support.cluster import Cluster
from tests.support.own_network import ADDRESS
from tests.support.plain import PlainClient
from tests.support.ports import free_base_port, free_port
from tests.support.roles import Role
from tests.support.sockets import ending_context
from tests.support.tools import missing
from tests.support.waiting import wait_applied, wait_until

NAMES = ("lab2", "lab3")


class Lab:
    """The folders and the command lines of a lab."""

    def __init__(self, folder, base_port):
        self.folder, self.base_port = folder, base_port
        self.first = folder / "first machine"

    def address(self, name):
        return f"tcp://{ADDRESS}:{self.base_port + JOINED[NAMES.index(name)]}"

    def flags(self, name):
        """What a server needs because all machines share one address, and the usual ports may be busy."""
        return ["--bind", self.address(name), "--base-port", self.base_port]

    def server(self, name):
        return ["server", "--name", name, "--data", self.folder / name, "--host", ADDRESS, *self.flags(name)]

    def wait_for_voter(self, name):
        with ending_context() as context, PlainClient(context, self.address(name), SECONDS) as client:
            wait_until(
                lambda: client.ask("status").get("role") in ("follower", "coordinator"), f"{name} votes", SECONDS
            )


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    if not has_address(ADDRESS):
        missing("a network namespace (it needs Linux, root and ip)")
    logs = tmp_path_factory.mktemp("logs")
    lab = Lab(tmp_path_factory.mktemp("lab"), free_base_port())
    with Cluster(logs, "--data", lab.first, "--servers", "1", "--listen", ADDRESS, base_port=lab.base_port) as first:
        servers = [Role(logs, name, *lab.server(name), "--join", read_key(lab.first).code) for name in NAMES]
        try:
            for name, server in zip(NAMES, servers, strict=True):
                server.wait_said("is a learner")
                wait_until(
                    lambda name=name: main(["exec", f"promote {name}", "--data", str(lab.first), "--lang", "en"]) == 0,
                    name,
                )
            write_messages(first.broker)
            wait_applied([first.servers[0].address, *map(lab.address, NAMES)])
            assert [each.end() for each in (*servers, first)] == [0, 0, 0]
        finally:
            for server in servers:
                server.close()
    return lab


@pytest.fixture
def lab(original, tmp_path):
    """A stopped lab with the messages."""
    return Lab(shutil.copytree(original.folder, tmp_path / "lab"), original.base_port)


@pytest.fixture
def start_lab(lab, start, up):
    """Starts these joined servers, and the first machine."""

    def start_lab(*names):
        servers = {name: start(*lab.server(name)) for name in names}
        return up(["up", "--data", lab.first], base_port=lab.base_port), servers

    return start_lab


def test_reset_suggested_for_a_damaged_server_makes_it_a_voter_again(lab, start_lab, start, run_cli):
    first, servers = start_lab(*NAMES)
    servers["lab2"].wait_said("From the prompt of")
    refused = run_cli("exec", "restart lab2 --blank-disk", "--data", lab.first)
    (command,) = advised(refused.stdout + refused.stderr, "was not started here", FOLDER=lab.folder / "lab2")
    assert servers["lab2"].end() == 0
    damage(lab.folder / "lab2")
    assert advised(run_cli(*lab.server("lab2")).stderr, 'wipe it with `coreto reset --data "{folder}"`') == [command]
    follow(run_cli, command)
    start(*lab.server("lab2"))
    lab.wait_for_voter("lab2")
    wait_for_messages(lab.address("lab2"))
    assert first.end() == 0


@pytest.mark.parametrize("loss", ["reset", pytest.param("damage", marks=pytest.mark.nightly("CI has the reset"))])
def test_first_lab_machine_rejoins_the_existing_cluster_after_losing_its_server_data(loss, lab, start_lab, up, run_cli):
    first, servers = start_lab(*NAMES)
    lab.wait_for_voter("lab2")
    assert first.end() == 0
    if loss == "reset":
        said = follow(run_cli, ["reset", "s1", "--data", lab.first]).stderr
    else:
        damage(lab.first / "servers/s1")
        said = run_cli("reset", "s1", "--yes", "--data", lab.first).stderr
    (command,) = advised(said, "belongs to a lab, and has no usable server", HOST=ADDRESS)
    refused = run_cli("up", "--data", lab.first, "--listen", ADDRESS, "--base-port", lab.base_port)
    assert advised(refused.stderr, "belongs to a lab, and has no usable server", HOST=ADDRESS) == [command]
    wait_for_messages(lab.address("lab2"))  # the other two have a coordinator
    again = up(command, base_port=lab.base_port)
    wait_for_messages(again.broker)
    (server,) = again.servers
    wait_applied([server.address, *map(lab.address, NAMES)], SECONDS)
    assert (server.name == "s1") == (loss == "reset")
    assert [server.process.poll() for server in servers.values()] == [None, None]


@pytest.mark.nightly("a server process gives its first machine up only after ten real seconds")
def test_server_on_the_first_machine_suggests_a_restart_but_a_takeover_works_too(lab, start_lab, up, run_cli, tmp_path):
    first, servers = start_lab(*NAMES)
    servers["lab2"].wait_said("From the prompt of")
    first.kill()
    servers["lab2"].wait_said("Coreto isn't responding here: run `coreto`")
    assert "--take-over" not in servers["lab2"].errors()
    wait_for_messages(lab.address("lab2"))
    take_over = ["up", "--take-over", ADDRESS, "--data", tmp_path / "new"]
    assert "add --join CODE --teacher CODE" in run_cli(*take_over).stderr
    codes = ("--join", read_key(lab.first).code, "--teacher", read_key(lab.first, TEACHER_KEY_FILE).code)
    new = up(take_over, *codes, base_port=lab.base_port)
    wait_for_messages(new.broker)
    assert new.end() == 0
    wait_for_messages(up(*advised(new.errors(), "From now on, start Coreto on this"), base_port=lab.base_port).broker)


def test_lab_without_a_majority_resumes_after_a_restart_or_a_recovery(lab, start, up, run_cli):
    first = start("up", "--no-repl", "--data", lab.first)
    first.wait_said("Waiting for")
    (guide,) = advised(first.errors(), "or machines are lost")
    assert "coreto recover --new-cluster --data FOLDER" in " ".join(follow(run_cli, guide).stdout.split())
    recover = ["recover", "--new-cluster", "--data", lab.first]
    joined = start(*lab.server("lab2"))
    wait_for_messages(f"tcp://{ADDRESS}:{lab.base_port}")
    assert (joined.end(), first.end()) == (0, 0)
    wait_for_messages(up(*advised(follow(run_cli, recover).stdout, "Start it with")).broker)


def test_status_reports_two_voters_that_lost_their_data_and_suggests_a_working_recovery(lab, start, up, run_cli):
    first = start("up", "--no-repl", "--data", lab.first)
    first.wait_said("Waiting for")
    for name in NAMES:
        shutil.rmtree(lab.folder / name)
    servers = [start(*lab.server(name), "--join", read_key(lab.first).code) for name in NAMES]

    shown = []

    def has_the_cause():
        shown.append(run_cli("status", "--data", lab.first, "--host", ADDRESS, "--base-port", lab.base_port).stdout)
        return "lab2, lab3 came back without their data" in shown[-1]

    wait_until(has_the_cause, "the status names the lost disks", SECONDS)
    (recover,) = advised(" ".join(shown[-1].split()), "{cause}. If a server was started", FOLDER=lab.first)
    assert [role.end() for role in (*servers, first)] == [0, 0, 0]
    wait_for_messages(up(*advised(follow(run_cli, recover).stdout, "Start it with")).broker)


def test_server_key_is_replaced_only_by_a_valid_join_code(lab, start, start_lab):
    own_key, folder = read_key(lab.first), lab.folder / "lab2"
    stranger = start(*lab.server("lab2"), "--join", make_key().code)
    stranger.wait_said("is listening on")
    assert (stranger.end(), read_key(folder).code) == (0, own_key.code)
    keep_key(folder, make_key())
    start(*lab.server("lab2"), "--join", own_key.code)
    start_lab()
    wait_until(lambda: (folder / KEY_FILE).exists() and read_key(folder) == own_key, "the code is stored", SECONDS)


def test_commands_suggested_in_errors_start_or_recover_the_last_remaining_lab_server(lab, start, up, run_cli, tmp_path):
    folder = lab.folder / "lab2"
    server, recover = advised(run_cli("up", "--data", folder).stderr, "belongs to the single server", HOST=ADDRESS)
    alone = start(*server, *lab.flags("lab2"))
    alone.wait_said("is listening on")
    flags = ("--base-port", lab.base_port, "--join", read_key(lab.first).code, "--data", tmp_path / "new")
    refused = run_cli("up", "--take-over", ADDRESS, *flags)
    assert advised(refused.stderr, "have no coordinator. Start a majority", FOLDER=folder) == [recover]
    assert alone.end() == 0
    wait_for_messages(up(*advised(follow(run_cli, recover).stdout, "Start it with")).broker)


def test_backup_of_a_joined_server_is_restored_and_started(lab, up, run_cli, tmp_path):
    follow(run_cli, ["backup", tmp_path / "copy", "--data", lab.folder / "lab2"])
    restored = follow(run_cli, ["restore", tmp_path / "copy", "--new-cluster", "--data", tmp_path / "new"])
    assert "stop every server of the old one" in restored.stderr
    cluster = up(*advised(restored.stdout, "Start it with"))
    wait_for_messages(cluster.broker)
    assert len(cluster.servers) == 3


def test_new_server_joins_with_the_code_from_the_suggested_command(lab, start_lab, start, run_cli, tmp_path):
    first, _servers = start_lab("lab2")
    address = f"tcp://{ADDRESS}:{lab.base_port + JOINED[-1]}"
    new = ["server", "--name", "new", "--data", tmp_path / "new", "--host", ADDRESS, "--base-port", lab.base_port]
    (command,) = advised(run_cli(*new).stderr, "is on another machine and requires the cluster key")
    assert advised(first.errors(), "To run a server on another machine") == [command]
    assert advised(str(Sentence("clock_needs_key")), "A clock can be set only") == [command]
    reference = start("reference", "--bind", f"tcp://{ADDRESS}:{free_port()}", "--data", tmp_path / "reference")
    reference.wait_said("To get the code")
    assert advised(reference.errors(), "cannot use this reference") == [command]
    start(*new, "--bind", address, "--join", follow(run_cli, [*command, "--data", lab.first]).stdout.strip())
    wait_for_messages(address)
