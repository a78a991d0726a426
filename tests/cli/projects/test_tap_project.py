"""`coreto tap FOLDER` on a real engine, as a script and as a person uses it."""

import json
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from coreto.journal.file import read_journal
from tests.support.engine import left_behind
from tests.support.ports import free_base_port
from tests.support.program import COMMAND, environment, run
from tests.support.tapping import SECONDS, Tapping
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]
ROOT = Path(__file__).parents[3]
LOOKING = """
services:
  web:
    image: python:3.11-slim
    command: python -m http.server 8000
    ports: ["{port}:8000"]
  lost:
    image: python:3.11-slim
    container_name: other-name
    command: sh -c 'while sleep 0.3; do getent hosts brokre; getent hosts ended; done'
  ended:
    image: python:3.11-slim
    container_name: short-lived
    command: sh -c 'printf "\\033]0;title\\007last words\\n"; exit 4'
"""


def project(folder, text="services: {idle: {image: 'python:3.11-slim', command: sleep 900}}"):
    (folder / "project").mkdir()
    (folder / "project/compose.yaml").write_text(text)
    return folder / "project"


def column(rows, key):
    return [row[key] for row in rows]


@pytest.mark.nightly("builds Coreto's image, and waits for two real elections in eight containers")
def test_tapped_coreto_cluster_survives_a_server_kill_and_a_network_cut(engine, tmp_path):
    """This builds and starts `build/compose.yaml`."""
    folder = tmp_path / "coreto"
    for name in ("app", "docs", "build"):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    for name in (".dockerignore", "LICENSE", "README.md", "pyproject.toml", "setup.cfg", "setup.py"):
        shutil.copy(ROOT / name, folder)
    with Tapping(folder, tmp_path, "--no-page") as tap:

        def coordinator_other_than(former):
            rows = tap.wait_for("/election", lambda rows: rows and rows[-1]["coordinator"] != former)
            return rows[-1]["coordinator"]

        def wait_for_a_stored_message():
            def has_one(rows):
                return any(
                    row["time"] > since and '"publish"' in row["payload"] and '"seq"' in row["payload"] for row in rows
                )

            since = tap.ask("/election")["rows"][-1]["time"]
            tap.wait_for("/messages bot-1", has_one)

        first = coordinator_other_than("")
        (name,) = tap.runs()
        wait_for_a_stored_message()
        assert "error" not in tap.ask(f"/kill {first}")
        second = coordinator_other_than(first)
        wait_for_a_stored_message()
        tap.ask(f"/restart {first}")
        tap.wait_for(f"/logs {first} 3", lambda rows: any(f"follows {second}" in row["text"] for row in rows))
        others = ",".join(sorted({"s1", "s2", "s3"} - {second}))
        assert len(tap.ask(f"/partition {second} | {others}")["rows"]) == 2
        coordinator_other_than(second)
        wait_for_a_stored_message()
        summary = tap.leave()
    assert {host["name"]: host["role"] for host in summary["hosts"]} == {
        "reference": "reference", "broker": "broker", "proxy": "proxy", "s1": "server", "s2": "server", "s3": "server",
        "bot-1": "client", "bot-2": "client",
    }  # fmt: skip
    # The broker's probe for a lost server is no MessagePack, so `bytes` may follow.
    assert summary["formats"] in (["msgpack"], ["msgpack", "bytes"])
    assert (summary["lamport"], tap.process.returncode) == ("clock", 0)
    assert (left_behind(engine, name), tap.runs()) == ([], [])


