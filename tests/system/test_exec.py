"""`coreto exec`, `watch` and `wait` with a running cluster, as scripts use them."""

import json
import re

import pytest

from coreto import Client
from coreto.cli import main
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.interpreter.execute import execute_alone
from tests.support.in_process import run_here
from tests.support.program import Finished, run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

FOLDER = "data"


@pytest.fixture
def run_cli(capsys):
    """Runs the command line in this process, which is faster than a new interpreter."""

    def run_cli(command, *arguments):
        status = main([command, "--lang", "en", *map(str, arguments)])
        printed = capsys.readouterr()
        return Finished([command, *arguments], status, printed.out, printed.err)

    return run_cli


@pytest.fixture
def exec_(run_cli, cluster):
    """Runs a prompt command in the cluster."""
    return lambda *arguments: run_cli("exec", "--data", cluster.ready[FOLDER], *arguments)


def test_coreto_exec_executes_a_command_from_a_shell(cluster):
    finished = run("exec", "--lang", "en", "--data", cluster.ready[FOLDER], "election")
    answer = "The coordinator is s3. To ask for an election, type /hold-election.\n"
    assert (finished.returncode, finished.stdout, finished.stderr) == (0, answer, "")
    finished = run("exec", "--lang", "pt", "--data", cluster.ready[FOLDER], "kill s9")
    assert (finished.returncode, finished.stdout) == (1, "")
    assert "não existe" in finished.stderr


def test_a_command_prints_its_result(exec_):
    for line in ("status", "/status"):
        finished = exec_(line)
        assert finished.returncode == 0
        assert "coordinator" in finished.stdout
        assert finished.stderr == ""


def test_data_returned_by_a_command_is_printed_as_json(exec_):
    rows = json.loads(exec_("--json", "servers").stdout)["rows"]
    assert {row["name"] for row in rows} == {"s1", "s2", "s3"}
    assert json.loads(exec_("--json", "faults").stdout)["rows"] == []
    assert json.loads(exec_("--json", "status s3").stdout)["facts"]["coordinator"] == "s3"


