"""The program: start, stop, and usage errors."""

import re
import shutil
import signal
import socket
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from coreto import __version__
from tests.support.in_process import run_here
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.ports import accepts, free_base_port
from tests.support.program import END_SECONDS, run, start
from tests.support.repetitions import repetitions
from tests.support.variants import marked
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SQLITE_MAGIC = b"SQLite format 3\x00"
WALK = ["/login ana", "/channel geral", "/join geral", "/publish geral {text}", "/history geral"]
LOOK = ["/servers", "/election"]


def script(*commands):
    """Run commands from standard input."""
    return "".join(f"{command}\n" for command in commands)


def up(data, *arguments, commands="", base_port=None):
    """Run `coreto up` to its end."""
    return run("up", "--data", data, "--base-port", str(base_port or free_base_port()), *arguments, commands=commands)


def up_here(data, *arguments, base_port=None):
    """Run in this process a `coreto up` that will be refused."""
    return run_here("up", "--no-repl", "--data", data, "--base-port", base_port or free_base_port(), *arguments)


def assert_refused(finished, *words):
    """Check that it ended with a sentence that has these words, without a traceback."""
    assert finished.returncode in (1, 2), finished
    assert "Traceback" not in finished.stderr
    for word in words:
        assert word in finished.stderr
    assert finished.stdout == ""


# The command line.


@pytest.mark.parametrize("arguments", [["--help"], ["up", "--help"], ["server", "--help"]])
def test_help_is_printed(arguments):
    finished = run(*arguments)
    assert finished.returncode == 0
    assert "coreto" in finished.stdout
    assert finished.stderr == ""


def test_version_is_printed():
    finished = run("--version")
    assert finished.returncode == 0
    release, commit, formats = finished.stdout.splitlines()
    assert release == f"coreto {__version__}"
    assert re.fullmatch(r"commit: ([0-9a-f]{8,}(-dirty)?|\?)", commit)
    assert re.search(r"log \d+, peer \d+, server.db \d+, .*journal \d+", formats)


@pytest.mark.parametrize(
    "arguments",
    [
        ["--no-such-flag"],
        ["up", "--no-such-flag"],
        ["dance"],
        ["up", "--servers", "many"],
        ["up", "--base-port"],
    ],
    ids=" ".join,
)
def test_usage_error_is_explained(arguments):
    finished = run_here(*arguments)
    assert finished.returncode == 2
    assert arguments[-1] in finished.stderr
    assert "Traceback" not in finished.stderr
    assert finished.stdout == ""


@pytest.mark.parametrize("servers", ["0", "-1"])
def test_a_cluster_without_servers_is_refused(tmp_path, servers):
    finished = up_here(tmp_path / "data", "--servers", servers)
    assert_refused(finished, "--servers")
    assert finished.returncode == 2


def test_base_port_too_high_for_the_other_ports_is_refused(tmp_path):
    finished = up_here(tmp_path / "data", base_port=65_535)
    assert_refused(finished, "--base-port")
    assert finished.returncode == 2


@pytest.mark.parametrize("offset", [0, 3, 5, 46], ids=["broker", "proxy", "reference", "server"])
def test_error_names_the_port_and_the_flag_to_change_if_the_port_is_in_use(tmp_path, offset):
    base = free_base_port()
    with socket.create_server(("127.0.0.1", base + offset)):
        finished = up(tmp_path / "data", "--no-repl", base_port=base)
    assert_refused(finished, str(base + offset), "--base-port")


# Data folders.


def test_data_folder_that_cannot_be_created_is_refused(tmp_path):
    (tmp_path / "file").write_text("not a folder")
    finished = up_here(tmp_path / "file" / "data")
    assert_refused(finished, str(tmp_path / "file"))
    assert (tmp_path / "file").read_text() == "not a folder"


def test_a_data_folder_that_is_a_file_is_refused(tmp_path):
    (tmp_path / "file").write_text("not a folder")
    assert_refused(up_here(tmp_path / "file"), str(tmp_path / "file"))
    assert (tmp_path / "file").read_text() == "not a folder"


def test_folder_with_files_of_other_programs_is_refused(tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "thesis.txt").write_text("years of work")
    assert_refused(up_here(tmp_path / "data"), str(tmp_path / "data"))
    assert content_of(tmp_path / "data") == {"thesis.txt": b"years of work"}


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    folder = tmp_path_factory.mktemp("original") / "data"
    finished = up(folder, commands=script("/login ana"))
    assert finished.returncode == 0, finished.stderr
    return folder


