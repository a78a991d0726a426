"""Finds the coordinator, and reads or changes the members."""

import itertools
import threading
from types import SimpleNamespace

import pytest
import zmq

from coreto.client import membership
from coreto.client.errors import RefusedError, UnreachableError
from coreto.client.membership import Membership
from coreto.client.reference_list import ListedServer
from coreto.wire.codec import encode

NOWHERE = "tcp://127.0.0.1:9"
"""The discard port, where no program listens."""
MEMBERS = {"status": "OK", "cluster": "c", "coordinator": "s2", "voters": ["s1", "s2"], "learners": ["s4"]}


@pytest.fixture(autouse=True)
def soon(monkeypatch):
    """Use short waits."""
    monkeypatch.setattr(membership, "RETRY_SECONDS", 0.0)
    monkeypatch.setattr("coreto.client.direct_requests.CONNECT_MS", 100)


@pytest.fixture
def serve(context):
    """Starts a server that always gives the same answer; returns its address and its requests."""
    with_socket = []

    def serve(answer):
        socket = context.socket(zmq.ROUTER)
        socket.linger = 0
        port = socket.bind_to_random_port("tcp://127.0.0.1")
        asked: list[bytes] = []
        over = threading.Event()
        thread = threading.Thread(target=_answer_all, args=(socket, answer, asked, over))
        thread.start()
        with_socket.append((over, thread, socket))
        return f"tcp://127.0.0.1:{port}", asked

    yield serve
    for over, thread, socket in with_socket:
        over.set()
        thread.join()
        socket.close()


def _answer_all(socket, answer, asked, over):
    while not over.is_set():
        if socket.poll(20):
            *route, body = socket.recv_multipart()
            asked.append(body)
            socket.send_multipart(
                [*route, encode({"service": "x", "data": {"timestamp": 0, "clock": 1, **answer}}, "msgpack")]
            )


def listed(name, rank, address, *, coordinator=False):
    return ListedServer(name, rank, address, coordinator)


def test_request_about_members_is_sent_only_to_the_coordinator(context, serve):
    (other, not_asked), (leader, asked) = serve(MEMBERS), serve(MEMBERS)
    servers = [listed("s1", 1, other), listed("s2", 2, leader, coordinator=True)]
    told = Membership(context, lambda: servers).members()
    assert (told.voters, told.learners, told.coordinator) == (("s1", "s2"), ("s4",), "s2")
    assert (len(asked), len(not_asked)) == (1, 0)


def test_server_list_with_an_outdated_coordinator_is_requested_again(context, serve):
    refusal = {"status": "erro", "code": "bad_request", "rule": "not_coordinator", "message": "não"}
    (old, _asked), (leader, _asked_too) = serve(refusal), serve(MEMBERS)
    looks = iter([[listed("s1", 1, old, coordinator=True)], [], [listed("s2", 2, leader, coordinator=True)]])
    assert Membership(context, lambda: next(looks)).members().coordinator == "s2"


@pytest.mark.parametrize(
    ("name", "answer"), [("s5", "s5 is listed, but"), ("s6", "No server with the name or rank s6")]
)
def test_server_seen_only_by_the_reference_is_not_reported_as_unknown(context, serve, name, answer):
    servers = [listed("s2", 2, serve(MEMBERS)[0], coordinator=True), listed("s5", 5, NOWHERE)]
    with pytest.raises(RefusedError, match=answer):
        Membership(context, lambda: servers).promote(name)


def test_missing_coordinator_gives_a_clear_error(context):
    looks = []

    def look():
        looks.append(1)
        return [listed("s1", 1, NOWHERE)]

    with pytest.raises(RefusedError) as caught:
        Membership(context, look).members()
    assert caught.value.code == "no_coordinator"
    assert "no coordinator" in str(caught.value)
    assert len(looks) == membership.LOOKUPS_MAX


def test_unreachable_coordinator_is_named_in_the_error(context):
    with pytest.raises(UnreachableError, match=r"127\.0\.0\.1:9"):
        Membership(context, lambda: [listed("s1", 1, NOWHERE, coordinator=True)]).members()


@pytest.mark.parametrize("later", [True, False], ids=["it stays on the list", "the list forgets it"])
def test_error_for_a_missing_coordinator_gives_the_reason_reported_by_a_live_server(context, serve, later):
    survivor, _asked = serve({"status": "erro", "code": "no_quorum", "message": "não"})
    living, dead = listed("s1", 1, survivor), listed("s2", 2, NOWHERE, coordinator=True)
    looks = itertools.chain([[living, dead]], itertools.repeat([living, dead] if later else [living]))
    with pytest.raises(RefusedError) as caught:
        Membership(context, lambda: next(looks)).members()
    assert caught.value.code == "no_quorum"


