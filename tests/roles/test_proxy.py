"""The proxy on real sockets."""

import sys
import threading
from typing import Any

import pytest
import zmq

from coreto.net.role_commands import Mark, encode_command
from coreto.net.sockets import AddressError, connected_socket, receive_all, send
from coreto.roles.proxy import make_proxy
from coreto.texts.flag_advice import offering
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

ARRIVE_MS = 3000
QUIET_MS = 100
PROBE = b"probe"


@pytest.fixture(params=["inproc", "tcp"])
def addresses(request):
    """Where the proxy listens: publishers, subscribers."""
    return ("inproc://xsub", "inproc://xpub") if request.param == "inproc" else (free_address(), free_address())


@pytest.fixture
def proxy(context, launch, addresses):
    """A running proxy."""
    return launch(make_proxy(context, [addresses[0]], [addresses[1]], None))


@pytest.fixture
def publisher(context, proxy, addresses):
    with connected_socket(context, zmq.PUB, addresses[0]) as made:
        yield made


@pytest.fixture
def subscriber(context, proxy, addresses):
    with connected_socket(context, zmq.SUB, addresses[1]) as made:
        yield made


def tune_in(publisher, subscriber, *topics):
    """Subscribe, and return when a publication arrives: then all subscriptions are in effect."""
    for topic in (*topics, PROBE):
        subscriber.subscribe(topic)

    def is_heard():
        send(publisher, (PROBE, b""))
        return subscriber.poll(10)

    wait_until(is_heard, "a publication is heard")


def heard(subscriber, count):
    """Return that many publications."""
    found: list[list[bytes]] = []
    while len(found) < count:
        assert subscriber.poll(ARRIVE_MS), f"only {len(found)} of {count}"
        found += [frames for frames in receive_all(subscriber, 1000) if frames[0] != PROBE]
    return found


def test_publications_arrive_complete_and_in_order(publisher, subscriber):
    tune_in(publisher, subscriber, b"geral")
    sent = [[b"geral", b"%d" % number, b"any", b"frames"] for number in range(500)]
    for frames in sent:
        send(publisher, frames)
    assert heard(subscriber, 500) == sent


def test_subscriber_receives_only_the_topics_it_subscribed_to(publisher, subscriber):
    tune_in(publisher, subscriber, b"geral")
    for topic in (b"redes", b"geral", b"lab", b"geral"):
        send(publisher, (topic, b"x"))
    assert heard(subscriber, 2) == [[b"geral", b"x"]] * 2


def test_proxy_can_be_stopped_while_publishers_and_subscribers_are_connected(proxy, publisher, subscriber):
    tune_in(publisher, subscriber, b"")
    proxy.stop()
    assert proxy.join()
    assert proxy.failure is None


def test_addresses_are_free_after_the_proxy_stopped(context, launch, proxy, addresses):
    proxy.stop()
    assert proxy.join()

    def starts_again():
        try:
            launch(make_proxy(context, [addresses[0]], [addresses[1]], None))
        except AddressError:
            return False
        return True

    wait_until(starts_again, "the addresses are free")


@pytest.mark.usefixtures("port_stays_busy")
def test_busy_port_raises_an_error_in_start(context, proxy, addresses):
    with offering(["--xpub"]), pytest.raises(AddressError, match="--xpub"):
        make_proxy(context, ["inproc://other"], [addresses[1]], None).start()


def test_proxy_reports_how_many_publications_it_passes_on(context, launch, addresses):
    events: list[Any] = []
    made = make_proxy(context, [addresses[0]], [addresses[1]], None, events.append)
    made.detailed = True
    launch(made)
    with (
        connected_socket(context, zmq.PUB, addresses[0]) as publisher,
        connected_socket(context, zmq.SUB, addresses[1]) as subscriber,
    ):
        tune_in(publisher, subscriber, b"a")
        for _ in range(10):
            send(publisher, (b"a", b"x"))
        heard(subscriber, 10)
        if addresses[1].startswith("tcp:"):
            wait_until(lambda: sum(event.count for event in events) > 10, "ten publications and a probe are reported")
        assert {event.peer for event in events} <= {"clients"}


def test_paused_proxy_forwards_nothing_until_it_is_resumed(proxy, publisher, subscriber):
    tune_in(publisher, subscriber, b"geral")
    proxy.resume()  # does nothing to a running proxy
    for number in range(3):
        send(publisher, (b"geral", b"running"))
        assert heard(subscriber, 1) == [[b"geral", b"running"]]
        proxy.pause()
        send(publisher, (b"geral", b"%d" % number))
        assert not subscriber.poll(QUIET_MS)
        proxy.resume()
        assert heard(subscriber, 1) == [[b"geral", b"%d" % number]]
    proxy.pause()
    proxy.stop()
    assert proxy.join()
    assert proxy.failure is None


def test_proxy_counts_each_publication_once_across_pause_and_resume(context, launch, monkeypatch):
    monkeypatch.setattr("coreto.roles.libzmq_proxy.ANSWER_MS", 0)  # as on a busy machine: the counters come late
    counts = (5, 2, 7) * 30 + (3000,) * 5
    events: list[Any] = []
    address = free_address()
    proxy = make_proxy(context, ["inproc://xsub"], [address], None, events.append)
    proxy.detailed = True
    launch(proxy)
    with (
        connected_socket(context, zmq.XPUB, "inproc://xsub") as publisher,
        connected_socket(context, zmq.SUB, address) as subscriber,
    ):
        subscriber.subscribe(b"geral")
        assert publisher.poll(ARRIVE_MS), "the subscription arrives"
        for count in counts:
            for _ in range(count):
                send(publisher, (b"geral", b"x"))
            proxy.pause()  # some are still in flight
            proxy.resume()
            heard(subscriber, count)
        wait_until(lambda: sum(event.count for event in events) >= sum(counts), "all publications are reported")
    assert sum(event.count for event in events) == sum(counts)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no limit on open files")
def test_subscriber_that_takes_one_of_the_last_file_descriptors_is_reported(context, launch, monkeypatch):
    monkeypatch.setattr("coreto.net.connection_limiter.is_reserved", lambda _descriptor, share: True)
    address, reports = free_address(), []
    role = make_proxy(context, ["inproc://xsub"], [address], None)
    role.on_files_scarce = lambda: reports.append(True)
    launch(role)
    with connected_socket(context, zmq.SUB, address):
        wait_until(lambda: reports, "the proxy reports it")


def test_proxy_confirms_a_pause_only_after_the_libzmq_forwarding_loop_exits(context, launch, monkeypatch):
    may_return, marks = threading.Event(), []
    proxy_steerable = zmq.proxy_steerable
    monkeypatch.setattr("coreto.roles.libzmq_proxy.PAUSE_WAIT_SECONDS", 0.0)
    monkeypatch.setattr(zmq, "proxy_steerable", lambda *sockets: (proxy_steerable(*sockets), may_return.wait()))
    proxy = launch(make_proxy(context, ["inproc://xsub"], ["inproc://xpub"], None))
    proxy.on_mark = marks.append
    try:
        proxy.pause()
        proxy.send_command(encode_command(Mark(7)))
        assert marks == []
    finally:
        may_return.set()
    wait_until(lambda: 7 in marks, "the pause is confirmed")