@pytest.fixture
def own_folder(original, tmp_path):
    """A data folder that the program made."""
    return shutil.copytree(original, tmp_path / "own")


def content_of(folder):
    """Return every file below a folder with its content."""
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def databases(folder):
    """Return the SQLite files below a folder."""
    return [name for name, content in content_of(folder).items() if content.startswith(SQLITE_MAGIC)]


@pytest.mark.parametrize("kind", ["garbage", "other program"])
def test_database_of_another_program_is_refused_and_left_unchanged(tmp_path, own_folder, kind):
    found = databases(own_folder)
    assert len(found) >= 3, "one database for each server"
    folder = tmp_path / "foreign"
    for name in found:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        make_foreign(folder / name, kind)
    before = content_of(folder)
    assert_refused(up_here(folder), str(folder))
    assert {name: content for name, content in content_of(folder).items() if name in before} == before


def make_foreign(path, kind):
    """Write a file of another program."""
    if kind == "garbage":
        path.write_bytes(b"garbage " * 1000)
        return
    with sqlite3.connect(path) as database:
        database.execute("CREATE TABLE recipes (name TEXT)")
        database.execute("INSERT INTO recipes VALUES ('pão de queijo')")
    database.close()


def test_existing_folder_determines_the_number_of_servers(new_cluster, own_folder):
    cluster = new_cluster("--data", own_folder, "--servers", "1")
    cluster.begin()
    cluster.wait_ready()
    assert [server.rank for server in cluster.servers] == [1, 2, 3]
    assert cluster.end() == 0
    assert re.search(r"\b(3|three)\b", cluster.errors())


def test_ephemeral_cluster_leaves_no_files(new_cluster, connect):
    cluster = new_cluster("--ephemeral")
    for _ in range(2):
        cluster.begin()
        cluster.wait_ready()
        client = connect(cluster.broker)
        assert client.ask("users")["users"] == []
        client.write("login", user="ana")
        assert cluster.end() == 0


@pytest.mark.parametrize("servers", [1, 5])
def test_requested_number_of_servers_is_started(new_cluster, connect, servers):
    cluster = new_cluster("--ephemeral", "--servers", str(servers))
    cluster.begin()
    cluster.wait_ready()
    assert [server.rank for server in cluster.servers] == list(range(1, servers + 1))
    connect(cluster.broker).write("login", user="ana")
    assert cluster.end() == 0


# Stopping.


def each_signal(in_ci):
    """Both signals have the same handler, so CI sends one at each moment, and both to a ready cluster."""
    other = pytest.mark.nightly("CI sends the other signal at this moment")
    return pytest.mark.parametrize("number", marked([signal.SIGINT, signal.SIGTERM], other, but=[in_ci], name=int))


def assert_stops_in_order(cluster, number):
    assert cluster.end(number) == 0
    assert "Traceback" not in cluster.errors()


@each_signal(in_ci=signal.SIGINT)
def test_signal_stops_a_cluster_that_has_just_created_its_folder(new_cluster, tmp_path, number):
    cluster = new_cluster()
    cluster.begin()
    wait_until((tmp_path / "data").exists, "the data folder")
    assert_stops_in_order(cluster, number)


@each_signal(in_ci=signal.SIGTERM)
def test_signal_stops_a_cluster_that_has_just_bound_a_port(new_cluster, number):
    cluster = new_cluster()
    cluster.begin()
    ports = [cluster.base_port + offset for offset in (0, 3, 5)]
    wait_until(lambda: any(map(accepts, ports)), "a bound port")
    assert_stops_in_order(cluster, number)


