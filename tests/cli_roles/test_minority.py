"""Without a majority, every command fails at once with a clear error and status 1."""

import time

import pytest
import zmq

from tests.support.in_process import run_here
from tests.support.plain import PlainClient
from tests.support.roles import ProcessCluster
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

PATIENCE = 60.0
SENTENCES = {
    "en": "The servers that can reach each other are not a majority",
    "pt": "Os servidores que conseguem se comunicar não formam maioria",
}


@pytest.fixture(scope="module")
def minority(tmp_path_factory):
    """One server of three is left, and has noticed it."""
    context = zmq.Context()
    with ProcessCluster(tmp_path_factory.mktemp("minority")) as process_cluster:
        wait_until(
            lambda: all("is listening on" in process_cluster.roles[name].errors() for name in "abc"),
            "they listen",
            PATIENCE,
        )
        with PlainClient(context, process_cluster.frontend, PATIENCE) as client:
            client.write("login", user="ana")
            client.write("channel", channel="geral")
            for name in "bc":
                process_cluster.roles[name].close()
            wait_until(lambda: written(client).get("code") == "no_quorum", "it sees no majority", PATIENCE)
            yield process_cluster, client
    context.term()


def written(client):
    return client.ask("publish", user="ana", channel="geral", message="lost?")


def test_write_is_refused_immediately_if_no_majority_is_running(minority):
    _cluster, client = minority
    began = time.monotonic()
    answer = written(client)
    assert (answer["status"], answer["code"]) == ("erro", "no_quorum")
    assert answer["message"]
    assert time.monotonic() - began < PATIENCE
    assert not client.ask("history", channel="geral", level="local").get("messages")


@pytest.mark.parametrize("service", ["history", "channels"])
def test_minority_refuses_a_linearizable_read_and_answers_a_local_one(minority, service):
    _cluster, client = minority
    fields = {"channel": "geral"} if service == "history" else {}
    assert client.ask(service, level="linear", **fields)["code"] in ("no_quorum", "no_coordinator")
    assert "index" in client.ask(service, level="local", **fields), "answered from the log, wherever that ends"


@pytest.mark.parametrize("lang", SENTENCES)
@pytest.mark.parametrize("line", ["/login bia", "/channel praça"])
def test_chat_command_exits_with_status_1_if_no_majority_is_running(minority, lang, line):
    process_cluster, _client = minority
    places = [
        "--broker",
        process_cluster.frontend,
        "--proxy-sub",
        process_cluster.xpub,
        "--reference",
        process_cluster.reference,
    ]
    finished = run_here("chat", *places, "--lang", lang, commands=f"{line}\n/quit\n")
    assert SENTENCES[lang] in finished.stdout + finished.stderr
    assert (finished.returncode, "Traceback" in finished.stderr) == (1, False)


def test_bot_command_exits_with_status_1_if_no_majority_is_running(minority):
    process_cluster, _client = minority
    finished = run_here("bot", "--broker", process_cluster.frontend, "--messages", "1", "--lang", "en")
    assert SENTENCES["en"] in finished.stderr
    assert finished.returncode == 1


@pytest.mark.parametrize("change", ["promote", "remove"])
def test_members_cannot_be_changed_if_no_majority_is_running(minority, change):
    process_cluster, _client = minority
    finished = run_here(change, "b", "--reference", process_cluster.reference, "--lang", "en")
    assert finished.returncode == 1
    assert SENTENCES["en"] in finished.stderr
    assert "Traceback" not in finished.stderr


def test_server_restarted_while_its_peers_are_down_refuses_writes(minority):
    """No majority has accepted this run of the server."""
    process_cluster, client = minority
    assert process_cluster.roles["a"].end() == 0
    process_cluster.start_server("a")
    wait_until(lambda: written(client).get("code") == "no_quorum", "it sees no majority", PATIENCE)
