"""Which requests pass the gate of the web interface, and with which access level. No server runs."""

import asyncio
from types import SimpleNamespace

import pytest
from aiohttp import web

from coreto.web.server import request_filter as gate_module
from coreto.web.server.access_keys import ACCESS_LEVELS, KEY_HEADER, TAB_HEADER, Keys
from coreto.web.server.connection_limit import is_local
from coreto.web.server.request_filter import HEADERS, RequestFilter
from coreto.web.server.routes import RouteCall, StatusError

pytestmark = pytest.mark.processes

HERE, ELSEWHERE = "10.0.0.1", "10.0.0.2"
PLACE, NAME = f"{HERE}:8000", "lab.example"
KEYS = Keys(chat="chat", watch="watch", teach="teach")


def transport(peer=(HERE, 50_000), own=(HERE, 8000)):
    return SimpleNamespace(get_extra_info={"peername": peer, "sockname": own}.get)


def request(method="GET", remote=HERE, content_type="application/json", **headers):
    async def read():
        return b"body"

    return SimpleNamespace(
        method=method, headers=headers, content_type=content_type, read=read, remote=remote,
        transport=transport((remote, 50_000)), query={"a": "query", "b": "query"}, match_info={"b": "path"},
    )  # fmt: skip


def gate(reported=None):
    return RequestFilter(KEYS, [PLACE], [NAME], (reported if reported is not None else []).append)


def guarded(asked, error=None, reported=None):
    async def handler(given):
        assert given is asked
        if error:
            raise error
        return web.Response()

    response = asyncio.run(gate(reported).guard(asked, handler))
    assert HEADERS.items() <= dict(response.headers).items()
    return response


def admitted(asked, least):
    try:
        return asyncio.run(gate().admit(asked, least))
    except StatusError as error:
        return error.status


@pytest.mark.parametrize(
    ("host", "status"),
    [(PLACE, 200), ("LOCALHOST:9", 200), ("[::1]", 200), (f"{NAME}:9", 200), (f"{HERE}:9", 421), ("a b", 421)],
)
def test_only_our_own_host_names_are_accepted(host, status):
    assert guarded(request(Host=host)).status == status


def test_request_without_a_host_or_an_origin_is_refused():
    assert guarded(request()).status == 400
    assert guarded(request("POST", Host=PLACE)).status == 403


@pytest.mark.parametrize(
    ("origin", "status"),
    [
        ("HTTP://LOCALHOST:9", 200),
        (f"http://{PLACE}", 200),
        (f"https://{NAME}", 200),
        ("http://localhost:10", 403),
        ("ftp://localhost:9", 403),
        ("null", 403),
    ],
)
def test_post_request_is_accepted_only_from_the_same_origin(origin, status):
    assert guarded(request("POST", Host="localhost:9", Origin=origin)).status == status


def test_non_json_post_is_refused_even_from_the_same_origin():
    assert guarded(request("POST", content_type="text/plain", Host=PLACE, Origin=f"http://{PLACE}")).status == 403


@pytest.mark.parametrize(
    ("asked", "name"),
    [
        (request(Host="other.example:9"), "other.example"),
        (request(Host="<b>"), "NAME"),
        (request("POST", Host=PLACE, Origin="https://other.example"), "other.example"),
        (request("POST", Host=PLACE, Origin="http://localhost:10"), "NAME"),
    ],
)
def test_refusal_names_the_flag_that_would_allow_the_request(asked, name):
    assert guarded(asked).text.endswith(f"--page-host {name}.\n")


def test_route_handler_errors_are_logged_only_if_unexpected():
    reported, error = [], KeyError()
    assert guarded(request(Host=PLACE), StatusError(404), reported).status == 404
    assert guarded(request(Host=PLACE), error, reported).status == 500
    assert guarded(request(Host=PLACE), web.HTTPNotFound(), reported).status == 404
    with pytest.raises(web.HTTPBadRequest) as caught:
        guarded(request(Host=PLACE), web.HTTPBadRequest(), reported)
    assert HEADERS.items() <= dict(caught.value.headers).items()
    assert reported == [error]


@pytest.mark.parametrize(
    ("key", "remote", "rights"),
    [
        ("chat", HERE, ["chat", 403, 403]),
        ("watch", HERE, ["watch", "watch", 403]),
        ("teach", HERE, ["teach", "teach", "teach"]),
        ("chat", ELSEWHERE, ["chat", 403, 403]),
        ("teach", ELSEWHERE, ["watch", "watch", 403]),
        ("wrong", HERE, [403, 403, 403]),
    ],
)
def test_access_key_unlocks_routes_up_to_its_level_but_teacher_routes_only_locally(key, remote, rights):
    answers = [admitted(request(remote=remote, **{KEY_HEADER: key}), least) for least in ACCESS_LEVELS]
    assert [getattr(answer, "access_level", answer) for answer in answers] == rights


def test_request_without_a_key_reaches_only_the_open_routes():
    assert admitted(request(), "chat") == 403
    assert admitted(request(remote=None), None) == RouteCall("chat", "", {"a": "query", "b": "path"}, b"", "")


def test_public_route_ignores_the_teachers_key_and_receives_the_post_body():
    asked = request("POST", **{KEY_HEADER: "teach", TAB_HEADER: "tab"})
    assert admitted(asked, None) == RouteCall("chat", HERE, {"a": "query", "b": "path"}, b"body", "tab", True)


def test_body_that_does_not_arrive_in_time_is_refused(monkeypatch):
    monkeypatch.setattr(gate_module, "BODY_SECONDS", 0)
    asked = request("POST")
    asked.read = lambda: asyncio.sleep(1)
    assert admitted(asked, None) == 400


def test_connection_is_local_only_if_both_ends_have_the_same_known_address():
    assert is_local(transport())
    others = [None, transport(peer=(ELSEWHERE, 8000)), transport(peer=None), transport(own=None)]
    assert not any(map(is_local, others))


def test_browser_disconnect_is_not_reported_as_an_error():
    reported = []
    assert (guarded(request(Host=PLACE), ConnectionResetError(), reported).status, reported) == (400, [])
