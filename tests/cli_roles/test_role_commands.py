"""Every role in its own process, with chat, bots, publications and administration."""

import json
import re
import signal
import time
from datetime import datetime

import pytest
import zmq

from tests.support.in_process import run_here
from tests.support.program import run
from tests.support.roles import Role
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

VIEW_MS = 200
"""Seconds to wait for a publication before it is sent again: a subscription takes effect with a delay."""


def data(finished):
    """Return the JSON that a command printed."""
    assert finished.returncode == 0, finished
    return json.loads(finished.stdout)


def commands(*lines):
    """Run a chat with commands on standard input."""
    return "".join(f"{line}\n" for line in lines)


@pytest.mark.parametrize("name", ["reference", "broker", "proxy", "a", "view-text", "view-json"])
def test_each_role_prints_only_its_listening_address_at_startup(process_cluster, name):
    # A server also reports what happens to it later; those lines begin with the time.
    lines = [line for line in process_cluster.roles[name].errors().splitlines() if not line[0].isdigit()]
    assert len(lines) == 1
    assert lines[0].startswith(f"{name} is listening on ")
    assert "tcp://127.0.0.1:" in lines[0]
    assert process_cluster.roles[name].output() == ""


# Chat and bots.


def test_two_users_can_chat(process_cluster):
    said = process_cluster.chat(commands("/login ana", "/channel praça", "/publish praça oi"))
    assert said.returncode == 0, said.stderr
    read = process_cluster.chat(commands("/history praça", "/servers"), "--user", "bia")
    assert read.returncode == 0, read.stderr
    assert re.search(r"<ana> oi", read.stdout)
    assert all(re.search(rf"\b{name}\b", read.stdout) for name in process_cluster.servers)


def test_chat_executes_commands_from_a_script(process_cluster, tmp_path):
    script = tmp_path / "commands"
    script.write_text("/login carla\n/users\n", "utf-8")
    finished = process_cluster.chat("", "--script", str(script))
    assert finished.returncode == 0, finished.stderr
    assert re.search(r"\bcarla\b", finished.stdout)


def test_bots_send_the_requested_number_of_messages(process_cluster):
    finished = run("bot", "--broker", process_cluster.frontend, "--count", "2", "--rate", "100", "--messages", "5")
    assert finished.returncode == 0, finished.stderr
    assert re.search(r"\b10\b", finished.stderr)
    users = process_cluster.chat(commands("/login ana", "/users")).stdout  # the login orders this read
    assert re.search(r"\bbot1\b", users)
    assert re.search(r"\bbot2\b", users)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_endless_bot_stops_after_a_signal(process_cluster, tmp_path, number):
    listener = Role(tmp_path, "sub", "sub", "geral", "--proxy-sub", process_cluster.xpub)
    bot = Role(tmp_path, "bot", "bot", "--broker", process_cluster.frontend, "--rate", "50")
    try:
        wait_until(lambda: "bot1" in listener.output(), "a message of this bot")
        assert bot.end(number) == 0
    finally:
        bot.close()
        listener.close()
    assert "Traceback" not in bot.errors()


def test_second_bot_picks_a_name_not_used_by_the_first(process_cluster, tmp_path, connect):
    client = connect(process_cluster.frontend)
    flags = ("bot", "--broker", process_cluster.frontend, "--prefix", "robo", "--rate", "10")
    first = Role(tmp_path, "robo", *flags)
    try:
        wait_until(lambda: "robo1" in client.ask("users", level="linear")["users"], "the first bot")
        assert run(*flags, "--messages", "1").returncode == 0
    finally:
        first.close()
    assert "robo2" in client.ask("users", level="linear")["users"]


# Publications.


def test_coreto_sub_prints_publications(process_cluster, tmp_path):
    process_cluster.chat(commands("/login ana", "/channel rua", "/channel rua-2"))
    listener = Role(tmp_path, "sub", "sub", "rua", "servers", "--proxy-sub", process_cluster.xpub)
    try:
        listener.wait_said("Receiving publications")
        assert_heard(process_cluster, listener, "/publish rua pelo log", "<ana> pelo log")
        process_cluster.chat(commands("/login ana", "/publish rua-2 outro canal"))
        published = run("pub", "rua", "por fora", "--proxy", process_cluster.xsub)
        assert published.returncode == 0, published.stderr
        assert published.stdout == ""
        wait_until(lambda: "por fora" in listener.output(), "what was published past the servers")
        assert "[not confirmed]" in listener.output()
        process_cluster.admin("announce", "--coordinator", "1")
        wait_until(lambda: "servers: " in listener.output(), "the announcement")
        assert "outro canal" not in listener.output(), "a topic that only begins the same"
        assert listener.end(signal.SIGINT) == 130
    finally:
        listener.close()
    assert "Traceback" not in listener.errors()


