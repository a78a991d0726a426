"""A fan-out measurement is valid only if all subscribers receive the same messages."""

import pytest

from coreto.benchmark.load import FanOut, publications
from coreto.client.client import Client
from tests.support.running import plan, running


@pytest.fixture(scope="module")
def cluster():
    with running(plan()) as cluster, Client(cluster.broker) as client:
        client.login("ana")
        yield cluster


def measured(cluster, channel, subscribers, hurt=lambda fan_out: None):
    with Client(cluster.broker) as client:
        client.create_channel(channel)
        with FanOut(cluster.context, cluster.broker, cluster.proxy, channel, subscribers) as fan_out:
            fan_out.tune_in(client, "ana")
            hurt(fan_out)
            return fan_out, fan_out.run(publications("ana", channel, 50), 8, 0.1, 0.5)


def test_rate_includes_only_messages_that_all_subscribers_received(cluster):
    fan_out, told = measured(cluster, "a", 5)
    assert fan_out.void == ""
    assert told["rate"] > 0
    assert told["deliveries"] == told["rate"] * 5
    assert told["p50"] <= told["max"]
    assert len(fan_out.answered) > 0


def test_subscriber_that_receives_no_messages_makes_the_result_invalid(cluster, monkeypatch):
    monkeypatch.setattr("coreto.benchmark.load.FANOUT_SECONDS", 1.0)
    monkeypatch.setattr("coreto.benchmark.load.CLOSED_SECONDS", 1.0)
    fan_out, _ = measured(cluster, "b", 3, lambda fan_out: fan_out._listeners[0].unsubscribe("b"))
    assert "did not reach all subscribers" in fan_out.void


def test_subscribers_with_different_messages_make_the_result_invalid(cluster):
    def forge(fan_out):
        fan_out._stream.append(b"something else")
        fan_out._receiver_counts.append(0)

    fan_out, _ = measured(cluster, "c", 2, forge)
    assert "different messages at position 0" in fan_out.void