def test_user_flag_uses_the_code_that_the_chat_has_saved(exec_, cluster, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.cli.operate.control.default_folder", tmp_path.joinpath)
    with Client(cluster.broker) as client:
        code, cluster_id = client.protect("zelia"), client.status()["cluster"]
    assert "is protected" in exec_("--user", "zelia", "history @zelia").stderr
    FileMemory.for_broker(tmp_path / "chat", "another address").codes.keep("zelia", code, cluster_id)
    assert exec_("--user", "zelia", "history @zelia").returncode == 0


def test_user_flag_logs_in_for_commands_that_need_a_user(exec_):
    finished = exec_("publish geral oi")
    assert finished.returncode == 1
    assert "--user NAME" in finished.stderr
    assert "/login" not in finished.stderr
    assert exec_("--user", "ana", "channel geral").returncode == 0
    assert exec_("--user", "ana", "publish geral dois  espaços").returncode == 0
    (message,) = json.loads(exec_("--json", "history geral").stdout)["messages"]
    assert (message["user"], message["message"]) == ("ana", "dois  espaços")


@pytest.mark.parametrize(
    ("line", "status", "word"),
    [
        ("dance", 2, "/dance"),
        ("kill", 2, "/kill ROLE"),
        ("kill s9", 1, "s1, s2, s3"),
        ("kill s1 --at noon", 2, "after-persist"),
        ("partition s1", 2, "s2,s3"),
        ("drop clients proxy 5%", 1, "client messages"),
        ("drift broker 5", 1, "server"),
        ("history nowhere", 1, "nowhere"),
    ],
)
def test_exit_status_shows_the_kind_of_error(exec_, line, status, word):
    finished = exec_(line)
    assert (finished.returncode, finished.stdout) == (status, "")
    assert word in finished.stderr
    assert "Traceback" not in finished.stderr
    as_data = json.loads(exec_("--json", line).stdout)
    assert as_data["status"] == status
    assert word in as_data["error"]


def test_fault_is_active_until_it_is_healed(exec_):
    assert exec_("delay s1 s2 20ms±5").returncode == 0
    (row,) = json.loads(exec_("--json", "faults").stdout)["rows"]
    assert row == {"where": "s1 ↔ s2", "what": "every message takes 20 ms ± 5 ms longer"}
    assert exec_("heal").returncode == 0
    assert json.loads(exec_("--json", "faults").stdout)["rows"] == []


def test_missing_cluster_gives_a_clear_error(run_cli, tmp_path):
    for arguments in (["exec", "status"], ["wait", "--timeout", "0.2"], ["watch", "--count", "1", "status"]):
        finished = run_cli(*arguments, "--data", tmp_path)
        assert finished.returncode == 4
        assert str(tmp_path) in finished.stderr
        assert finished.stdout.count("\n") <= 1
    assert list(tmp_path.iterdir()) == []


def test_wait_command_prints_the_name_of_the_coordinator(run_cli, cluster):
    finished = run_cli("wait", "--coordinator", "--timeout", "10", "--data", cluster.ready[FOLDER])
    assert (finished.returncode, finished.stdout) == (0, "s3\n")
    finished = run_cli("wait", "--coordinator", "--json", "--data", cluster.ready[FOLDER])
    assert json.loads(finished.stdout) == {"coordinator": "s3"}
    assert json.loads(run_cli("wait", "--json", "--data", cluster.ready[FOLDER]).stdout)["ready"] is True


def test_wait_command_times_out_if_no_coordinator_can_be_elected(run_cli, cluster, exec_):
    assert exec_("partition s1 | s2 | s3").returncode == 0
    arguments = ["wait", "--coordinator", "--timeout", "0.5", "--data", cluster.ready[FOLDER]]
    wait_until(
        lambda: (finished := run_cli(*arguments)).returncode == 5 and not finished.stdout, "nobody is established"
    )
    assert exec_("heal").returncode == 0
    assert run_cli("wait", "--coordinator", "--data", cluster.ready[FOLDER]).returncode == 0


def test_watch_command_repeats_another_command(run_cli, cluster):
    arguments = ["--count", "2", "--interval", "0.1", "--data", cluster.ready[FOLDER]]
    finished = run_cli("watch", *arguments, "election")
    assert finished.returncode == 0
    assert finished.stdout.count("The coordinator is") == 2
    finished = run_cli("watch", *arguments, "--json", "election")
    assert [json.loads(line).keys() for line in finished.stdout.splitlines()] == [{"done"}] * 2


def test_cluster_inside_one_process_cannot_be_reached_by_other_programs(run_cli, new_cluster, tmp_path):
    with new_cluster("--data", tmp_path / "inside", "--transport", "inproc") as inside:
        finished = run_cli("exec", "--data", inside.ready[FOLDER], "status")
        assert finished.returncode == 1
        assert "inproc" in finished.stderr


def test_exit_status_shows_whether_a_cluster_is_healthy(cluster):
    folder = cluster.ready[FOLDER]

    def is_copied():
        servers = json.loads(run_here("status", "--json", "--data", folder).stdout)["servers"]
        return not any(server["behind"] for server in servers)

    wait_until(is_copied, "every server has the writes of the earlier tests")
    well = run_here("status", "--lang", "en", "--data", folder)
    assert well.returncode == 0
    assert re.fullmatch(r"The chat works: 3 of 3 servers .* All 3 have the whole log\.", well.stdout.splitlines()[0])
    assert json.loads(run_here("status", "--json", "--data", folder).stdout)["problems"] == []
    run_here("exec", "--data", folder, "pause s1")
    paused = run_here("status", "--lang", "en", "--data", folder)
    run_here("exec", "--data", folder, "resume s1")
    assert paused.returncode == 1
    assert paused.stdout.startswith("The chat works: 2 of 3 servers are a majority. One more failure will stop it.")
    assert re.search(r"s1 +voter +paused", paused.stdout)


def test_status_command_exits_with_4_if_there_is_no_cluster(tmp_path):
    assert run_here("status", "--data", tmp_path).returncode == 4


def test_watch_command_keeps_the_previous_result_until_it_has_the_next_one(run_cli, cluster, capsys, monkeypatch):
    """The heading clears the screen, and a command may take seconds right after a kill."""
    printed_before = []

    def note_and_execute(session, line, user):
        printed_before.append(capsys.readouterr().out)
        return execute_alone(session, line, user)

    monkeypatch.setattr("coreto.cli.operate.control.execute_alone", note_and_execute)
    assert run_cli("watch", "--count", "1", "--data", cluster.ready[FOLDER], "election").returncode == 0
    assert printed_before == [""]


def test_killed_server_is_immediately_listed_as_killed_and_without_an_address(run_cli, new_cluster):
    """Otherwise `/top` would wait seconds for an answer from that address."""
    with new_cluster() as cluster:
        run_cli("exec", "--data", cluster.ready[FOLDER], "kill s1")
        rows = json.loads(run_cli("exec", "--data", cluster.ready[FOLDER], "--json", "servers").stdout)["rows"]
    assert [(row["state"], row["address"]) for row in rows if row["name"] == "s1"] == [("killed", None)]
