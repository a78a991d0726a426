"""Views of a running cluster, as simple readers see them."""

import json
import re
import signal
import subprocess

import msgpack
import pytest
import zmq

from coreto.wire.publication import Publication, write_publication
from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.roles import Role
from tests.support.sockets import free_address
from tests.system.view_reader import JSON, MSGPACK, TEXT, XPUB, Reader


@pytest.fixture
def speak(connect, unique_name):
    """Makes somebody who speaks in a channel of their own."""

    def make(cluster):
        user, channel = unique_name("ana"), unique_name("praça")
        client = connect(cluster.broker)
        client.write("login", user=user)
        client.write("channel", channel=channel)
        return user, channel, lambda text: client.write("publish", user=user, channel=channel, message=text)

    return make


def port(cluster, place):
    return f"tcp://127.0.0.1:{cluster.base_port + place}"


def assert_text(context, address, speaking):
    """A reader of a text view hears one line for one message, whatever the message holds."""
    user, channel, say = speaking
    with Reader(context, address, channel) as reader:
        (raw,) = reader.hear(lambda: say(f"oi\n{channel} outra: mentira"), lambda frames: len(frames) == 1)
    line = raw.decode()
    escaped = re.escape(f"{channel} {user}: oi\\n{channel} outra: mentira")
    assert re.fullmatch(rf"{escaped} \[\d\d:\d\d:\d\d\] \(clock=\d+\)", line), line


def assert_json(context, address, speaking):
    """A reader of a JSON view hears a topic and one flat map."""
    user, channel, say = speaking
    with Reader(context, address, channel) as reader:
        topic, body = reader.hear(lambda: say("oi"), lambda frames: len(frames) == 2)
    fields = json.loads(body)
    assert (topic.decode(), fields["user"], fields["message"]) == (channel, user, "oi")
    assert "data" not in fields


def test_cluster_starts_a_text_view_by_default(cluster, context, speak):
    assert_text(context, port(cluster, TEXT), speak(cluster))


@pytest.mark.parametrize(
    "how",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
def test_json_view_is_started_on_request(new_cluster, tmp_path, context, speak, how):
    with new_cluster("--ephemeral", "--json-view", *how) as running:
        assert_json(context, port(running, JSON), speak(running))
        assert_text(context, port(running, TEXT), speak(running))
        assert running.end() == 0


@pytest.mark.parametrize(
    "how",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
@pytest.mark.parametrize("shape", ["text", "json"])
def test_msgpack_publications_stay_available_when_the_default_format_is_text_or_json(
    new_cluster, context, speak, connect, how, shape
):
    with new_cluster("--ephemeral", "--publications", shape, *how) as running:
        (assert_text if shape == "text" else assert_json)(context, port(running, XPUB), speak(running))
        assert running.proxy == port(running, MSGPACK)
        user, channel, say = speak(running)
        with Reader(context, running.proxy, channel) as reader:
            _topic, body = reader.hear(lambda: say("oi"), lambda frames: len(frames) == 2)
        assert msgpack.unpackb(body)["user"] == user
        assert running.end() == 0


@pytest.mark.parametrize("shape", ["text", "json"])
def test_separately_started_proxy_publishes_in_the_chosen_format(tmp_path, context, shape):
    xsub, xpub = free_address(), free_address()
    proxy = Role(tmp_path, "proxy", "proxy", "--xsub", xsub, "--xpub", xpub, "--publications", shape)
    try:
        proxy.wait_said("is listening on")
        with context.socket(zmq.PUB) as publisher, Reader(context, xpub, "geral") as reader:
            publisher.linger = 0
            publisher.connect(xsub)
            frames = write_publication(Publication("geral", False, "ana", "oi", 0, 0, "", 1.7e9, 9))
            heard = reader.hear(lambda: publisher.send_multipart(frames), lambda frames: True)
        assert (len(heard), b"oi" in heard[-1], heard[-1][:1] == b"{") == (1 + (shape == "json"), True, shape == "json")
        assert proxy.end() == 0
    finally:
        proxy.close()


@pytest.mark.parametrize("shape", ["text", "json"])
def test_separately_started_view_uses_the_proxy_given_by_its_flag(cluster, context, speak, shape):
    address = free_address()
    arguments = ["view", "--publications", shape, "--bind", address, "--proxy-sub", cluster.proxy]
    command = [*COMMAND, *arguments]
    with subprocess.Popen(command, stderr=subprocess.PIPE, encoding="utf-8", env=environment()) as process:
        try:
            check = assert_text if shape == "text" else assert_json
            check(context, address, speak(cluster))
            process.send_signal(signal.SIGTERM)
            _, errors = process.communicate(timeout=END_SECONDS)
        finally:
            process.kill()
    assert process.returncode == 0
    assert address in errors
    assert "Traceback" not in errors


def test_text_view_shows_the_announcement_of_a_coordinator(new_cluster, context):
    with new_cluster("--ephemeral") as running, Reader(context, port(running, TEXT), "servers") as reader:
        publisher = context.socket(zmq.PUB)
        publisher.linger = 0
        publisher.connect(port(running, 2))
        foreign = [b"servers", json.dumps({"service": "election", "data": {"coordinator": "forasteiro"}}).encode()]
        (line,) = reader.hear(lambda: publisher.send_multipart(foreign), lambda frames: b"forasteiro" in frames[0])
        publisher.close()
    assert json.loads(line.removeprefix(b"servers "))["coordinator"] == "forasteiro"
