"""A view between a real proxy and real readers."""

import json
import time

import pytest
import zmq

from coreto.journal.events import Announced, Event
from coreto.journal.sink import nowhere
from coreto.net.role_commands import RoleRestarted, encode_command
from coreto.net.sockets import AddressError, connected_socket
from coreto.roles.libzmq_proxy import ProxyRole
from coreto.roles.view import ViewRole
from coreto.texts.flag_advice import offering
from coreto.wire.dialect import Dialect, Publications
from coreto.wire.publication import Publication, write_announcement, write_publication
from tests.support.sockets import free_address

MESSAGE = Publication("geral", False, "ana", "oi", 1, 7, "7", 1.7e9, 9)
XSUB, XPUB, VIEW = "inproc://xsub", "inproc://xpub", "inproc://view"
HEARD_MS = 50
TUNE_SECONDS = 30.0


def made(context, shape, binds, sink=nowhere):
    """A view in one of the formats."""
    return ViewRole(context, f"view-{shape}", Dialect(publications=Publications(shape)), binds, XPUB, sink)


@pytest.fixture
def publisher(context, launch):
    """A socket that publishes on a proxy."""
    launch(ProxyRole(context, [XSUB], [XPUB]))
    with context.socket(zmq.PUB) as socket:
        socket.connect(XSUB)
        yield socket


@pytest.fixture
def view(context, launch, publisher):
    """Starts a view of the proxy and returns what it reports."""

    def start(shape, *binds):
        events: list[Event] = []
        launch(made(context, shape, binds or [VIEW], events.append))
        return events

    return start


@pytest.fixture
def reader(context):
    """Makes subscribers."""
    sockets = []

    def make(address, *topics):
        socket = context.socket(zmq.SUB)
        sockets.append(socket)
        for topic in topics:
            socket.subscribe(topic)
        socket.connect(address)
        return socket

    yield make
    for socket in sockets:
        socket.close()


def hear(publisher, reader, frames, mark=b""):
    """Publish until the reader hears it, known by its mark: a subscription takes a moment to reach the proxy."""
    deadline = time.monotonic() + TUNE_SECONDS
    while time.monotonic() < deadline:
        publisher.send_multipart(frames)
        while reader.poll(HEARD_MS):
            heard = reader.recv_multipart()
            if mark in heard[-1]:
                return heard
    raise AssertionError("nothing was heard")


def unnumbered(topic="geral", message="som"):
    return write_publication(Publication(topic, False, "ana", message, 0, 0, "", 1.7e9, 9))


def test_subscriber_of_the_text_view_receives_each_message_in_one_frame(publisher, view, reader):
    view("text")
    (line,) = hear(publisher, reader(VIEW, "geral"), unnumbered())
    assert line.startswith(b"geral ana: som [")
    assert line.endswith(b"] (clock=9)")


def test_subscriber_of_the_json_view_receives_a_topic_and_json(publisher, view, reader):
    view("json")
    topic, body = hear(publisher, reader(VIEW, "geral"), unnumbered())
    assert (topic, json.loads(body)["message"]) == (b"geral", "som")


def test_unsubscribing_from_the_text_view_does_not_affect_other_subscribers(publisher, view, reader):
    view("text")
    first, second = reader(VIEW, "geral ana"), reader(VIEW, "geral ")
    for socket in (first, second):
        hear(publisher, socket, unnumbered())
    first.unsubscribe("geral ana")
    # One socket's subscriptions take effect in order. So once this one works, the proxy has the unsubscription too.
    first.subscribe("marca ")
    hear(publisher, first, unnumbered("marca", "depois"), b"depois")
    (line,) = hear(publisher, second, unnumbered(message="ainda"), b"ainda")
    assert line.startswith(b"geral ana: ainda")


def test_repeated_message_is_delivered_once(publisher, view, reader):
    view("text")
    socket = reader(VIEW, "")
    hear(publisher, socket, unnumbered("sonda"))
    for frames in (*[write_publication(MESSAGE)] * 3, unnumbered("fim")):
        publisher.send_multipart(frames)
    lines = [b""]
    while not lines[-1].startswith(b"fim"):
        assert socket.poll(TUNE_SECONDS * 1000), lines
        lines.append(socket.recv())
    assert sum(line.startswith(b"geral ana: oi") for line in lines) == 1


def test_view_forwards_and_records_coordinator_announcements(publisher, view, reader):
    events = view("text")
    socket = reader(VIEW, "servers")
    (line,) = hear(publisher, socket, write_announcement("s1", 1, 6, 8, 1.7e9))
    assert json.loads(line.removeprefix(b"servers "))["data"]["coordinator"] == "s1"
    publisher.send_multipart(write_announcement("s3", 3, 7, 9, 1.7e9))  # only once, unlike those of `hear`
    hear(publisher, socket, write_announcement("s2", 2, 8, 10, 1.7e9), b'"s2"')
    told = [(event.name, event.rank, event.epoch) for event in events if isinstance(event, Announced)]
    assert [announcement for announcement in told if announcement[0] == "s3"] == [("s3", 3, 7)]


def test_view_subscribes_only_to_topics_with_subscribers(context, launch, reader):
    with context.socket(zmq.XPUB) as proxy:
        proxy.bind(XPUB)
        launch(made(context, "text", [VIEW]))
        socket = reader(VIEW, "geral ana")
        assert proxy.poll(TUNE_SECONDS * 1000)
        assert proxy.recv() == b"\x01geral"
        socket.unsubscribe("geral ana")
        assert proxy.poll(TUNE_SECONDS * 1000)
        assert proxy.recv() == b"\x00geral"


def test_view_subscribes_again_at_a_restarted_proxy(context, launch, reader):
    proxy = launch(ProxyRole(context, [XSUB], [XPUB]))
    view = launch(made(context, "text", [VIEW]))
    subscriber = reader(VIEW, "geral")
    with connected_socket(context, zmq.PUB, XSUB) as publisher:
        hear(publisher, subscriber, unnumbered())
    proxy.stop()
    assert proxy.join()
    launch(ProxyRole(context, [XSUB], [XPUB]))
    view.send_command(encode_command(RoleRestarted("proxy")))
    with connected_socket(context, zmq.PUB, XSUB) as publisher:
        (line,) = hear(publisher, subscriber, unnumbered(message="de novo"), b"de novo")
    assert line.startswith(b"geral ana: de novo")


def test_a_view_binds_more_than_one_address(publisher, view, reader):
    address = free_address()
    view("text", VIEW, address)
    for place in (VIEW, address):
        assert hear(publisher, reader(place, "geral"), unnumbered())


@pytest.mark.usefixtures("port_stays_busy")
def test_error_names_the_flag_to_change_if_an_address_is_in_use(context, launch):
    address = free_address()
    launch(made(context, "text", [address]))
    second = made(context, "json", [address])
    with offering(["--bind"]), pytest.raises(AddressError, match="--bind"):
        second.start()
