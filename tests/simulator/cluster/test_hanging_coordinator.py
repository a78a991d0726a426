"""After the coordinator hangs, subscribers resume with the writers."""

from functools import partial

import pytest

from coreto.core.broker.dispatch import Dispatch
from coreto.core.client import fetch_schedule
from coreto.core.client.fetch_schedule import LOCAL_PROGRAM, PROGRAM
from coreto.simulator.cluster.clients import SessionClient
from coreto.simulator.cluster.subscribers import ChatSubscriber, ProgramSubscriber
from tests.simulator.cluster.lasting_faults import LastingFaults

LAG_MAX = 0.5
STEP = 0.002
SEEDS = range(6)


def worst_lag(seed, *, is_election_slow):
    """Pause the coordinator just after it has published a message. Return the seconds from the reply to the next write
    until all subscribers have its message."""
    run = LastingFaults(seed, 3)
    cluster, scheduler = run.cluster, run.cluster.scheduler
    subscribers = [
        ChatSubscriber(cluster, "chat", {"sala": False}),
        ProgramSubscriber(cluster, "remote", ["sala"], PROGRAM),
        ProgramSubscriber(cluster, "local", ["sala"], LOCAL_PROGRAM),
    ]
    writer = SessionClient(cluster, "writer", 1)
    writer.stopped = True
    run.wait(1.0)
    hanging = cluster.servers[run.coordinator]
    followers = [server for server in cluster.servers.values() if server is not hanging]

    def hang(topic, body):
        cluster.proxy_taps.clear()
        scheduler.after(0.0, partial(cluster.subscribers.extend, subscribers))
        scheduler.after(0.0, hanging.pause)
        for subscriber in subscribers:  # a busy program reads its hints late
            scheduler.after(0.17 * seed, partial(subscriber.on_publication, topic, body))

    cluster.proxy_taps.append(hang)
    writer.ask("publish", {"user": "ana", "channel": "sala", "message": "before"})
    run.wait(0.1)
    assert hanging.paused
    if is_election_slow:  # so that it ends after the broker's last copy of a read
        cluster.cut(followers[0].name, followers[1].name)
        cluster.cut(followers[1].name, followers[0].name)
        scheduler.after(2.0 + seed / len(SEEDS), cluster.heal)
    writer.ask("publish", {"user": "ana", "channel": "sala", "message": "after"})
    write = writer.operations[-1]
    while any(len(subscriber.delivered) < 2 for subscriber in subscribers) or not write.code:
        assert scheduler.now < write.began + 20
        run.wait(STEP)
    assert write.code == "ok"
    return scheduler.now - write.ended


@pytest.mark.parametrize("is_election_slow", [False, True], ids=["quick election", "slow election"])
@pytest.mark.parametrize("seed", SEEDS)
def test_subscribers_resume_with_the_writers(seed, is_election_slow):
    assert worst_lag(seed, is_election_slow=is_election_slow) < LAG_MAX


@pytest.mark.parametrize("is_patient_for_ever", [False, True], ids=["as it is", "mutant"])
def test_subscribers_resume_even_if_the_broker_keeps_their_reads(monkeypatch, is_patient_for_ever):
    """The inbox does not rely on the broker, because a request may go directly to the server that hangs."""
    monkeypatch.setattr(Dispatch, "_send_linear_reads", lambda *_arguments: None)
    if is_patient_for_ever:
        monkeypatch.setattr(fetch_schedule, "PATIENCE", 1e9)
    lags = (worst_lag(seed, is_election_slow=is_slow) for seed in SEEDS for is_slow in (False, True))
    long_lag = next((lag for lag in lags if lag > LAG_MAX), None)
    assert (long_lag is not None) == is_patient_for_ever, long_lag
