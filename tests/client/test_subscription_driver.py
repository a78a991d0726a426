"""A subscription to a cluster that other computers reach, and one that several threads read."""

import asyncio
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import msgpack
import pytest
import zmq

from coreto.client import ClosedError, TimedOutError, subscription_driver
from coreto.client.connections import ConnectionConfig
from coreto.client.directory import Directory
from coreto.client.name_codes import Codes
from coreto.client.socket_guard import SocketGuard
from coreto.client.subscription import Subscription
from coreto.client.subscription_driver import ReadOutcome, SubscriptionDriver
from coreto.client.subscription_state import SubscriptionState
from coreto.core.client.fetch import Fetch, Poll
from coreto.core.client.fetch_schedule import FETCH_PACE, REMOTE_STALENESS
from coreto.core.lamport import Lamport
from coreto.core.settings import Settings
from coreto.net.cancellation import CancelToken, run_cancellable
from coreto.net.sockets import bound_socket, receive_all
from coreto.wire.server_list import ServerList
from tests.support.waiting import STATE_SECONDS, wait_until

BROKER = "inproc://broker"
ANY_PORT = "tcp://127.0.0.1:*"


def state_of(*topics):
    return SubscriptionState([Fetch(topic, False, 0, 0) for topic in topics], cluster="", index=0)


def driver_of(context, state, address=BROKER, **roles):
    config = ConnectionConfig(address, "", "broker", "float", Directory(ServerList("c1", "s1", {}, roles=roles)))
    return closing(SubscriptionDriver(context, state, config, Settings(), Lamport(), Codes()))


@pytest.fixture
def broker(context):
    with bound_socket(context, zmq.ROUTER, [BROKER], "--frontend") as socket:
        yield socket


def answer_fetches(broker):
    """Answer each waiting fetch with an empty page, and return their channels."""
    channels = []
    while broker.poll(0):
        *route, raw = broker.recv_multipart()
        channels.append(msgpack.unpackb(raw)["data"]["channel"])
        broker.send_multipart([*route, msgpack.packb({"service": "history", "data": {"messages": []}})])
    return channels


def test_fetches_from_remote_old_version_servers_are_throttled(context, broker):
    def fetched_at(now):
        driver.turn(now)
        return answer_fetches(broker)

    with driver_of(context, state_of("one", "two"), broker=BROKER) as driver:
        start = time.monotonic()
        later = start + FETCH_PACE
        assert [fetched_at(now) for now in (start, start, later, later)] == [["one"], [], ["two"], []]
        assert driver.is_complete(Poll(start + 1.9 * REMOTE_STALENESS, 2))
        assert not driver.is_complete(Poll(start + 2.1 * REMOTE_STALENESS, 2))


def test_remote_loopback_proxy_address_is_replaced_by_the_brokers_host(context, monkeypatch):
    """127.0.0.1 stands for the other computer, and 127.0.0.9 for its loopback."""
    monkeypatch.setattr(subscription_driver, "is_network_address", lambda _address: True)
    with (
        bound_socket(context, zmq.ROUTER, [ANY_PORT], "--frontend") as broker,
        bound_socket(context, zmq.XPUB, [ANY_PORT], "--xpub") as proxy,
    ):
        listed_proxy = proxy.last_endpoint.decode().replace("127.0.0.1", "127.0.0.9")
        with driver_of(context, state_of("one"), broker.last_endpoint.decode(), proxy=listed_proxy) as driver:
            wait_until(lambda: driver.turn(time.monotonic()) or proxy.poll(0), "it subscribes")
            assert receive_all(proxy, 1) == [[b"\x01one"]]


def test_subscription_does_not_fetch_while_unread_messages_are_buffered(context, broker):
    state = state_of("one")
    state.unread.append("message")
    with driver_of(context, state) as driver:
        assert driver.read(Poll(0.0, 0), timeout_at=0.0) is ReadOutcome.GO_ON
        assert answer_fetches(broker) == []


class HeldDriver:
    """Keeps the thread that reads until it is released. Then it has two messages."""

    def __init__(self):
        self.state = state_of()
        self.entered, self.released = threading.Event(), threading.Event()

    def read(self, *_times):
        self.entered.set()
        self.released.wait(STATE_SECONDS)
        self.state.unread += ["first", "second"]

    def turn(self, _now):
        pass

    def close(self):
        pass


def test_fetching_thread_does_not_block_polls_or_the_event_loop(context):
    async def read_in_a_task():
        task = asyncio.ensure_future(anext(messages))
        for _step in range(5):
            await asyncio.sleep(0)
        assert not task.done()
        driver.released.set()
        return await task

    driver = HeldDriver()
    with ThreadPoolExecutor(1) as pool, Subscription(None, driver.state, context, lambda _context: driver) as messages:
        in_thread = pool.submit(messages.receive)
        assert driver.entered.wait(STATE_SECONDS)
        with pytest.raises(TimedOutError, match="No message has arrived in 0 s"):
            messages.receive(0)
        assert {asyncio.run(read_in_a_task()), in_thread.result(STATE_SECONDS)} == {"first", "second"}


def test_cancelling_a_blocked_receive_raises_the_tokens_closed_error(context):
    driver, token = HeldDriver(), CancelToken(lambda: ClosedError("The cluster has been closed.", "closed"))
    driver.read = lambda *_times: token.cancel()
    messages = Subscription(None, driver.state, context, lambda _context: driver)
    with messages, pytest.raises(ClosedError, match="The cluster"):
        run_cancellable(messages.receive, token)


def test_traceback_of_an_interrupted_close_does_not_keep_sockets_open(context):
    class Sockets:
        def close(self):
            if not references:
                socket = Sockets()
                references.append(weakref.ref(socket))
                raise KeyboardInterrupt

    references, owner = [], Sockets()
    guard = SocketGuard(owner, context, lambda _context: Sockets())
    guard.use(id, wait_seconds=0)
    with pytest.raises(KeyboardInterrupt) as kept:
        guard.close()
    assert (kept.tb is not None, references[0]()) == (True, None)
    guard.close()
    assert guard.sockets is None
