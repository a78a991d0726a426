"""`NetworkChat.poll_cluster` and `survey` with a real cluster, and cancelled requests."""

import threading
import time

import pytest

from coreto.client.chat import NetworkChat
from coreto.client.cluster_state import ClusterStatus, best_status, survey
from coreto.client.coordinator_search import coordinator_contacts
from coreto.client.errors import GivenUpError
from coreto.client.reference_list import ListedServer
from tests.support.waiting import wait_until

NOWHERE = "inproc://nobody"


@pytest.fixture
def chat(house):
    made = NetworkChat(broker=house.broker, proxy=house.proxy, reference=house.reference, context=house.context)
    yield made
    made.close()


def test_look_method_returns_the_state_of_the_cluster(chat):
    look = chat.poll_cluster()
    assert set(look.status["voters"]) == {"s1", "s2", "s3"}
    assert look.servers is not None
    wait_until(lambda: (offset := chat.poll_cluster().offset) is not None and abs(offset) < 5.0, "the clock is read")
    wait_until(
        lambda: chat.poll_cluster().coordinator_contacts == dict.fromkeys(("s1", "s2", "s3"), True),
        "each hears the coordinator",
    )


def test_clock_offset_is_unknown_if_the_answer_was_slow(chat, monkeypatch):
    monkeypatch.setattr("coreto.client.chat.OFFSET_ROUND_TRIP_MAX", 0.0)
    assert chat.poll_cluster().offset is None


def test_list_of_names_contains_all_users_and_channels(chat, fresh):
    user, channel = fresh("ana"), fresh("channel")
    chat.login(user)
    chat.create_channel(channel)
    wait_until(lambda: user in chat.names()[0] and channel in chat.names()[1], "both are listed")


def test_survey_contains_the_state_of_every_server(chat):
    wait_until(lambda: len(chat.servers()) == 3, "all are listed")
    reports = chat.survey()
    assert [report.name for report in reports] == ["s1", "s2", "s3"]
    assert all(not report.error and report.offset is not None for report in reports)


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_survey_gives_the_reason_for_a_missing_answer(context, house, monkeypatch):
    monkeypatch.setattr("coreto.client.direct_requests.CONNECT_MS", 50)
    (report,) = survey(context, [ListedServer("s9", 9, "tcp://127.0.0.1:9", coordinator=False)])
    assert (report.name, report.status) == ("s9", {})
    assert "127.0.0.1:9" in report.error


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_cluster_status_contains_no_server_list_if_there_is_no_reference(house, monkeypatch):
    monkeypatch.setattr("coreto.client.chat.POLL_MS", 50)
    chat = NetworkChat(broker=house.broker, proxy=house.proxy, reference=NOWHERE, context=house.context)
    try:
        assert isinstance(chat.poll_cluster(), ClusterStatus)
        assert chat.poll_cluster().servers is None
    finally:
        chat.close()


@pytest.mark.parametrize("house", ["inproc"], indirect=True)
def test_servers_that_do_not_answer_are_omitted_from_the_cluster_state(context, house):
    nowhere = [
        ListedServer(address, 1, address, coordinator=False) for address in ("tcp://127.0.0.1:9", "nonsense", "")
    ]
    assert coordinator_contacts(context, nowhere, 50) == {}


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


class Answers:
    """A broker that uses another server for each request."""

    def __init__(self, *quorums):
        self.left = list(quorums)

    def status(self):
        return {"quorum": self.left.pop(0), "timestamp": time.time() + 5, "left": len(self.left)}


def test_status_is_taken_from_a_server_in_the_majority():
    answer = best_status(Answers(False, True, True))  # type: ignore[arg-type]  # as much of a client as it needs
    assert (answer.data["quorum"], answer.data["left"]) == (True, 1)
    assert answer.clock_offset("timestamp") == pytest.approx(5, abs=1)


def test_status_of_a_minority_is_used_if_no_other_status_is_available():
    answer = best_status(Answers(False, False, False))  # type: ignore[arg-type]  # as much of a client as it needs
    assert answer.data["quorum"] is False
