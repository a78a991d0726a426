"""A classmate without the code tries every service and every route as ana, and listens to all that is published."""

import importlib
import json
import pkgutil
import re
import time
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection
from unittest.mock import MagicMock
from urllib.parse import urlencode, urlsplit

import pytest
from msgspec.structs import replace

from coreto import Client, web
from coreto.client import RefusedError, inbox
from coreto.client.chat import NetworkChat
from coreto.commands.handlers import BY_NAME
from coreto.core.settings import DEFAULTS
from coreto.journal.events import Applied
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import ShowPage
from coreto.launcher.jetstream.nats import OWN
from coreto.web.chat.routes import ChatRoutes
from coreto.web.server.routes import ServerPart
from coreto.web.timeline.diagrams import KINDS
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.name_codes import hash_of, new_code
from coreto.wire.request_readers import READERS
from tests.support.advice import follow
from tests.support.classroom import taught_cluster
from tests.support.pages import headers_of
from tests.support.raw import RawClient
from tests.support.running import plan, running
from tests.support.tools import needs
from tests.support.waiting import wait_applied, wait_until
from tests.system.view_reader import JSON, TEXT, XPUB, Reader

SECRET = "nota-secreta-7"
AS_USER = {
    "login": {},
    "protect": {"name_code": new_code()},
    "unprotect": {},
    "withdraw": {},
    "channel": {"channel": "nova"},
    "change_channel": {"channel": "geral", "topic": "falso"},
    "publish": {"channel": "geral", "message": "falso"},
    "message": {"dst": "bia", "message": "falso"},
    "history": {"peer": "bia"},
    "search": {"text": "nota"},
    "place": {"place": "geral", "joined": False},
    "places": {},
}
"""What each service needs besides the user."""
OF_TEACHER = {"moderate": {"action": "free_all"}}
WITHOUT_USER = {
    "claim",
    "users",
    "channels",
    "status",
    "clock",
    "election",
    "members",
    "promote",
    "remove",
    "rank",
    "list",
    "heartbeat",
}
ROUTES_AS_USER = {
    f"/chat/{name}"
    for name in ("enter", "places", "history", "search", "send", "mark", "channel", "delete", "unprotect")
}
EVERY_FIELD = {"lang": "en", "user": "ana", "place": "@bia", "text": "nota", "id": "1", "line": "/history @bia"}
EVERY_FIELD |= {"channel": "geral", "change": "topic", "action": "code", "whom": "ana"}


def page_routes():
    """Return the routes of every part that exists, without starting any."""
    for module in pkgutil.walk_packages(web.__path__, "coreto.web."):
        importlib.import_module(module.name)
    idle = MagicMock()
    idle._route = ChatRoutes._route.__get__(idle)
    parts = [part for part in ServerPart.__subclasses__() if part.__module__.startswith("coreto.")]
    return [route for part in parts for route in part.routes(idle)]


def try_services(context, addresses):
    """Yield the replies."""
    assert READERS.keys() == {*AS_USER, *OF_TEACHER, *WITHOUT_USER}, "say whether the new service acts as a user"
    rules = dict.fromkeys(AS_USER, "name_protected") | dict.fromkeys(OF_TEACHER, "teacher_only")
    for address in addresses:
        with RawClient(context, address) as classmate:
            for service in READERS:
                for who in ({"user": "ana"}, {"username": " ana ", "name_code": new_code(), "level": "local"}):
                    data = who | (AS_USER | OF_TEACHER).get(service, {})
                    reply = settled_reply(classmate, service, data)
                    assert service not in rules or reply.get("rule") == rules[service], (address, service, reply)
                    yield reply
            for service in ("history", "search"):  # as the sender, whose name is open to all
                yield settled_reply(classmate, service, {"user": "bia", "peer": "ana", "text": "nota"})


def settled_reply(client, service, data):
    """Return the first reply that does not say that an election is under way."""
    replies = []

    def is_settled():
        replies.append(read_reply(client.exchange(b"", write_request(service, data, 1, time.time()))[-1])[1])
        return replies[-1].get("code") not in ("no_coordinator", "no_quorum", "unknown")

    wait_until(is_settled, "there is a coordinator")
    return replies[-1]


def open_route(address, method, path, body=None):
    connection = HTTPConnection(urlsplit(address).netloc, timeout=60)
    connection.request(method, path, body and json.dumps(body), headers_of(address))
    return closing(connection)


def try_routes(address, index):
    """Yield the replies."""
    routes = page_routes()
    assert {route.path for route in routes} > ROUTES_AS_USER
    query = urlencode(EVERY_FIELD | {"since": 0, "until": time.time()})
    for method, path, least, *_rest in routes:
        body = EVERY_FIELD | {"index": index} if method == "POST" else None
        with open_route(address, method, f"{re.sub('{.*}', KINDS[0], path)}?{query}", body) as connection:
            response = connection.getresponse()
            reply = response.read()
        assert least != "teach" or response.status in (403, 404, 405), path
        assert (b'"rule":"name_protected"' in reply.replace(b" ", b"")) == (path in ROUTES_AS_USER), (path, reply)
        yield reply