def test_tap_reports_exited_containers_unresolved_hosts_and_invalid_commands(engine, tmp_path):
    port = free_base_port()
    with Tapping(project(tmp_path, LOOKING.format(port=port)), tmp_path, "--no-page", "--publish") as tap:
        assert sorted(column(tap.wait_for("/findings", lambda rows: len(rows) >= 2), "text")) == [
            "other-name cannot resolve the host name “brokre”.",
            "short-lived exited with status 4.",
        ]
        assert column(tap.ask("status")["rows"], "state") == ["running", "exited", "running"]
        assert "last words" in tap.ask("/logs short-lived")["rows"][0]["text"]

        def is_served(_rows):
            with socket.create_connection(("127.0.0.1", port), SECONDS) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                try:
                    return connection.recv(100).startswith(b"HTTP/1.0 200")
                except ConnectionResetError:
                    return False

        tap.wait_for("/faults", is_served)
        mistakes = {
            "/kill nobody": "choose from",
            "/kill": "Something is missing",
            "/kill web --at after-persist": "takes no option",
            "/kill coordinator": "no announcement",
            "/pause short-lived": "is down",
            "/delay web other-name 1s": "does not work on containers",
            "/partition web": "Put | between groups",
            "/stats": "Did you mean /status?",
            "/logs web 0": "from 1 to 200",
            "/restart": "Name the one to restart",
            "/page": "--no-page",
            f"/save {tmp_path}/missing/run.html": "cannot be written",
        }
        assert [line for line, error in mistakes.items() if error not in tap.ask(line)["error"]] == []
        tap.ask("/kill web")
        assert "error" not in tap.ask("/restart")
        tap.wait_for("/status", lambda rows: column(rows, "state") == ["running", "exited", "running"])
        tap.ask(f"/save {tmp_path}/my run.jsonl")
        summary = tap.leave()
    assert tap.process.returncode == 1
    assert sorted(column(summary["findings"], "code")) == ["exited", "unresolved"]
    assert "\x1b" not in tap.errors()
    _header, events = read_journal(tmp_path / "my run.jsonl")
    assert any("last words" in getattr(event, "text", "") for event in events)


def other_thread(pid):
    """Return an id at which Linux gives a signal for the process to another thread than its first. Elsewhere: `pid`."""
    return min({int(path.name) for path in Path(f"/proc/{pid}/task").glob("*")} - {pid}, default=pid)


@pytest.mark.parametrize("name", ["SIGINT", pytest.param("SIGHUP", marks=pytest.mark.nightly("a second signal"))])
def test_tap_removes_its_containers_on_ctrl_c_or_when_the_terminal_closes(engine, tmp_path, name):
    with Tapping(project(tmp_path), tmp_path) as tap:
        tap.ask("/pause idle")
        (started,) = tap.runs()
        os.kill(other_thread(tap.process.pid), getattr(signal, name))
        assert tap.process.wait(SECONDS) == 0
        assert json.loads(tap.process.stdout.read())["messages"] == 0
    assert (left_behind(engine, started), tap.runs()) == ([], [])


@pytest.mark.nightly("needs three taps in containers: a live one, a killed one, and the one that cleans up")
def test_tap_removes_containers_left_by_a_killed_run_but_not_those_of_a_live_run(engine, tmp_path):
    folder = project(tmp_path)
    with Tapping(folder, tmp_path, "--no-page") as living:
        living.ask("/status")
        (alive,) = living.runs()
        with Tapping(folder, tmp_path, "--no-page") as killed:
            killed.ask("/status")
            (dead,) = set(killed.runs()) - {alive}
            killed.process.kill()
        wait_until(lambda: f"{dead}-idle" not in left_behind(engine, dead), "the container is removed", SECONDS)
        assert left_behind(engine, dead), "its network stays until the next run"
        with Tapping(folder / "compose.yaml", tmp_path, "--no-page", "--seconds", "0.1") as new:
            assert new.process.wait(SECONDS) == 0
        assert (left_behind(engine, dead), living.runs()) == ([], [alive])
        assert column(living.ask("/status")["rows"], "state") == ["running"]
    assert left_behind(engine, alive) == []


def test_tap_explains_forbidden_compose_options_and_failed_image_builds(engine, tmp_path):
    folder = project(tmp_path, "services: {web: {build: ., privileged: true, pid: host}}")
    done = run("tap", folder, "--lang", "en")
    assert done.returncode == 1
    assert sorted(line.strip(" │") for line in done.stderr.splitlines()[1:]) == [
        "web: `pid: host` is not allowed.",
        "web: `privileged` is not allowed.",
    ]
    (folder / "compose.yaml").write_text("services: {web: {build: .}}")
    (folder / "Dockerfile").write_text("FROM python:3.11-slim\nRUN printf '\\033[2Jgone-%s\\n' 7 && false\n")
    done = run("tap", folder, "--lang", "en")
    assert (done.returncode, "gone-7" in done.stderr, "\x1b" in done.stderr) == (1, True, False)
    assert done.stderr.endswith("The image for web could not be built or downloaded.\n")


def test_missing_docker_gives_a_one_sentence_error(tmp_path):
    command = [*COMMAND, "tap", project(tmp_path), "--lang", "en"]
    done = subprocess.run(command, env=environment() | {"PATH": ""}, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1)
    assert "Docker is not installed" in done.stderr
