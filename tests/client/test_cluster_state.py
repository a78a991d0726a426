"""`NetworkChat.check_cluster` and `survey` with a real cluster, and cancelled requests."""

import socket
import threading
import time
from contextlib import closing

import pytest

from coreto.client.chat import NetworkChat
from coreto.client.cluster_state import survey
from coreto.client.errors import GivenUpError
from coreto.client.reference_list import ListedServer
from coreto.core.health.assess import assess
from coreto.core.health.check import Memory
from coreto.core.health.state import ClusterState
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

NOWHERE = "inproc://nobody"


@pytest.fixture
def chat(house):
    made = NetworkChat(broker=house.broker, proxy=house.proxy, reference=house.reference, context=house.context)
    yield made
    made.close()


def test_health_check_passes_on_a_healthy_cluster_without_writing_to_the_log(chat):
    wait_until(lambda: not assess(chat.check_cluster().observations).has_fault, "all is known to work")
    first, *_others, last = (chat.check_cluster(is_regular=is_regular) for is_regular in (False, True, True, False))
    assert set(assess(last.observations).voters) == {"s1", "s2", "s3"}
    assert last.reply["last"] - first.reply["last"] == last.reply["epoch"] - first.reply["epoch"]
    wait_until(lambda: (offset := chat.check_cluster().offset) is not None and abs(offset) < 5.0, "the clock is read")


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_health_check_detects_a_proxy_that_accepts_connections_but_never_responds(house, monkeypatch):
    """So does the system for a process under SIGSTOP."""
    monkeypatch.setattr("coreto.client.cluster_checker.PROXY_SECONDS", 0.3)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        proxy = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        chat = NetworkChat(broker=house.broker, proxy=proxy, reference=house.reference, context=house.context)
        with closing(chat):
            wait_until(chat._inbox.proxy_contact, "the connection is accepted")
            assert chat.check_cluster().observations.has_proxy is False
            # A regular check trusts a proxy that has answered, until one probe has had its whole time.
            monkeypatch.setattr("coreto.client.cluster_checker.PROBE_SECONDS", 0.0)
            memory = Memory(ClusterState(has_proxy=True))
            found = [chat.check_cluster(memory, is_regular=True).observations.has_proxy for _check in range(3)]
            assert found == [False, True, False]


def test_clock_offset_is_unknown_if_the_answer_was_slow(chat, monkeypatch):
    monkeypatch.setattr("coreto.client.cluster_checker.OFFSET_ROUND_TRIP_MAX", 0.0)
    assert chat.check_cluster().offset is None


def test_list_of_names_contains_all_users_and_channels(chat, unique_name):
    user, channel = unique_name("ana"), unique_name("channel")
    chat.login(user)
    chat.create_channel(channel)
    wait_until(lambda: user in chat.names()[0] and channel in chat.names()[1], "both are listed")


def test_status_poll_returns_a_report_for_every_server(chat):
    wait_until(lambda: len(chat.servers()) == 3, "all are listed")
    reports = chat.survey()
    assert [report.name for report in reports] == ["s1", "s2", "s3"]
    assert all(not report.error and report.offset is not None for report in reports)


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_status_poll_reports_an_error_for_an_unreachable_server(context, house, monkeypatch):
    monkeypatch.setattr("coreto.client.direct_requests.CONNECT_MS", 50)
    (report,) = survey(context, [ListedServer("s9", 9, "tcp://127.0.0.1:9", coordinator=False)])
    assert (report.name, report.status) == ("s9", {})
    assert "127.0.0.1:9" in report.error


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_cluster_status_contains_no_server_list_if_there_is_no_reference(house, monkeypatch):
    monkeypatch.setattr("coreto.core.health.check.CHECK_SECONDS_MAX", 0.2)
    chat = NetworkChat(broker=house.broker, proxy=house.proxy, reference=NOWHERE, context=house.context)
    try:
        assert assess(chat.check_cluster().observations).has_reference is False
    finally:
        chat.close()


@pytest.mark.parametrize("for_good", [False, True])
@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_current_request_can_be_cancelled(context, house, for_good):
    chat = NetworkChat(broker=NOWHERE, proxy=house.proxy, reference=NOWHERE, context=house.context)
    caught = []

    def ask():
        try:
            chat.users()
        except GivenUpError as error:
            caught.append(error)

    thread = threading.Thread(target=ask)
    started = time.monotonic()
    thread.start()

    def given_up():
        chat.give_up(for_good=for_good)
        return not thread.is_alive()

    wait_until(given_up, "the asking ends")
    assert [error.status for error in caught] == [130]
    assert time.monotonic() - started < 15
    if for_good:
        with pytest.raises(GivenUpError):
            chat.users()
    chat.close()