def test_classmate_can_obtain_neither_private_messages_nor_the_name_code(context):
    with taught_cluster(views=("text", "json")) as (cluster, phones), ExitStack() as stack:
        control = ControlClient(cluster.folder / "control.json")
        servers = [server["address"] for server in control.info()["servers"]]
        screens = control.ask(ShowPage(share=True))["screens"]
        host, _colon, port = cluster.broker.rpartition(":")
        readers = [stack.enter_context(Reader(context, f"{host}:{int(port) + at}", b"")) for at in (XPUB, TEXT, JSON)]
        owner, screen = stack.enter_context(Client(cluster.broker)), cluster._replace(address=screens)
        for path in ("/chat/enter", "/chat/places"):  # the classmate is there as ana before she protects her name
            assert "error" not in screen.ask(path, EVERY_FIELD)
        assert [screen.run(line)["user"] for line in ("/login ana", "/join geral")] == ["ana", "ana"]
        stream = stack.enter_context(open_route(screens, "GET", "/live")).getresponse()
        owner.login("bia")
        code = owner.protect("ana")
        sent = []

        def all_have_heard():
            sent.append(owner.message("bia", "ana", SECRET)["index"])
            for reader in readers:
                reader.take()
            return all("(private message)" in str(reader.heard) for reader in readers)

        wait_until(all_have_heard, "the proxy and the views publish")
        assert SECRET in str(owner.history(user="ana"))
        wait_applied(servers)
        applied = owner.ask("users", level="linear")["index"]
        received = [*try_services(context, [cluster.broker, *servers]), *(reader.heard for reader in readers)]
        received += [*try_routes(phones, sent[-1]), *try_routes(screens, sent[-1])]
        examples = [
            BY_NAME[name].example
            for name in sorted({one.name for one in BY_NAME.values() if one.browser in ("chat", "watch")} - {"logout"})
        ]
        received += map(screen.run, ["/history @bia", "/search nota", f"/why entry {sent[-1]}", *examples])
        events = control.events(10_000, traffic=True)
        later = [
            entry.kind for one in events if isinstance(one, Applied) and one.first > applied for entry in one.entries
        ]
        # A claim only asks the teacher for the name.
        assert set(later) <= {"noop", "open", "claim"}, "the classmate has written"
        owner.publish("ana", "geral", "acabou")
        while b"acabou" not in (line := stream.readline()):
            assert line
            received.append(line)
        assert not [secret for secret in (SECRET, code, hash_of(code)) if secret in str([received, events])]
        files = [file for file in cluster.folder.rglob("*") if file.is_file()]
        assert not [file for file in files if code.encode() in file.read_bytes()]


def test_private_message_is_pushed_only_to_the_client_that_has_the_name_code(context, monkeypatch):
    monkeypatch.setattr(inbox, "DEFAULTS", replace(DEFAULTS, tail_poll=3600.0))
    with running(plan(servers=1)) as cluster, ExitStack() as stack:
        info = ControlClient(cluster.folder.control).info()
        addresses = {role: info[role] for role in ("broker", "proxy", "reference")}
        ana = stack.enter_context(NetworkChat(**addresses))
        classmate = stack.enter_context(NetworkChat(**addresses, inbox=ana._inbox))
        ana.protect("ana")
        for chat in (classmate, ana):
            chat.follow("ana", direct=True, after=0)
        for _round in range(2):  # the first may come with the fetch that begins a subscription
            wait_until(lambda: ana.message("ana", "ana", SECRET) and SECRET in str(ana.arrivals()), "it arrives")
        assert classmate.arrivals() == []


@pytest.mark.parametrize(
    "log",
    [(), pytest.param(("--log", *OWN), marks=[needs("nats-server"), pytest.mark.nightly("CI keeps the log on disk")])],
    ids=["disk", "nats"],
)
def test_name_protection_survives_an_election_a_restart_and_a_restore(log, new_cluster, tmp_path, run_cli):
    def check(cluster):
        with Client(cluster.broker) as client:
            for attempt in (lambda: client.message("ana", "ana", "falso"), lambda: client.history(user="ana")):
                wait_until(partial(is_refused, attempt), "the name is protected")
            client.login("ana", code)
            assert [(row.message, row.private) for row in client.history(user="ana")] == [(SECRET, True)]

    data = tmp_path / "data"
    with new_cluster("--data", data, *log) as cluster, Client(cluster.broker) as client:
        code = client.protect("ana")
        client.message("ana", "ana", SECRET)
        follow(run_cli, ["exec", "--data", data, "/kill coordinator"])
        check(cluster)
        assert cluster.end() == 0
    with cluster:
        check(cluster)
        assert cluster.end() == 0
    if log:
        follow(run_cli, ["move-log", "--to", "disk", "--data", data])
    follow(run_cli, ["backup", tmp_path / "backup", "--data", data])
    follow(run_cli, ["restore", tmp_path / "backup", "--new-cluster", "--data", tmp_path / "restored"])
    with new_cluster("--data", tmp_path / "restored") as restored:
        check(restored)


def is_refused(attempt):
    """During an election, a request may fail for another reason."""
    with pytest.raises(RefusedError) as refusal:
        attempt()
    return refusal.value.rule == "name_protected"