def assert_heard(process_cluster, listener, command, words):
    """Repeat a command until its publication arrives, because the subscription takes effect with a delay."""

    def heard():
        process_cluster.chat(commands("/login ana", command))
        return words in listener.output()

    wait_until(heard, words)


def test_coreto_sub_prints_publications_as_json(process_cluster, tmp_path):
    listener = Role(tmp_path, "sub", "sub", "", "--json", "--proxy-sub", process_cluster.xpub)
    try:
        listener.wait_said("Receiving publications")

        def heard():
            run_here("pub", "rua", "oi", "--proxy", process_cluster.xsub)
            return published()

        def published():
            return [line for line in map(json.loads, listener.output().splitlines()) if line["topic"] == "rua"]

        wait_until(heard, "a publication")
        line = published()[0]
        assert line["body"]["message"] == "oi"
    finally:
        listener.close()


def test_subscribers_of_the_text_and_json_views_receive_published_messages(process_cluster, context):
    process_cluster.chat(commands("/login ana", "/channel vista"))
    with context.socket(zmq.SUB) as lines, context.socket(zmq.SUB) as maps:
        for reader, shape in ((lines, "text"), (maps, "json")):
            reader.subscribe("vista")
            reader.connect(process_cluster.views[shape])

        def both_heard():
            said = process_cluster.chat(commands("/login ana", "/publish vista oi"))
            assert said.returncode == 0, said.stderr
            return lines.poll(VIEW_MS) and maps.poll(VIEW_MS)

        wait_until(both_heard, "a message in both views")
        (line,), (topic, body) = lines.recv_multipart(), maps.recv_multipart()
    assert re.fullmatch(rb"vista ana: oi \[\d\d:\d\d:\d\d\] \(clock=\d+\)", line), line
    assert (topic, json.loads(body)["message"]) == (b"vista", "oi")


# Administration.


def test_admin_lists_servers_by_rank(process_cluster):
    servers = data(process_cluster.admin("list", "--json"))["servers"]
    assert [server["rank"] for server in servers] == [1, 2, 3]
    assert sorted(server["name"] for server in servers) == sorted(process_cluster.servers)
    text = process_cluster.admin("list").stdout
    assert all(server["address"] in text for server in servers)


def test_admin_shows_a_server_by_name_or_rank(process_cluster):
    top = process_cluster.coordinator()
    by_name = data(process_cluster.admin("show", top, "--json"))
    assert by_name["role"] == "coordinator"
    assert data(process_cluster.admin("show", str(by_name["rank"]), "--json"))["name"] == top
    assert re.search(r"\bcoordinator\b", process_cluster.admin("show", top).stdout)


def test_admin_shows_the_reference(process_cluster):
    shown = data(process_cluster.admin("show", "reference", "--json"))
    assert shown["role"] == "reference"
    assert sorted(shown["servers"]) == sorted(process_cluster.servers)


def test_admin_reads_and_sets_a_clock(process_cluster):
    noon = "2020-01-01T12:00:00"
    first = data(process_cluster.admin("set-clock", "--server", "1", "--time", noon, "--json"))
    assert first["time"] == datetime.fromisoformat(noon).timestamp()
    back = data(process_cluster.admin("set-clock", "--server", "1", "--time", "now", "--json"))
    assert abs(back["time"] - time.time()) < 60
    one = data(process_cluster.admin("poll-clock", "--server", "1", "--json"))["clocks"]
    assert [(clock["rank"], clock["name"]) for clock in one] == [(1, first["name"])]
    assert abs(one[0]["offset"]) < 60


def test_poll_clock_command_shows_that_a_wrong_clock_was_corrected(process_cluster):
    process_cluster.admin("set-clock", "--server", "2", "--time", "2020-01-01T12:00:00")

    def is_right():
        clocks = data(process_cluster.admin("poll-clock", "--json"))["clocks"]
        assert len(clocks) == 3
        return all(abs(clock["offset"]) < 60 and clock["error_bound"] is not None for clock in clocks)

    wait_until(is_right, "the coordinator has corrected it", 30.0)
    clocks = data(process_cluster.admin("poll-clock", "--json"))["clocks"]
    assert all(clock["lamport"] > 0 and clock["adjustment"] is not None for clock in clocks)


