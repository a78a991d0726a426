"""To a student's server, the chat is an ordinary client of the course."""

import json
import time
from collections import Counter
from contextlib import ExitStack, suppress
from random import Random

import msgpack
import pytest

from coreto.client import chat as network_chat
from coreto.client.chat import NetworkChat
from coreto.client.client import Client
from coreto.client.errors import ClientError
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.errors import FAILURES
from coreto.commands.handlers.cluster import index_of
from coreto.commands.interpreter.command_definition import COMMANDS
from coreto.commands.interpreter.execute import execute, unsent_warnings
from coreto.commands.session import ChatSession, Mode
from coreto.core.settings import Settings
from coreto.output.results import Sent
from coreto.wire.name_codes import new_code
from tests.support.sockets import free_address
from tests.support.student_system import StudentSystem
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ASSIGNMENT = {"login", "users", "channel", "channels", "publish", "message"}
REFUSAL = {"status": "erro", "description": "não"}
PARTS = {
    "part 1": {"publish": REFUSAL, "message": REFUSAL},
    "part 2": {"message": {"status": "OK"}},
    "part 4": {"message": {"status": "OK", "clock": 3}, "login": {"status": "sucesso", "clock": 2}},
    "small server": {"login": {"status": "sucesso", "seq": 0}, "history": {"messages": [], "index": 1}},
}
QUICK = Settings(client_attempt=0.02, client_deadline=0.06)


def from_broker(code):
    return {"status": "erro", "code": code, "rule": code, "final": True}


@pytest.fixture
def prompt(tmp_path, monkeypatch):
    """Return a function that opens a person's prompt at a `StudentSystem`, whose `admin` is its reference."""
    monkeypatch.chdir(tmp_path)
    with ExitStack() as stack:

        def open_prompt(replies, *, encoding="msgpack", proxy=""):
            system = stack.enter_context(StudentSystem(replies))
            system.admin = stack.enter_context(StudentSystem({"election": {"election": "OK"}}))
            chat = NetworkChat(broker=system.address, proxy=proxy or system.proxy, reference=system.admin.address)
            stack.enter_context(chat)
            chat.directory.encoding = encoding
            chat.serves_person = True
            session = ChatSession(chat, Mode.TERMINAL)
            session.opens_conversations = True
            return session, system

        yield open_prompt


def hurry(monkeypatch):
    monkeypatch.setitem(Client.__init__.__kwdefaults__, "settings", QUICK)
    for name in ("POLL_SETTINGS", "ADMIN_SETTINGS"):
        monkeypatch.setattr(network_chat, name, QUICK)
    for name in ("PERSON_SECONDS", "QUEUED_SECONDS"):
        monkeypatch.setattr(network_chat, name, QUICK.client_deadline)


def has_run(session, line):
    with suppress(*FAILURES):
        return execute(session, line)
    return None


@pytest.mark.parametrize("encoding", ["json", "msgpack"])
@pytest.mark.parametrize("part", PARTS)
def test_random_commands_send_only_the_assignments_services_and_no_write_twice(
    prompt, monkeypatch, tmp_path, part, encoding
):
    hurry(monkeypatch)
    random = Random(f"{part}/{encoding}")
    session, system = prompt(PARTS[part], encoding=encoding)
    session.publisher = str  # the teacher's commands are allowed too
    session.memory = FileMemory(tmp_path / "memory")
    session.memory.codes.keep("ana", new_code())  # from a cluster of Coreto's that once had this address
    troubles = [
        {"*": None},  # stopped, behind a student's broker
        {"*": from_broker("no_coordinator")},
        {"*": from_broker("unknown")},
        {"*": b"OK"},
        {"*": lambda _request: time.sleep(2 * QUICK.client_attempt) or REFUSAL},
    ]
    examples = [example for command in COMMANDS for example in command.examples if command.name != "logout"]
    lines = [*examples, *["/login ana", "/join geral", "/message ana oi", "/channel sala", "yes", "oi"] * 4, "/logout"]
    random.shuffle(lines)
    for line in lines:
        system.servers = [random.choice(troubles) if random.random() < 0.2 else PARTS[part]]
        has_run(session, line)
        if random.random() < 0.1:
            random.choice([session.refresh, session.refresh_names, session.sync_read_positions])()
    for trouble in troubles:  # whatever the seed, a write meets each trouble
        system.servers = [PARTS[part]]
        wait_until(lambda: has_run(session, "/login ana"), "a login")
        system.servers = [trouble]
        assert not has_run(session, "/publish geral oi")
    session.memory.close()

    requests = [(json.loads if encoding == "json" else msgpack.unpackb)(raw) for raw in system.raw_requests]
    services = {request["service"] for request in requests}
    assert {"login", "users", "channels", "publish"} <= services <= ASSIGNMENT | ({"history"} & PARTS[part].keys())
    writes = [request for request in requests if request["service"] in ("channel", "publish", "message")]
    assert set(Counter(request["data"]["id"] for request in writes).values()) == {1}
    assert {service for _server, service in system.admin.requests} <= {"list", "clock", "election"}


@pytest.mark.parametrize("line", ["/history", "/search oi", "/topic prova", "/protect", "/top", "/members"])
def test_command_beyond_the_assignment_is_refused_in_one_line(prompt, line):
    session, _system = prompt({})
    execute(session, "/login ana")
    with pytest.raises(ClientError, match=r"^This server can't do that: [^\n]*$"):
        execute(session, line)


