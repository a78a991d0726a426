"""Shell commands reach the user's own cluster, and say so when they use another."""

import json
import time

import pytest

from coreto import LocalCluster
from coreto.cli import main
from coreto.cli.launch.role_options import server_folder
from coreto.cli.operate import control, find_cluster, find_roles
from coreto.cli.parser import parse
from coreto.client.chat import ask_reference
from coreto.client.directory import Directory
from coreto.launcher.data.key_file import own_key
from coreto.launcher.data.running_roles import recorded_as_running
from coreto.net.security import make_key
from tests.support.advice import advised
from tests.support.classroom import taught_cluster
from tests.support.ports import free_base_port
from tests.support.student_system import StudentSystem

pytestmark = pytest.mark.processes


@pytest.fixture
def neighbour(monkeypatch, tmp_path):
    """Pretend that the default ports are in use, and that the user's data folder is empty."""
    monkeypatch.setattr(find_cluster, "listening", list)
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path))


def port_for(*arguments):
    options = parse(list(arguments))
    find_cluster.find_cluster(options, arguments)
    return options.base_port


def test_commands_prefer_the_users_own_cluster_to_one_on_the_default_ports(neighbour, monkeypatch, tmp_path, capsys):
    (tmp_path / "control.json").touch()
    monkeypatch.setattr(find_cluster, "find_running", lambda _file: {"broker": "tcp://127.0.0.1:5655"})
    assert (port_for("admin", "list"), port_for("chat"), port_for("chat", "--base-port", "5555")) == (5655, 5655, 5555)
    assert control._host_of_other_cluster(parse(["status"])) is None
    assert capsys.readouterr().err == ""


def test_commands_fall_back_to_a_cluster_on_the_default_ports_with_a_warning(neighbour, capsys):
    assert port_for("admin", "list") == 5555
    assert control._host_of_other_cluster(parse(["status"])) == "127.0.0.1"
    assert capsys.readouterr().err.count("may be someone else's") == 2


@pytest.mark.parametrize("host", ["127.0.0.1", "10.0.0.12", None])
def test_commands_look_where_this_accounts_server_listens(monkeypatch, tmp_path, host):
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "data"))
    monkeypatch.setattr(find_cluster, "listening", lambda _addresses: [])
    monkeypatch.setattr(find_roles, "own_addresses", lambda: ["10.0.0.12"])
    monkeypatch.setattr(find_roles, "listening", lambda addresses: [a for a in addresses if a == f"tcp://{host}:5610"])
    monkeypatch.setattr(find_cluster, "follow_host", lambda _options: None)
    options = parse(["admin", "list"])
    with recorded_as_running(find_roles.running_roles_folder(), "server", "5610", None):
        assert control._host_of_other_cluster(parse(["status"])) == host
        find_cluster.find_cluster(options, [])
    assert options.host == (host or "127.0.0.1")


@pytest.mark.parametrize(("role", "port", "warnings"), [("reference", "5560", 0), ("server", "5610", 1)])
def test_own_role_on_a_default_port_is_not_called_someone_elses(neighbour, capsys, role, port, warnings):
    with recorded_as_running(find_roles.running_roles_folder(), role, port, None):
        port_for("admin", "list")
    assert capsys.readouterr().err.count("may be someone else's") == warnings


@pytest.mark.parametrize(("host", "is_ours"), [("", True), ("127.0.0.1", True), ("10.0.0.12", False)])
def test_broker_on_our_port_is_ours_only_if_it_listens_at_that_host(neighbour, capsys, host, is_ours):
    options = parse(["chat", "--host", "localhost"])
    options.directory = Directory()
    with recorded_as_running(find_roles.running_roles_folder(), "broker", "5555", None, host):
        assert (find_roles.own_broker(options) is not None) == is_ours
        assert find_roles.runs_usual_role(5555) == is_ours


def test_key_command_prints_the_code_that_up_uses_and_not_a_stopped_servers(monkeypatch, tmp_path, capsys):
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "data"))
    server_folder("s1").mkdir(parents=True)
    own_key(server_folder("s1"))
    assert main(["key"]) == 0
    assert capsys.readouterr().out == own_key(tmp_path / "data").code + "\n"


def test_admin_commands_list_a_server_that_is_cut_off_from_the_reference(context, capsys):
    with LocalCluster() as cluster, StudentSystem() as reference:
        rows = ask_reference(context, cluster.reference, "list")["list"]
        reference.defaults["list"] = {"list": rows[:1]}
        assert main(["admin", "list", "--json", "--reference", reference.address]) == 0
    assert [row["name"] for row in json.loads(capsys.readouterr().out)["servers"]] == ["s1", "s2", "s3"]


def test_admin_list_shows_the_error_of_a_students_reference(capsys):
    with StudentSystem({"list": {"status": "erro", "message": "KeyError: clock"}}) as reference:
        assert main(["admin", "list", "--json", "--reference", reference.address]) == 1
    assert json.loads(capsys.readouterr().out)["error"] == "KeyError: clock"