@pytest.mark.parametrize("wanted", ["s9", "9", ""])
def test_promoting_or_removing_an_unknown_server_is_refused(context, serve, wanted):
    leader, asked = serve(MEMBERS)
    made = Membership(context, lambda: [listed("s2", 2, leader, coordinator=True)])
    for change in (made.promote, made.remove):
        with pytest.raises(RefusedError, match="s1, s2, s4"):
            change(wanted)
    assert not any(b"promote" in body or b"remove" in body for body in asked)


def test_member_can_be_specified_by_rank(context, serve):
    leader, asked = serve(MEMBERS)
    servers = [listed("s2", 2, leader, coordinator=True), listed("s4", 4, NOWHERE)]
    name, told = Membership(context, lambda: servers).promote("4")
    assert (name, told.voters) == ("s4", ("s1", "s2"))
    assert b"promote" in asked[-1]
    assert b"s4" in asked[-1]


@pytest.mark.parametrize("service", ["promote", "remove"])
@pytest.mark.parametrize("in_the_end", [0.0, 1.5], ids=["it answers", "it counts as down"])
def test_membership_change_waits_until_a_silent_server_answers_or_is_considered_down(monkeypatch, service, in_the_end):
    asked, silences = [], iter([[0.05, 0.05], [0.0, 0.6], [0.0, 0.9], [0.0, in_the_end]])

    def ask_direct(_context, _address, service, **_data):
        asked.append(service)
        return SimpleNamespace(data={"silences": next(silences)} if service == "status" else MEMBERS)

    monkeypatch.setattr(membership, "ask_direct", ask_direct)
    monkeypatch.setattr(membership, "time", SimpleNamespace(monotonic=itertools.count(0, 0.01).__next__))
    getattr(Membership(None, lambda: [listed("s2", 2, NOWHERE, coordinator=True)]), service)("s1")
    assert asked == ["members", *["status"] * 4, service]


def test_refusal_is_in_the_users_language(context, serve):
    answers = {**MEMBERS}
    leader, asked = serve(answers)
    made = Membership(context, lambda: [listed("s2", 2, leader, coordinator=True)])
    assert made.members().names == ("s1", "s2", "s4")
    answers |= {"status": "erro", "code": "bad_request", "rule": "change_under_way", "message": "outra mudança"}
    with pytest.raises(RefusedError, match="Another change of members"):
        made.members()
    assert len(asked) == 2


def test_learner_lookup_is_retried_until_the_coordinator_lists_the_learner(context, serve):
    answer = {**MEMBERS, "learners": []}
    leader, _asked = serve(answer)
    servers = [listed("s2", 2, leader, coordinator=True), listed("s4", 4, NOWHERE)]
    looks = []

    def look():
        looks.append(1)
        if len(looks) == 2:
            answer["learners"] = ["s4"]
        return servers

    assert Membership(context, look).find("s4")[0] == "s4"


def test_promotion_is_retried_if_the_coordinator_does_not_know_the_learner_yet(context, serve, monkeypatch):
    address, _asked = serve(MEMBERS)
    client = Membership(context, lambda: [listed("s2", 2, address, coordinator=True)])
    refusals = [RefusedError("", "bad_request", "learner_unknown")]

    def request_change(_service, _name):
        if refusals:
            raise refusals.pop()
        return "the new members"

    monkeypatch.setattr(client, "_request_change", request_change)
    assert client.promote("s4") == ("s4", "the new members")


def test_membership_error_explains_that_the_reference_lists_no_server_addresses(context):
    with pytest.raises(RefusedError, match="without their addresses"):
        Membership(context, lambda: [ListedServer("s1", 1, "", coordinator=True)]).members()


@pytest.mark.parametrize(("voters", "failures"), [((3,), 0), ((2, 1), 0), ((1, 1, 1), 1), ((1, 1, 1, 1, 1), 2)])
def test_tolerated_machine_failures_are_counted_for_the_worst_case(voters, failures):
    assert membership.may_fail({f"pc{number}": ["s"] * count for number, count in enumerate(voters)}) == failures


def test_promotion_is_still_requested_if_the_coordinator_status_query_fails(monkeypatch):
    asked = []

    def ask_direct(_context, _address, service, **_data):
        asked.append(service)
        if service == "status":
            raise UnreachableError("gone", "silence")
        return SimpleNamespace(data=MEMBERS)

    monkeypatch.setattr(membership, "ask_direct", ask_direct)
    monkeypatch.setattr(membership, "time", SimpleNamespace(monotonic=lambda: 0.0))
    Membership(None, lambda: [listed("s2", 2, NOWHERE, coordinator=True)]).promote("s4")
    assert asked == ["members", "status", "promote"]


def test_running_server_is_not_reported_as_unknown_while_there_is_no_coordinator(monkeypatch):
    without_coordinator = SimpleNamespace(data=MEMBERS | {"coordinator": "", "learners": []})
    monkeypatch.setattr(membership, "ask_direct", lambda *_arguments, **_data: without_coordinator)
    with pytest.raises(RefusedError) as caught:
        Membership(None, lambda: [listed("s4", 4, NOWHERE)]).find("s4")
    assert caught.value.code == "no_coordinator"
