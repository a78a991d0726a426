"""Creating sockets, and sending without waiting."""

import socket
import threading
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest
import zmq
from zmq.utils.monitor import recv_monitor_message

from coreto.net.sockets import (
    BIND_SECONDS,
    AddressError,
    bound_socket,
    connected_socket,
    end_context,
    make_context,
    receive_all,
    send,
)
from coreto.texts.flag_advice import offering
from coreto.wire.limits import FRAME_BYTES_CLIENT, FRAME_BYTES_PEER
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ARRIVE_MS = 3000
MANY = 4096
"""Maximum open writes of the broker."""
ANY_PORT = "tcp://127.0.0.1:*"


def bound_to(made):
    """The address that the system has chosen."""
    return made.get_string(zmq.LAST_ENDPOINT)


@contextmanager
def routed(context, address, *, from_clients=False):
    """A bound ROUTER and a DEALER connected to it."""
    bound = bound_socket(context, zmq.ROUTER, [address], "--bind", from_clients=from_clients)
    with (
        bound as router,
        connected_socket(context, zmq.DEALER, bound_to(router) or address, queue_until_connected=True) as dealer,
    ):
        yield router, dealer


@pytest.mark.usefixtures("port_stays_busy")
def test_error_for_a_busy_port_names_it_and_the_setting_that_the_user_can_change(context):
    with socket.create_server(("127.0.0.1", 0)) as owner:
        port = owner.getsockname()[1]
        with pytest.raises(AddressError) as caught:
            bound_socket(context, zmq.ROUTER, [f"tcp://127.0.0.1:{port}"], "--frontend")
    assert f"{port} is in use" in str(caught.value)
    assert str(caught.value).endswith("with `base_port`.")
    with offering(["--base-port"]):
        assert str(caught.value).endswith("with --base-port.")
    with offering(["--base-port", "--frontend"]):
        assert str(caught.value).endswith("with --frontend.")


def test_first_address_is_released_if_the_second_is_busy(context):
    first = free_address()
    with socket.create_server(("127.0.0.1", 0)) as owner, pytest.raises(AddressError):
        bound_socket(context, zmq.ROUTER, [first, f"tcp://127.0.0.1:{owner.getsockname()[1]}"], "--bind")

    def is_free():
        try:
            bound_socket(context, zmq.ROUTER, [first], "--bind").close()
        except AddressError:
            return False
        return True

    wait_until(is_free, "the first address is free again")


@pytest.mark.parametrize("address", ["inproc://again", ""], ids=["inproc", "tcp"])
def test_bind_waits_for_our_own_previous_socket_to_release_the_address(context, address):
    address = address or free_address()
    closing = threading.Timer(3 * BIND_SECONDS, bound_socket(context, zmq.ROUTER, [address], "").close)
    closing.start()
    try:
        with bound_socket(context, zmq.ROUTER, [address], "") as again:
            assert bound_to(again) == address
    finally:
        closing.join()


def test_wildcard_bind_waits_for_our_own_loopback_socket_to_release_the_port(context):
    address = free_address()
    everywhere = address.replace("127.0.0.1", "0.0.0.0")
    closing = threading.Timer(3 * BIND_SECONDS, bound_socket(context, zmq.ROUTER, [address], "").close)
    closing.start()
    try:
        with bound_socket(context, zmq.ROUTER, [everywhere], "") as again:
            assert bound_to(again) == everywhere
    finally:
        closing.join()


@pytest.mark.parametrize("address", ["tcp://127.0.0.1", "nonsense", "smoke://signals", ""])
def test_invalid_address_gives_a_clear_error(context, address):
    for make in (lambda: bound_socket(context, zmq.ROUTER, [address], "--bind"), lambda: client_of(context, address)):
        with pytest.raises(AddressError, match=r"cannot (be used|listen on)") as caught:
            make()
        assert address in str(caught.value)


def client_of(context, address):
    return connected_socket(context, zmq.DEALER, address)


def test_one_socket_serves_several_addresses(context):
    with bound_socket(context, zmq.ROUTER, ["inproc://here", ANY_PORT], "--bind") as router:
        for address in ("inproc://here", bound_to(router)):
            with connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as dealer:
                assert send(dealer, (b"", b"hello"))
                assert router.poll(ARRIVE_MS)
                link = router.recv_multipart()[0]
                assert send(router, (link, b"", b"back"))
                assert dealer.poll(ARRIVE_MS)
                assert dealer.recv_multipart() == [b"", b"back"]


@pytest.mark.parametrize("address", ["inproc://here", ANY_PORT])
def test_sending_to_a_peer_that_has_gone_returns_a_failure(context, address):
    with bound_socket(context, zmq.ROUTER, [address], "--bind") as router:
        with connected_socket(context, zmq.DEALER, bound_to(router) or address, queue_until_connected=True) as dealer:
            send(dealer, (b"hello",))
            assert router.poll(ARRIVE_MS)
            link = router.recv_multipart()[0]
        wait_until(lambda: not send(router, (link, b"anybody there?")), "the peer is known to be gone")


def test_sending_to_an_unknown_peer_returns_a_failure(context):
    with bound_socket(context, zmq.ROUTER, ["inproc://here"], "--bind") as router:
        assert not send(router, (b"nobody", b"hello"))


def test_sending_to_a_full_queue_returns_false(context):
    with routed(context, "inproc://here") as (router, dealer):
        send(dealer, (b"hello",))
        link = router.recv_multipart()[0]
        taken = [send(router, (link, b"x")) for _ in range(5000)]
        assert taken[0]
        assert not taken[-1]
        assert len(receive_all(dealer, 10_000)) == sum(taken)


