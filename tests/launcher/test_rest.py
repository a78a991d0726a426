"""Every role at rest, judged by how often its thread wakes up. A slow machine can only lower these counts."""

import sys
import time
import traceback

import pytest
from msgspec.structs import replace

from coreto.core.settings import Settings
from coreto.faults.roles import Kill, Restart
from coreto.journal.entry_lookup import events_about_entries
from coreto.journal.traffic_events import Applied, Received, Sent
from coreto.launcher.admin.control_client import ControlClient
from coreto.net.worker import Worker
from coreto.views.picture.categories import heartbeat_positions
from tests.support.plain import PlainClient
from tests.support.running import plan, running
from tests.support.spinning import watch_pauses
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

WATCHED_SECONDS = 2.0
TURNS_MAX = 80
"""In a second. A coordinator needs 10 for its heartbeats, and up to 20 for the answers."""
PASSIVE_TURNS_MAX = 30
"""A port with connections is looked at 10 times a second (see `ConnectionLimiter`)."""
ACTIVE = ("s1", "s2", "s3", "broker")

ARRANGEMENTS = {
    "service": plan,
    "prompt": lambda: replace(plan(), detailed=True, heartbeats=False),
    "journal and views": lambda: replace(plan(), detailed=True, views=("text", "json")),
    "one server in one process": lambda: plan("inproc", servers=1),
    "external servers": lambda: replace(plan("tcp"), with_foreign=True),
    "open": lambda: (wanted := plan()).opened(wanted.addresses.host),
}


def workers():
    """Return the workers of this process that are running."""
    frames = (frame for top in sys._current_frames().values() for frame, _line in traceback.walk_stack(top))
    return {frame.f_locals["self"] for frame in frames if frame.f_code is Worker._run.__code__}


def assert_at_rest(mine):
    before, began = {worker: (worker.turns, watch_pauses(worker)) for worker in mine}, time.monotonic()
    time.sleep(WATCHED_SECONDS)
    counts = {worker: (worker.turns - turns, len(pauses)) for worker, (turns, pauses) in before.items()}
    seconds = time.monotonic() - began
    assert len(counts) >= 4
    for worker, (turns, pauses) in counts.items():
        assert turns <= seconds * (TURNS_MAX if worker.name in ACTIVE else PASSIVE_TURNS_MAX), worker.name
        assert pauses == 0, f"{worker.name} would spin"


@pytest.mark.parametrize("arrangement", ARRANGEMENTS)
def test_idle_roles_wake_up_only_for_heartbeats(arrangement):
    others = workers()
    with running(ARRANGEMENTS[arrangement]()):
        time.sleep(1)
        assert_at_rest(workers() - others)


@pytest.mark.parametrize("killed", [("s3",), ("s3", "s2"), ("broker",), ("reference",), ("s1", "s2", "s3")])
def test_roles_that_wait_for_a_dead_one_do_not_spin(killed):
    others = workers()
    with running(plan()) as cluster:
        control = ControlClient(cluster.folder.control)
        for name in killed:
            control.ask(Kill(name))
        time.sleep(Settings().suspect_high + 1)
        assert_at_rest(workers() - others)


def recorded_heartbeats(cluster):
    events = cluster.latest_events()
    return [events[place] for place in heartbeat_positions(events)]


@pytest.mark.parametrize("reason", ["fault", "look at the messages", "page"])
def test_heartbeats_are_recorded_only_after_a_fault_or_on_request(reason):
    with running(replace(plan(), detailed=True, heartbeats=False)) as cluster:
        control = ControlClient(cluster.folder.control)
        with PlainClient(cluster.context, cluster.broker) as client:
            index = client.write("login", user="ana")["index"]
        time.sleep(1.5)
        assert {"append", "ack"} <= {getattr(event, "kind", "") for event in control.events(index=index)}
        assert not {"ready", "heartbeat", "answer"} & {event.kind for event in recorded_heartbeats(cluster)}
        assert not [event for event in recorded_heartbeats(cluster) if event.kind == "append"]
        if reason == "fault":
            control.ask(Kill("proxy"))
        elif reason == "page":
            cluster.record_heartbeats()
        else:
            control.events(traffic=True)
        wanted = {(kind, end) for kind in ("append", "ack", "ready", "heartbeat") for end in (Sent, Received)}
        wait_until(
            lambda: wanted <= {(event.kind, type(event)) for event in recorded_heartbeats(cluster)}, "every heartbeat"
        )


def test_messages_that_nobody_watches_still_reach_the_sink_and_show_every_server_applying_the_last_write():
    seen = []
    with running(replace(plan(), detailed=True, heartbeats=False, sink=seen.append)) as cluster:
        with PlainClient(cluster.context, cluster.broker) as client:
            indexes = [client.write("login", user=f"u{number}")["index"] for number in range(40)]

        def appliers():
            return {event.lane for event in events_about_entries(seen[:], indexes[-1:]) if isinstance(event, Applied)}

        wait_until(lambda: appliers() == {"s1", "s2", "s3"}, "every server has reported the last entry")


def test_restarted_server_records_its_heartbeats_like_the_others():
    with running(replace(plan(), detailed=True, heartbeats=False)) as cluster:
        control = ControlClient(cluster.folder.control)
        control.ask(Kill("s1"))
        killed_at = time.time()
        control.ask(Restart("s1"))
        wait_until(
            lambda: any(event.lane == "s1" and event.time > killed_at + 0.5 for event in recorded_heartbeats(cluster)),
            "a heartbeat of s1",
        )
