"""A NATS server in memory, for failures that a real one cannot be made to have at a chosen moment."""

import asyncio
from collections import Counter, defaultdict
from types import SimpleNamespace
from urllib.parse import urlparse

import pytest
from nats.aio.client import ServerVersion
from nats.js.errors import NotFoundError

from coreto.roles.jetstream import api as nats_api
from coreto.roles.jetstream import offline as nats_offline
from coreto.roles.jetstream import stream as nats_stream
from tests.support.waiting import STATE_SECONDS

URLS = ("nats://127.0.0.1:1",)
"""Nothing connects to it."""


class FakeNats:
    """One stream. The library's JetStream API is answered from it."""

    def __init__(self):
        self.bodies = []
        """The messages in order; None for a deleted one."""
        self.has_stream = True
        self.is_down = False
        self.max_msg_size = -1
        self.version = "2.10.27"
        self.cluster = None
        """What the answering server knows about the stream's leader and its peers."""
        self.announced_urls = []
        self.failures = defaultdict(list)
        """By the name of a method: the errors that its next calls raise."""
        self.call_counts = Counter()
        self.connections = []
        self.highest_fetched = 0

    def fail_if_planned(self, method):
        self.call_counts[method] += 1
        if self.failures[method]:
            raise self.failures[method].pop(0)

    async def stream_info(self, _name):
        self.fail_if_planned("stream_info")
        if not self.has_stream:
            raise NotFoundError
        state = SimpleNamespace(last_seq=len(self.bodies), messages=len(self.bodies) - self.bodies.count(None))
        config = SimpleNamespace(allow_direct=True, max_msg_size=self.max_msg_size)
        return SimpleNamespace(state=state, config=config, cluster=self.cluster)

    async def add_stream(self, name, **_config):
        self.fail_if_planned("add_stream")
        self.has_stream = True
        return await self.stream_info(name)

    async def get_msg(self, _name, number, direct=False):
        self.fail_if_planned("get_msg")
        if number > len(self.bodies) or self.bodies[number - 1] is None:
            raise NotFoundError
        self.highest_fetched = max(self.highest_fetched, number)
        return SimpleNamespace(data=self.bodies[number - 1])

    async def publish(self, _name, body, headers):
        self.fail_if_planned("publish")
        if int(headers["Nats-Expected-Last-Sequence"]) == len(self.bodies):
            self.bodies.append(body)


class FakeConnection:
    """Stands for `PatientClient`. Its subscriptions are silent, so a reader has to fetch each message."""

    def __init__(self, server):
        self._server = server
        self.is_connected = False
        self.connected_server_version = ServerVersion(server.version)
        self.last_error = None
        self.max_payload = 1024**2
        self.discovered_servers = list(map(urlparse, server.announced_urls))

    async def connect(self, urls, error_cb, **options):
        self._server.fail_if_planned("connect")
        if self._server.is_down:
            raise ConnectionRefusedError
        self.urls, self.report_error, self.options = urls, error_cb, options
        self.is_connected, self.is_closed = True, False
        self._server.connections.append(self)

    async def close(self):
        self.is_connected, self.is_closed = False, True

    def jetstream(self, timeout):
        return self._server

    async def wait_for(self, answer, _seconds):
        return answer.done()

    async def wait_for_queued(self):
        """Nothing is ever on its way."""

    def new_inbox(self):
        return "inbox"

    async def subscribe(self, _subject, cb=None):
        self._server.fail_if_planned("subscribe")
        return SimpleNamespace(
            pending_msgs=0, next_msg=lambda seconds: asyncio.wait_for(asyncio.Event().wait(), seconds)
        )

    async def publish(self, name, body, _reply_subject, headers):
        await self._server.publish(name, body, headers)


@pytest.fixture
def nats(monkeypatch):
    """The server that every connection to NATS reaches."""
    server = FakeNats()
    monkeypatch.setattr(nats_api, "PatientClient", lambda: FakeConnection(server))
    monkeypatch.setattr(nats_offline, "RETRY_SECONDS", 0.0)
    monkeypatch.setattr(nats_stream, "RETRY_SECONDS", 0.005)
    monkeypatch.setattr(nats_stream, "QUIET_SECONDS", 0.005)
    monkeypatch.setattr(nats_stream, "STOP_SECONDS", STATE_SECONDS)
    return server