def test_empty_list_makes_the_shell_send_nothing_to_a_students_server(context):
    with StudentSystem({"list": {"list": []}}) as system:
        options = parse(["members", "--base-port", str(free_base_port())])
        options.directory = Directory()
        options.directory.given_addresses = {"broker": system.address, "reference": system.address}
        assert find_cluster.live_servers(context, options) == []
    assert system.requests == [(0, "list")]


def test_shell_does_not_wait_for_the_broker_once_it_knows_the_servers(context):
    with LocalCluster(1) as cluster, StudentSystem() as broker:
        (row,) = ask_reference(context, cluster.reference, "list")["list"]
        options = parse(["members", "--base-port", str(free_base_port())])  # the reference is down
        options.directory = Directory.of_servers({"s1": row["addr"]})
        options.directory.given_addresses = {"broker": broker.address}
        assert [server.name for server in find_cluster.live_servers(context, options)] == ["s1"]
    assert broker.requests == []


def test_status_and_admin_prefer_the_default_ports_to_the_lab_of_this_accounts_server(neighbour, monkeypatch, capsys):
    monkeypatch.setattr(find_roles, "listening", lambda _addresses: ["tcp://10.0.0.12:5610"])
    monkeypatch.setattr(find_cluster, "follow_host", lambda _options: None)
    options = parse(["admin", "list"])
    with recorded_as_running(find_roles.running_roles_folder(), "server", "5610", None):
        find_cluster.find_cluster(options, [])
        assert options.host == control._host_of_other_cluster(parse(["status"])) == "127.0.0.1"
    assert capsys.readouterr().err.count("may be someone else's") == 2


@pytest.mark.parametrize(
    ("arguments", "host"),
    [(["sub", "geral"], "127.0.0.1"), (["pub", "geral", "oi"], "127.0.0.1"), (["chat"], "10.0.0.12")],
)
def test_pub_and_sub_use_a_lone_local_proxy_as_it_is(monkeypatch, tmp_path, arguments, host):
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "data"))
    monkeypatch.setattr(find_cluster, "listening", lambda addresses: [a for a in addresses if a.endswith(":5558")])
    monkeypatch.setattr(find_cluster, "host_of_own_roles", lambda: "10.0.0.12")
    monkeypatch.setattr(find_cluster, "follow_host", lambda _options: None)
    options = parse(arguments)
    with recorded_as_running(find_roles.running_roles_folder(), "broker", "5555", make_key()):
        find_cluster.find_cluster(options, arguments)
    assert (options.host, getattr(options, "join", None)) == (host, None)


def test_now_means_the_moment_at_which_the_clock_is_set(capsys):
    with taught_cluster() as (cluster, _phones):
        flags = ["--base-port", cluster.broker.rpartition(":")[2], "--json"]
        assert parse(["admin", "set-clock", "--server", "s1", "--time", "now"]).time is None
        began_at = time.time()
        assert main(["admin", "set-clock", "--server", "s1", "--time", "now", *flags]) == 0
        assert began_at <= json.loads(capsys.readouterr().out)["time"] <= time.time()


@pytest.mark.parametrize("flags", [[], ["--proxy", "tcp://127.0.0.1:7002"], ["--reference", "tcp://127.0.0.1:7005"]])
def test_own_brokers_key_is_not_used_for_a_role_that_the_user_names(monkeypatch, tmp_path, flags):
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "data"))
    monkeypatch.setattr(find_cluster, "listening", lambda _addresses: [])
    monkeypatch.setattr(find_cluster, "follow_host", lambda _options: None)
    key, arguments = make_key(), ["admin", "announce", "--coordinator", "s1", *flags]
    options = parse(arguments)
    with recorded_as_running(find_roles.running_roles_folder(), "broker", "5555", key):
        find_cluster.find_cluster(options, arguments)
    assert (options.join and options.join.code) == (None if flags else key.code)


def test_exec_command_refuses_to_control_someone_elses_cluster(neighbour, capsys):
    assert main(["exec", "kill s3"]) == 4
    assert "Another cluster is running at 127.0.0.1:5555" in capsys.readouterr().err


def test_commands_suggested_for_someone_elses_cluster_run_successfully(monkeypatch, tmp_path, capsys):
    script = tmp_path / "script.txt"
    script.write_text("/users\n", "utf-8")
    with taught_cluster() as (cluster, _phones):
        port = cluster.broker.rpartition(":")[2]
        monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "data"))
        monkeypatch.setattr(find_cluster.locate_cluster, "__defaults__", (int(port),))
        assert main(["exec", "status"]) == 4
        _up, status, admin, chat = advised(capsys.readouterr().err, "only works with your own")
        for command in (status, [*admin, "list"], [*chat, "--script", str(script)]):
            assert main([*command, "--base-port", port]) == 0, command


def test_cli_commands_accept_leader_as_an_alias_for_the_coordinator(capsys):
    with taught_cluster() as (cluster, _phones):
        flags = ["--base-port", cluster.broker.rpartition(":")[2], "--json"]
        assert main(["admin", "show", "leader", *flags]) == 0
        status = json.loads(capsys.readouterr().out)
        assert status["role"] == "coordinator"
        main(["promote", "coordenador", *flags])
        assert "coordenador" not in capsys.readouterr().out
