"""The web server does no needless work for a class, and keeps every connection that is waiting for it."""

import asyncio
import gzip
import subprocess
import threading
import time
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from unittest.mock import Mock

import pytest
from aiohttp import web

from coreto.web.hosting.process_pipes import CONNECTIONS_MAX
from coreto.web.server import connection_limit, view_routes
from coreto.web.server.bundle import bundle
from tests.support.systems import needs_loopback_addresses
from tests.web.server.site import SECONDS, Site

pytestmark = [pytest.mark.processes, needs_loopback_addresses]

PHONE = "127.0.0.11"


@pytest.fixture
def site():
    site = Site()
    yield site
    site.server.stop()


@pytest.fixture
def connect(site):
    with ExitStack() as stack:

        def connect():
            connection = HTTPConnection(site.host, timeout=SECONDS, source_address=(PHONE, 0))
            stack.enter_context(closing(connection)).connect()
            return connection

        yield connect


def status_of(connection):
    with connection.getresponse() as response:
        response.read()
        return response.status


@contextmanager
def stalled(site):
    """Block the server's event loop, as a starved processor would."""
    has_stalled, may_resume = threading.Event(), threading.Event()
    site.server._loop.call_soon_threadsafe(lambda: has_stalled.set() or may_resume.wait(SECONDS))
    assert has_stalled.wait(SECONDS)
    try:
        yield
    finally:
        may_resume.set()


def test_script_bundle_is_built_and_compressed_once_for_all_phones(site, monkeypatch):
    build, compress = Mock(wraps=bundle), Mock(wraps=gzip.compress)
    monkeypatch.setattr(view_routes, "bundle", build)
    monkeypatch.setattr(gzip, "compress", compress)
    answers = [site.ask("/files/phone.js", machine=PHONE, Accept_Encoding="gzip, deflate") for _ in range(3)]
    plain = site.ask("/files/phone.js", machine=PHONE)
    assert (build.call_count, compress.call_count) == (1, 1)
    assert {answer.headers["Content-Encoding"] for answer in answers} == {"gzip"}
    assert {gzip.decompress(answer.body) for answer in answers} == {plain.body} == {bundle("phone.js").encode()}


def test_connection_is_not_evicted_while_its_response_is_being_compressed(site, connect, monkeypatch):
    monkeypatch.setattr(connection_limit, "HOST_CONNECTIONS_MAX", 1)
    is_compressing, may_finish = threading.Event(), threading.Event()
    compress = web.Response._do_start_compression

    async def compress_slowly(response, coding):
        is_compressing.set()
        await asyncio.to_thread(may_finish.wait, SECONDS)
        await compress(response, coding)

    monkeypatch.setattr(web.Response, "_do_start_compression", compress_slowly)
    first = connect()
    first.request("GET", "/files/phone.js", headers={"Accept-Encoding": "deflate"})
    assert is_compressing.wait(SECONDS)
    try:
        assert b" 503 " in connect().sock.recv(100)
    finally:
        may_finish.set()
    assert status_of(first) == 200


def test_connection_is_kept_while_its_next_request_is_unread(site, connect, monkeypatch):
    monkeypatch.setattr(connection_limit, "HOST_CONNECTIONS_MAX", 1)
    first = connect()
    first.request("GET", "/phone")
    assert status_of(first) == 200
    admit = connection_limit.ConnectionLimiter.admit

    def admit_just_after_a_request(limiter, transport):
        first.request("GET", "/phone")
        return admit(limiter, transport)

    monkeypatch.setattr(connection_limit.ConnectionLimiter, "admit", admit_just_after_a_request)
    assert b" 503 " in connect().sock.recv(100)
    assert status_of(first) == 200


def test_web_server_stall_does_not_time_out_a_new_connection(site, connect, monkeypatch):
    monkeypatch.setattr(connection_limit, "HEAD_SECONDS", 1.0)
    connection = connect()
    assert site.ask("/phone").status == 200  # so the earlier connection has been accepted too
    with stalled(site):
        connection.request("GET", "/phone")
        time.sleep(connection_limit.HEAD_SECONDS + 0.1)
    assert status_of(connection) == 200


@pytest.mark.needs("ss")
def test_listen_backlog_has_room_for_a_class(site):
    assert site.ask("/phone").status == 200
    listing = subprocess.check_output(["ss", "-Hltn", f"src {site.host}"], text=True)
    _state, _waiting, backlog, *_addresses = listing.split()
    assert int(backlog) == CONNECTIONS_MAX