def test_an_election_on_a_healthy_cluster_changes_nothing(process_cluster):
    top = process_cluster.coordinator()
    held = data(process_cluster.admin("election", "--json"))
    assert [answer["answer"] for answer in held["answers"]] == ["OK"] * 3
    assert {answer["coordinator"] for answer in held["answers"]} == {top}
    assert held["changed"] is False
    assert held["coordinator"] == top
    assert "Nothing changed" in process_cluster.admin("election", "--all").stdout
    assert len(data(process_cluster.admin("election", "--server", top, "--json"))["answers"]) == 1


def test_announce_command_reports_that_it_does_not_change_the_coordinator(process_cluster):
    top = process_cluster.coordinator()
    other = next(name for name in process_cluster.servers if name != top)
    announced = process_cluster.admin("announce", "--coordinator", other)
    assert announced.returncode == 0, announced.stderr
    assert "not an election" in announced.stdout
    assert data(process_cluster.admin("announce", "--coordinator", other, "--json"))["announced"] == other
    assert process_cluster.coordinator() == top


def test_flags_are_accepted_before_the_name_of_an_admin_command(process_cluster):
    finished = run_here("admin", "--json", "--reference", process_cluster.reference, "list")
    assert len(data(finished)["servers"]) == 3


def test_addresses_can_be_set_in_the_environment(process_cluster, monkeypatch):
    monkeypatch.setattr("tests.support.program.environment", lambda: with_variable(process_cluster))
    assert len(data(run("admin", "list", "--json"))["servers"]) == 3
    assert run("admin", "list", "--reference", "tcp://127.0.0.1:1", "--json").returncode == 4, "the flag wins"


def with_variable(process_cluster):
    """The environment with the address of the reference in it."""
    import os

    return {**os.environ, "CORETO_REFERENCE": process_cluster.reference, "LANG": "C.UTF-8"}


@pytest.mark.parametrize(
    "action",
    [
        ["show", "nobody"],
        ["set-clock", "--server", "9", "--time", "now"],
        ["announce", "--coordinator", "nobody"],
        ["election", "--server", "nobody"],
    ],
    ids=" ".join,
)
def test_unknown_server_gives_a_clear_error(process_cluster, action):
    finished = process_cluster.admin(*action)
    assert finished.returncode == 1
    assert action[-1] in finished.stderr or action[2] in finished.stderr
    assert "Traceback" not in finished.stderr
    told = process_cluster.admin(*action, "--json")
    assert told.returncode == 1
    assert json.loads(told.stdout)["status"] == 1


# Crashes and restarts.


def test_killed_server_rejoins_its_cluster_after_a_restart(process_cluster):
    victim = next(name for name in process_cluster.servers if name != process_cluster.coordinator())
    before = data(process_cluster.admin("show", victim, "--json"))
    process_cluster.roles[victim].close()
    process_cluster.start_server(victim)

    def is_back():
        finished = process_cluster.admin("show", victim, "--json")
        return finished.returncode == 0 and json.loads(finished.stdout)["coordinator"]

    wait_until(is_back, "the server is back")
    after = data(process_cluster.admin("show", victim, "--json"))
    assert (after["rank"], after["voters"]) == (before["rank"], before["voters"])
    wait_until(process_cluster.coordinator, "all of them on the list")


def test_server_folder_in_use_is_refused(process_cluster):
    name = process_cluster.servers[0]
    places = [
        "--reference",
        process_cluster.reference,
        "--broker",
        process_cluster.backend,
        "--proxy",
        process_cluster.xsub,
    ]
    second = run("server", "--name", name, *places, "--data", process_cluster.folder / name)
    assert second.returncode == 1
    assert "--data" in second.stderr


def test_folder_of_a_different_server_is_refused(process_cluster, tmp_path):
    name = process_cluster.servers[0]
    places = [
        "--reference",
        process_cluster.reference,
        "--broker",
        process_cluster.backend,
        "--proxy",
        process_cluster.xsub,
    ]
    process_cluster.roles[name].end()
    try:
        other = run("server", "--name", "other", *places, "--data", process_cluster.folder / name)
        assert other.returncode == 1
        assert f"--name {name}" in other.stderr
    finally:
        process_cluster.start_server(name).wait_said(
            "is listening on"
        )  # the reference may still list the former process
        wait_until(process_cluster.coordinator, "all of them on the list")