def test_slow_client_receives_all_its_answers(context):
    with routed(context, "inproc://front", from_clients=True) as (router, dealer):
        dealer.send(b"ask")
        (route, _) = router.recv_multipart()
        sent = [send(router, (route, b"%d" % number)) for number in range(MANY)]
        assert all(sent)
        assert len(receive_all(dealer, MANY)) == MANY


def test_message_to_an_unconnected_address_is_dropped_unless_the_socket_queues_it(context):
    address = free_address()
    with (
        client_of(context, address) as hasty,
        connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as patient,
    ):
        assert not send(hasty, (b"now",))
        assert send(patient, (b"later",))
        with bound_socket(context, zmq.ROUTER, [address], "--bind") as router:
            assert router.poll(ARRIVE_MS)
            assert router.recv_multipart()[1:] == [b"later"]


def test_publication_does_not_wait_for_a_proxy_that_is_down(context):
    """The teacher may hide its text before the proxy is back."""
    address = free_address()

    def first_arrival(text):
        with bound_socket(context, zmq.SUB, [address], "--xsub") as proxy:
            proxy.subscribe(b"")
            wait_until(lambda: send(publisher, (text,)) and proxy.poll(20), "a publication")
            return proxy.recv()

    with connected_socket(context, zmq.PUB, address, monitor_events=zmq.EVENT_CONNECT_RETRIED) as publisher:
        with publisher.get_monitor_socket() as monitor:
            assert first_arrival(b"before") == b"before"
            while monitor.poll(0):
                recv_monitor_message(monitor)
            for _attempt in range(2):  # the first may belong to the loss of the connection itself
                assert monitor.poll(ARRIVE_MS)
                recv_monitor_message(monitor)
            publisher.disable_monitor()
        send(publisher, (b"rude",))
        assert first_arrival(b"after") == b"after"


def test_receive_returns_at_most_the_requested_number_of_messages(context):
    with routed(context, "inproc://here") as (router, dealer):
        for number in range(5):
            send(dealer, (b"%d" % number, b"body"))
        assert [frames[1:] for frames in receive_all(router, 3)] == [[b"%d" % n, b"body"] for n in range(3)]
        assert len(receive_all(router, 100)) == 2
        assert receive_all(router, 100) == []


@pytest.mark.parametrize(("from_clients", "limit"), [(True, FRAME_BYTES_CLIENT), (False, FRAME_BYTES_PEER)])
def test_frame_above_the_limit_closes_the_connection(context, from_clients, limit):
    with routed(context, ANY_PORT, from_clients=from_clients) as (router, dealer):
        send(dealer, (bytes(limit),))
        assert router.poll(ARRIVE_MS)
        assert len(router.recv_multipart()[1]) == limit
        with dealer.get_monitor_socket(zmq.EVENT_DISCONNECTED) as monitor:
            send(dealer, (bytes(limit + 1),))
            assert monitor.poll(ARRIVE_MS)
            assert recv_monitor_message(monitor)["event"] == zmq.EVENT_DISCONNECTED
            dealer.disable_monitor()
        assert receive_all(router, 10) == []


def test_unclosed_socket_does_not_prevent_the_program_from_exiting():
    """A signal may arrive between the creation of a socket and the code that would close it."""
    context = make_context()
    forgotten = context.socket(zmq.PAIR)
    with pytest.warns(ResourceWarning, match="left open"):
        end_context(context)
    forgotten.close()
    wait_until(lambda: context.closed, "the end of the context without the socket")


def test_slow_context_shutdown_is_not_mistaken_for_an_open_socket(monkeypatch):
    context = make_context()
    context.socket(zmq.PAIR).close()
    term = zmq.Context.term

    def late_term(self):
        threading.Event().wait(0.1)  # the delay under test
        term(self)

    monkeypatch.setattr("coreto.net.sockets.END_SECONDS", 0.0)
    monkeypatch.setattr(zmq.Context, "term", late_term)
    assert end_context(context)
    assert context.closed


def test_socket_misuse_is_not_mistaken_for_a_full_queue(context):
    with context.socket(zmq.SUB) as subscriber, pytest.raises(zmq.ZMQError):
        send(subscriber, [b"oi"])


def test_windows_client_port_closes_a_silent_connection_after_the_documented_time(context, monkeypatch):
    """Windows sends ten probes, whatever number is asked for."""
    monkeypatch.setattr("coreto.net.sockets.sys", SimpleNamespace(platform="win32"))
    with bound_socket(context, zmq.ROUTER, [], "--frontend", from_clients=True) as router:
        seconds = router.tcp_keepalive_idle + 10 * router.tcp_keepalive_intvl
    assert f"closed after {seconds} s without an answer" in row_of_the_manual("en", "an idle connection")


@pytest.mark.parametrize(("language", "subject"), [("en", "slow subscriber"), ("pt", "assinante lento")])
def test_manual_says_when_linux_disconnects_a_subscriber_that_does_not_read(context, monkeypatch, language, subject):
    monkeypatch.setattr("coreto.net.sockets.sys", SimpleNamespace(platform="linux"))
    with bound_socket(context, zmq.XPUB, [], "--xpub", from_clients=True) as proxy:
        assert f"Linux, {proxy.tcp_maxrt // 1000} s " in row_of_the_manual(language, subject)


def row_of_the_manual(language, subject):
    page = (Path(__file__).parents[2] / "docs" / language / "security.md").read_text("utf-8")
    (row,) = [line for line in page.splitlines() if line.startswith("|") and subject in line.split("|")[1]]
    return row
