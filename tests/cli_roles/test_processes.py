"""`coreto up --processes`: the roles are child processes, which end with their parent."""

import json
import os
import re
import signal
import socket
import sys
import threading
from pathlib import Path

import pytest

from coreto.faults.roles import Kill, Restart
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import DataFolder
from coreto.net.sockets import BIND_SECONDS
from coreto.net.tcp_ports import is_free
from tests.support.cluster import LOGGED, Cluster
from tests.support.ports import accepts, free_base_port
from tests.support.program import run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ROLES = ["reference", "proxy", "broker", "s1", "s2", "s3"]


def lives(pid):
    """Whether the process runs; a process that has ended but was not waited for does not count."""
    if sys.platform == "win32":
        import _winapi

        try:
            process = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, pid)
        except OSError:
            return False
        has_ended = _winapi.WaitForSingleObject(process, 0) == _winapi.WAIT_OBJECT_0
        _winapi.CloseHandle(process)
        return not has_ended
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    if sys.platform != "linux":
        return True
    with Path(f"/proc/{pid}/stat").open(encoding="utf-8") as file:
        return file.read().rpartition(")")[2].split()[0] != "Z"


def alive(pids):
    """Return the processes that run."""
    return [pid for pid in pids if is_running(pid)]


def is_running(pid):
    """Whether the process runs; it may end during the check."""
    try:
        return lives(pid)
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.fixture
def apart(new_cluster, tmp_path):
    """A ready cluster of processes."""
    cluster = new_cluster("--data", tmp_path / "data", "--processes")
    cluster.begin()
    cluster.wait_ready()
    return cluster


def test_client_can_use_a_cluster_of_processes(apart, connect):
    assert set(ROLES) <= set(apart.ready["processes"])
    client = connect(apart.broker)
    client.write("login", user="ana")
    client.write("channel", channel="geral")
    assert client.write("publish", user="ana", channel="geral", message="oi")["seq"] == 1
    pids = apart.ready["processes"].values()
    assert len(alive(pids)) == len(pids)
    assert apart.end() == 0
    assert alive(pids) == []
    assert apart.warnings() == []


@pytest.mark.parametrize("servers", [1, pytest.param(3, marks=pytest.mark.nightly("CI has one server"))])
def test_cluster_can_switch_between_threads_and_processes_with_the_same_data(new_cluster, connect, tmp_path, servers):
    for flags in (["--processes"], [], ["--processes"]):
        cluster = new_cluster("--data", tmp_path / "data", "--servers", str(servers), *flags)
        cluster.begin()
        cluster.wait_ready()
        client = connect(cluster.broker)
        client.write("login", user="-".join(["user", *flags]))
        assert "user---processes" in client.ask("users")["users"]
        assert cluster.end() == 0


@pytest.mark.parametrize(
    "number", [signal.SIGINT, pytest.param(signal.SIGTERM, marks=pytest.mark.nightly("CI sends SIGINT"))]
)
def test_signal_right_after_a_port_is_bound_stops_the_cluster(new_cluster, tmp_path, number):
    cluster = new_cluster("--data", tmp_path / "data", "--processes")
    cluster.begin()
    wait_until(lambda: any(accepts(cluster.base_port + offset) for offset in (0, 3, 5)), "a bound port")
    assert cluster.end(number) == 0
    assert "Traceback" not in cluster.errors()
    ports = [cluster.base_port + offset for offset in (0, 2, 3, 5, 6, 46, 47, 48)]
    wait_until(lambda: not any(map(accepts, ports)), "every port is free")


def test_running_and_paused_child_processes_exit_when_the_parent_is_killed(apart):
    pids = list(apart.ready["processes"].values())
    if sys.platform == "linux":  # only Linux tells a paused child that its parent is gone
        os.kill(apart.ready["processes"]["s2"], signal.SIGSTOP)
    apart.kill()
    wait_until(lambda: not alive(pids), "the end of every child", 8.0)


@pytest.fixture(scope="module")
def lasting(tmp_path_factory):
    """A cluster of processes whose children are killed; it must stop normally."""
    folder = tmp_path_factory.mktemp("lasting")
    with Cluster(folder, "--data", folder / "data", "--processes") as running:
        yield running
        assert running.end() == 0
    assert "Traceback" not in running.errors()


def pid_of(cluster, role):
    return ControlClient(DataFolder(Path(cluster.ready["data"])).control).info()["processes"][role]


@pytest.mark.parametrize("role", ROLES)
def test_killed_child_process_is_restarted_and_reported(lasting, connect, role):
    before, after = f"ana-{role}", f"bia-{role}"
    connect(lasting.broker).write("login", user=before)
    os.kill(pid_of(lasting, role), signal.SIGKILL)
    wait_until(lambda: re.search(rf"^{role} crashed \(SIGKILL\)", lasting.errors(), re.M), "that it crashed")

    again = connect(lasting.broker)
    wait_until(lambda: again.ask("login", user=after)["status"] == "sucesso", "logins again")
    assert {before, after} <= set(again.ask("users")["users"])


def test_child_process_stopped_by_another_program_is_restarted_and_reported(lasting, connect):
    """The signal was not sent through Coreto, so it counts as a crash (architecture.md §5)."""
    before, earlier_length = pid_of(lasting, "s2"), len(lasting.errors())
    os.kill(before, signal.SIGTERM)
    report = re.compile(r"^s2 crashed .* is being restarted", re.M)
    wait_until(lambda: report.search(lasting.errors(), earlier_length), "that it crashed")
    server = connect(next(server.address for server in lasting.servers if server.name == "s2"))
    wait_until(lambda: server.ask("status").get("server") == "s2", "an answer of its next life")
    assert not is_running(before)


@pytest.mark.parametrize("mode", [(), ("--processes",)], ids=["threads", "processes"])
def test_restarted_server_waits_for_its_port(new_cluster, connect, tmp_path, mode):
    cluster = new_cluster("--data", tmp_path / "data", *mode)
    cluster.begin()
    cluster.wait_ready()
    control, address = ControlClient(DataFolder(tmp_path / "data").control), cluster.servers[0].address
    port = int(address.rpartition(":")[2])
    control.ask(Kill("s1"))
    wait_until(lambda: is_free("127.0.0.1", port), "the port of s1 is closed")
    with socket.create_server(("127.0.0.1", port)) as holder:
        releasing = threading.Timer(4 * BIND_SECONDS, holder.close)
        releasing.start()
        try:
            control.ask(Restart("s1"))
        finally:
            releasing.join()
    assert connect(address).ask("status")["server"] == "s1"


def test_error_for_a_busy_port_names_the_coreto_up_flag_that_changes_the_port(tmp_path):
    first = free_base_port()
    with socket.create_server(("127.0.0.1", first + 3)):
        finished = run(
            "up", "--processes", "--no-repl", "--servers", "1", "--base-port", first, "--data", tmp_path / "data"
        )
    assert finished.returncode == 1
    assert str(first + 3) in finished.stderr
    assert "--base-port" in finished.stderr
    assert len([line for line in finished.stderr.splitlines() if not LOGGED.match(line)]) == 1


def test_child_process_that_cannot_start_reports_the_reason_to_its_parent(tmp_path):
    (tmp_path / "server.db").write_bytes(b"Dear diary, " * 999)
    finished = run("server", "--name", "a", "--steered", "--data", tmp_path, "--lang", "en")
    told = json.loads(finished.stdout)
    assert (told["event"], told["halted"], finished.returncode) == ("child_ended", True, 1)
    assert "server.db" in told["sentence"]
    assert finished.stderr == "", "the parent says it, once"