def test_why_last_does_not_deny_a_sent_message(prompt):
    session, _system = prompt(PARTS["small server"])
    for line in ("/login ana", "/join geral", "oi"):
        execute(session, line)
    with pytest.raises(ClientError, match="This server can't do that"):
        index_of(session)


def test_history_before_the_login_asks_for_a_login(prompt):
    session, system = prompt(PARTS["small server"])
    with pytest.raises(ClientError, match=r"^Log in first"):
        execute(session, "/history geral")
    assert not any(b"history" in raw for raw in system.raw_requests)
    execute(session, "/login ana")
    assert execute(session, "/history geral").text == "Nobody has written in geral yet."


def shown_until(session, system, text):
    """Publish bia's message until it arrives. Return all that was shown before."""
    shown = []

    def has_arrived():
        system.publish("geral", "bia", text)
        shown.extend(session.take_received())
        return any(message.message == text for message in shown)

    wait_until(has_arrived, "the publication")
    assert all(message.confirmed and not message.is_own for message in shown if message.user == "bia")
    return [(message.message, message.is_own, message.confirmed) for message in shown if message.user != "bia"]


@pytest.mark.parametrize("is_echo_early", [False, True])
@pytest.mark.parametrize("reply", [{"status": "OK", "seq": 7}, b"OK", {"erro": "?"}, REFUSAL], ids=str)
def test_own_message_is_shown_once_and_gets_its_tick_only_from_the_reply(prompt, reply, is_echo_early):
    def publish(_request):
        if is_echo_early:
            system.publish("geral", "ana", "oi")
            assert shown_until(session, system, "during") == []
        return reply

    session, system = prompt({"publish": publish})
    execute(session, "/login ana")
    shown_until(session, system, "before")
    result = has_run(session, "oi")
    if not is_echo_early:
        system.publish("geral", "ana", "oi")
    if reply == {"status": "OK", "seq": 7}:
        assert (type(result), result.message.is_own, result.arrives_by_subscription) == (Sent, True, False)
        assert shown_until(session, system, "after") == []
    else:
        assert result is None
        assert shown_until(session, system, "after") == [("oi", False, False)]


def test_publication_on_the_users_topic_is_a_direct_message(prompt):
    session, system = prompt({})
    execute(session, "/login ana")
    wait_until(lambda: system.publish("ana", "bia", "psiu") or session.take_received(), "the publication")
    assert session.shown_messages[-1].direct


@pytest.mark.parametrize(
    ("reply", "words", "warning"),
    [
        (None, "The server is not responding", "This message may not have been sent: oi"),
        (from_broker("unknown"), "The server is not responding", "This message may not have been sent: oi"),
        (from_broker("no_coordinator"), "No server is connected", "Not sent: oi"),
        ({"status": "erro"}, "without giving a reason", "Not sent: oi"),
    ],
)
def test_failed_message_is_blamed_on_the_server(prompt, monkeypatch, reply, words, warning):
    session, _system = prompt({"publish": reply})
    execute(session, "/login ana")
    if reply is None:
        hurry(monkeypatch)
    with pytest.raises(ClientError, match=words) as caught:
        execute(session, "oi")
    assert unsent_warnings("oi", caught.value) == [warning]


def test_missing_proxy_is_reported_once_a_message_is_accepted(prompt):
    session, _system = prompt({}, proxy=free_address())
    execute(session, "/login ana")
    assert session.check_cluster().problem == ""
    execute(session, "oi")
    assert "the proxy is not responding" in session.check_cluster().problem


@pytest.mark.parametrize("channels", [{"channels": {"sala": []}}, {"canais": ["sala"]}, {"channels": "geral,sala"}])
def test_existing_channel_is_entered_whatever_the_shape_of_the_list(prompt, channels):
    session, _system = prompt({"channels": channels, "channel": REFUSAL})
    session.opens_conversations, session.start_channel = True, "sala"
    execute(session, "/login ana")
    if session.question:  # the list can't be read, so the channel seems to be new
        execute(session, "yes")
    assert session.open_conversation == "sala"


def test_refused_channel_that_the_server_does_not_list_is_not_entered(prompt):
    session, _system = prompt({"channels": {"channels": []}, "channel": REFUSAL})
    session.opens_conversations, session.start_channel = True, "sala"
    execute(session, "/login ana")
    assert not has_run(session, "yes")
    assert session.open_conversation == ""


def test_server_that_echoes_the_requests_fields_is_not_taken_for_coretos(prompt):
    session, system = prompt(
        {"users": lambda data: data | {"users": []}, "login": lambda data: data | {"status": "sucesso"}}
    )
    execute(session, "/login ana")
    assert isinstance(execute(session, "oi"), Sent)
    assert {service for _server, service in system.requests} <= ASSIGNMENT


def test_login_is_repeated_once_the_server_is_back(prompt):
    session, system = prompt({"*": from_broker("no_coordinator")})
    assert not has_run(session, "/login ana")
    system.servers = [{}]
    session.refresh()
    assert session.take_postponed_login() == '/login "ana"'


@pytest.mark.parametrize("row", [{}, {"replica": "", "coordinator": False}])
def test_what_the_servers_do_not_report_is_unknown(prompt, row):
    session, system = prompt({})
    session.mode, session.publisher = Mode.SCRIPT, str
    system.admin.defaults["list"] = {"list": [{"name": "s1", "rank": 1, **row}]}
    assert execute(session, "/servers").rows[0][-1] is None
    assert "unknown" in execute(session, "/election").text
    assert "don't report who has won" in execute(session, "/hold-election").footer
    assert "lists no address" in execute(session, "/clocks").rows[0][-1]