@each_signal(in_ci=signal.SIGINT)
def test_signal_stops_the_prompt_at_any_time(number, tmp_path):
    """The prompt creates and closes its own sockets, and none of them may block the shutdown."""
    for milliseconds in range(0, 60, max(1, 60 // repetitions(1))):
        program = start("up", "--ready-json", "--ephemeral", "--base-port", str(free_base_port()))
        with program, ExitStack() as stack:
            stack.callback(program.kill)
            assert program.stdin
            assert program.stdout
            assert program.stderr
            assert program.stdout.readline(), "it is ready"
            program.stdin.close()
            time.sleep(milliseconds / 1000)
            program.send_signal(number)
            assert program.wait(END_SECONDS) == 0, milliseconds
            said = program.stderr.read().splitlines()
            usual = ("See it in your browser", "There is no input")  # of a prompt that is faster than the signal
            assert [line for line in said if not line.startswith(usual)] == [], milliseconds


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_stops_a_ready_cluster(new_cluster, number):
    cluster = new_cluster()
    cluster.begin()
    cluster.wait_ready()
    assert_stops_in_order(cluster, number)


@each_signal(in_ci=signal.SIGTERM)
def test_signal_stops_a_cluster_under_load(new_cluster, context, number):
    cluster = new_cluster()
    cluster.begin()
    cluster.wait_ready()
    stop, answers = threading.Event(), threading.Semaphore(0)
    with ThreadPoolExecutor(4) as pool:
        tasks = [pool.submit(write_until, stop, context, cluster.broker, answers) for _ in range(4)]
        try:
            for _ in range(100):
                assert answers.acquire(timeout=30), "no answers"
            assert_stops_in_order(cluster, number)
        finally:
            stop.set()
    for task in tasks:
        task.result()


def write_until(stop, context, address, answers):
    """Write several parts; the end of the program may interrupt them."""
    with PlainClient(context, address, give_up=stop) as client:
        try:
            while not stop.is_set():
                client.ask("login", user="ana")
                answers.release()
        except NoAnswerError:
            assert stop.is_set()


def test_a_stopped_cluster_leaves_its_ports_free(new_cluster, connect):
    cluster = new_cluster()
    for _ in range(3):
        cluster.begin()
        cluster.wait_ready()
        connect(cluster.broker).write("login", user="ana")
        assert_stops_in_order(cluster, signal.SIGTERM)


# The prompt without a terminal.


def test_results_of_piped_commands_survive_a_restart(tmp_path):
    first = up(tmp_path / "data", commands=script(*WALK, *LOOK).format(text="oi"))
    assert first.returncode == 0, first.stderr
    assert re.search(r"\boi\b", first.stdout)
    assert "Traceback" not in first.stderr

    again = up(tmp_path / "data", commands=script(*WALK, *LOOK).format(text="tchau"))
    assert again.returncode == 0, again.stderr
    assert re.search(r"\boi\b", again.stdout), "the history of the first time"
    assert re.search(r"\btchau\b", again.stdout)

    names = up(tmp_path / "data", commands=script("/users", "/channels"))
    assert re.search(r"\bana\b", names.stdout)
    assert re.search(r"\bgeral\b", names.stdout)


def test_the_prompt_names_every_server_and_the_coordinator(own_folder):
    listed = up(own_folder, commands=script("/servers")).stdout
    assert all(name in listed for name in ("s1", "s2", "s3"))
    assert "s3" in up(own_folder, commands=script("/election")).stdout


def test_cluster_without_a_prompt_runs_a_script_and_continues(new_cluster, connect, tmp_path):
    (tmp_path / "script").write_bytes("/login ana\r\n/channel café\r\n".encode("utf-16"))
    cluster = new_cluster("--ephemeral", "--script", tmp_path / "script")
    cluster.begin()
    cluster.wait_ready()
    client = connect(cluster.broker)
    wait_until(lambda: "café" in client.ask("channels")["channels"], "the script has created the channel")
    assert cluster.is_running


@pytest.mark.parametrize("commands", ["", "\n\n", "/quit\n/login ana\n", "/login ana"], ids=repr)
def test_program_exits_after_the_last_piped_command(tmp_path, commands):
    finished = up(tmp_path / "data", commands=commands)
    assert finished.returncode == 0, finished.stderr
    assert "Traceback" not in finished.stderr


def test_wrong_command_does_not_stop_the_next_one(tmp_path):
    wrong = ["/dance", "/publish", "/history", "/publish nowhere oi", "\x1b[31m", "/", "no channel yet"]
    finished = up(tmp_path / "data", commands=script(*wrong, "/login joaquina", "/users"))
    assert "/dance" in finished.stdout + finished.stderr
    assert re.search(r"\bjoaquina\b", finished.stdout)
    assert "Traceback" not in finished.stderr
    assert finished.returncode in (1, 2)


def test_second_start_with_the_same_folder_joins_the_running_cluster(new_cluster, connect, tmp_path):
    cluster = new_cluster()
    cluster.begin()
    cluster.wait_ready()
    client = connect(cluster.broker)
    client.write("login", user="ana")
    second = up(
        tmp_path / "data",
        commands=script("/login bia", "/users", "/channel geral"),
        base_port=cluster.base_port,
    )
    assert second.returncode == 0, second.stderr
    assert re.search(r"\bana\b", second.stdout)
    assert cluster.is_running
    assert client.ask("users")["users"] == ["ana", "bia"]
    assert client.ask("channels")["channels"] == ["geral"]
    assert_stops_in_order(cluster, signal.SIGTERM)
