"""The table of effects: for each command that changes a cluster, and each kind of target, a function that gives the
command, observes its effect, gives the cure, and observes that the effect has ended."""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from typing import NamedTuple

import msgpack
import zmq
from zmq.utils.monitor import recv_monitor_message

from coreto.faults.roles import KILL_POINTS
from coreto.launcher.config.role_config import BrokerConfig, ProxyConfig, ReferenceConfig, ServerConfig, ViewConfig
from tests.faults.effects.observed_cluster import COORDINATOR, FOLLOWER, SERVERS, ObservedCluster
from tests.faults.effects.traffic import CHANNEL, DELAY_SECONDS, POLL_MS, USER, Traffic, course_request
from tests.support.waiting import STATE_SECONDS, wait_until

TARGETS = {
    ServerConfig: (FOLLOWER, COORDINATOR),
    ReferenceConfig: ("reference",),
    BrokerConfig: ("broker",),
    ProxyConfig: ("proxy",),
    ViewConfig: ("view-text",),
}
"""The targets for each kind of role."""
ROLES = tuple(name for names in TARGETS.values() for name in names)
SERVER_TARGETS = TARGETS[ServerConfig]
LINKS = (
    (COORDINATOR, FOLLOWER),
    ("broker", COORDINATOR),
    (COORDINATOR, "proxy"),
    (FOLLOWER, "reference"),
    ("clients", "broker"),
    ("proxy", "view-text"),
)
"""The sender and the receiver on each kind of link."""
JUMP_SECONDS = 30.0
STOP_CLOCK_ROUNDS = "/partition s1 | s2 | s3 --kind clock_ask"
"""Otherwise the coordinator might correct a clock before the test has read it."""
BOT_INTERVAL = 1.0


class Row(NamedTuple):
    """`check` is called with the cluster and the `targets`."""

    command: str
    targets: tuple[str, ...]
    check: Callable[..., None]
    variant: str = ""


def run_and_observe(cluster: ObservedCluster, line: str, traffic: Traffic, is_so: Callable[[Traffic], bool]) -> None:
    cluster.run(line)
    traffic.reset()
    wait_until(lambda: is_so(traffic), f"{is_so.__name__} after {line}")


def wait_until_down(cluster: ObservedCluster, role: str) -> None:
    wait_until(lambda: not cluster.accepts_connections(role), f"the port of {role} is closed")


def restart_and_observe(cluster: ObservedCluster, role: str) -> None:
    cluster.run(f"/restart {role}")
    if role in SERVERS:
        cluster.wait_for_initial_state()
    cluster.traffic_through(role)


# The life of a role.


def kill(cluster: ObservedCluster, role: str) -> None:
    run_and_observe(cluster, f"/kill {role}", cluster.traffic_through(role), Traffic.is_lost)
    assert not cluster.accepts_connections(role)
    restart_and_observe(cluster, role)


def kill_at(point: str, cluster: ObservedCluster, server: str) -> None:
    last_index = cluster.ask(server, "status")["last"]
    cluster.run(f"/kill {server} --at {point}")
    assert cluster.ask(server, "status"), "it runs until its next write"
    cluster.write_without_waiting()
    wait_until_down(cluster, server)
    assert last_index_on_disk(cluster, server) == last_index + (point != "before-persist")
    cluster.run("/heal")


def last_index_on_disk(cluster: ObservedCluster, server: str) -> int:
    """Restart a server where it cannot copy anything, and return the end of its log."""
    cluster.run(f"/partition {server} | {','.join(name for name in SERVERS if name != server)}")
    cluster.run(f"/restart {server}")
    wait_until(lambda: cluster.reaches(server), f"{server} is back")
    return cluster.ask(server, "status")["last"]


def kill_all(cluster: ObservedCluster) -> None:
    cluster.run("/kill all")
    for server in SERVERS:
        wait_until_down(cluster, server)
    cluster.run("/restart all")
    cluster.wait_for_initial_state()
    assert cluster.write()


def pause(cluster: ObservedCluster, role: str) -> None:
    traffic = cluster.traffic_through(role)
    run_and_observe(cluster, f"/pause {role}", traffic, Traffic.is_lost)
    assert cluster.accepts_connections(role)
    run_and_observe(cluster, f"/resume {role}", traffic, Traffic.is_normal)


def resume_while_running(cluster: ObservedCluster, role: str) -> None:
    """`pause` has the resumption of a paused role."""
    run_and_observe(cluster, f"/resume {role}", cluster.traffic_through(role), Traffic.is_normal)


def restart(cluster: ObservedCluster, role: str) -> None:
    connection = cluster.context.socket(zmq.SUB if role in ("proxy", "view-text") else zmq.DEALER)
    cluster.test_resources.callback(connection.close, 0)
    monitor = connection.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED)
    cluster.test_resources.callback(monitor.close, 0)
    cluster.test_resources.callback(connection.disable_monitor)
    connection.connect(cluster.addresses[role])
    assert next_event(monitor) == zmq.EVENT_HANDSHAKE_SUCCEEDED
    restart_and_observe(cluster, role)
    assert next_event(monitor) == zmq.EVENT_DISCONNECTED


def next_event(monitor: zmq.Socket) -> int:
    assert monitor.poll(int(STATE_SECONDS * 1000))
    return recv_monitor_message(monitor)["event"]


# Disks.


def blank_disk(cluster: ObservedCluster, server: str) -> None:
    if cluster.setup == "joined":
        assert cluster.attempt(f"/restart {server} --blank-disk")["code"] == "disk_elsewhere"
        return
    index = cluster.write()
    cluster.run(f"/partition {server} | {','.join(name for name in SERVERS if name != server)}")
    cluster.run(f"/restart {server} --blank-disk")
    assert cluster.ask(server, "status").get("last", 0) == 0
    cluster.run("/heal")
    wait_until(lambda: cluster.ask(server, "status").get("applied", 0) >= index, f"{server} has copied the log")


def slow_disk(cluster: ObservedCluster, server: str) -> None:
    def seconds_to_store() -> float:
        started_at = time.monotonic()
        index = cluster.write()
        wait_until(lambda: cluster.ask(server, "status").get("applied", 0) >= index, f"{server} has stored it")
        return time.monotonic() - started_at

    cluster.run(f"/slow-disk {server} {DELAY_SECONDS}s")
    assert seconds_to_store() >= DELAY_SECONDS
    cluster.run(f"/slow-disk {server} 0")
    wait_until(lambda: seconds_to_store() < DELAY_SECONDS, "a fast write")


def fill_disk(cluster: ObservedCluster, server: str) -> None:
    cluster.run(f"/fill-disk {server}")
    cluster.write_without_waiting()
    wait_until_down(cluster, server)
    restart_and_observe(cluster, server)


# Clocks.


def assert_clock_is_ahead(cluster: ObservedCluster, server: str, least: float, most: float) -> None:
    lower_bound, upper_bound = cluster.clock_offset(server)
    assert lower_bound <= most
    assert upper_bound >= least


def wait_until_clock_is_corrected(cluster: ObservedCluster, server: str) -> None:
    """Berkeley promises one time, not the true one: if a reply is late, a jump counts for the average."""

    def is_corrected() -> bool:
        cluster.write()  # the coordinator compares the clocks after every few messages
        bounds = [bound for name in SERVERS for bound in cluster.clock_offset(name)]
        return max(bounds) - min(bounds) < 1

    cluster.run("/heal")
    wait_until(is_corrected, f"the clock of {server} agrees with the others")


def skew(cluster: ObservedCluster, server: str) -> None:
    cluster.run(STOP_CLOCK_ROUNDS)
    least, most = cluster.clock_offset(server)
    cluster.run(f"/skew {server} +{JUMP_SECONDS:g}s")
    assert_clock_is_ahead(cluster, server, least + JUMP_SECONDS - 1, most + JUMP_SECONDS + 1)
    wait_until_clock_is_corrected(cluster, server)


def set_clock(cluster: ObservedCluster, server: str) -> None:
    cluster.run(STOP_CLOCK_ROUNDS)
    ahead = cluster.clock_offset(server)[1] + JUMP_SECONDS
    started_at = time.time()
    cluster.run(f"/set-clock {server} {started_at + ahead}")
    assert_clock_is_ahead(cluster, server, ahead - (time.time() - started_at), ahead)
    wait_until_clock_is_corrected(cluster, server)


def poll_clock(cluster: ObservedCluster, server: str) -> None:
    cluster.run(STOP_CLOCK_ROUNDS)
    cluster.run(f"/skew {server} +{JUMP_SECONDS:g}s")
    lower_bound, upper_bound = cluster.clock_offset(server)
    earliest = time.time() + lower_bound - 0.1
    (row,) = cluster.run(f"/poll-clock {server}")["rows"]
    assert row["name"] == server
    assert earliest <= datetime.fromisoformat(row["time"]).timestamp() <= time.time() + upper_bound + 1
    wait_until_clock_is_corrected(cluster, server)


def drift(cluster: ObservedCluster, server: str) -> None:
    def gain_per_second() -> tuple[float, float]:
        """Return the least and the most that the clock can have gained, in half a second or more."""
        started_at = time.monotonic()
        first_lower, first_upper = cluster.clock_offset(server)
        time.sleep(0.5)
        last_lower, last_upper = cluster.clock_offset(server)
        seconds = time.monotonic() - started_at
        return (last_lower - first_upper) / seconds, (last_upper - first_lower) / seconds

    cluster.run(STOP_CLOCK_ROUNDS)
    cluster.run(f"/drift {server} +100000ppm")
    wait_until(lambda: gain_per_second()[0] > 0.06, "the clock gains a tenth")
    cluster.run(f"/drift {server} 0ppm")
    wait_until(lambda: gain_per_second()[1] < 0.04, "the clock gains nothing")


# Links.


def link_fault(
    fault: str, cure: str, is_so: Callable[[Traffic], bool], cluster: ObservedCluster, source: str, target: str
) -> None:
    traffic = cluster.traffic_between(source, target)
    run_and_observe(cluster, fault.format(source=source, target=target), traffic, is_so)
    run_and_observe(cluster, cure.format(source=source, target=target), traffic, Traffic.is_normal)


LINK_CHECKS = {
    "partition": partial(link_fault, "/partition {source} -> {target}", "/heal {source} {target}", Traffic.is_lost),
    "drop": partial(link_fault, "/drop {source} -> {target} 100%", "/drop {source} {target} 0%", Traffic.is_lost),
    "delay": partial(
        link_fault, f"/delay {{source}} -> {{target}} {DELAY_SECONDS}s", "/delay {source} {target} 0", Traffic.is_late
    ),
    "duplicate": partial(
        link_fault, "/duplicate {source} -> {target} 100%", "/duplicate {source} {target} 0%", Traffic.is_duplicated
    ),
    "reorder": partial(
        link_fault, "/reorder {source} -> {target}", "/reorder {source} {target} 0%", Traffic.is_reordered
    ),
}


def heal(cluster: ObservedCluster, server: str) -> None:
    cluster.run(f"/partition {server} | s1,{COORDINATOR}")
    index = cluster.write()
    assert cluster.ask(server, "status")["last"] < index
    cluster.run("/heal")
    wait_until(lambda: cluster.ask(server, "status")["applied"] >= index, f"{server} has caught up")


# The course's admin tool.


def announce(cluster: ObservedCluster, server: str) -> None:
    subscriber = cluster.connect(zmq.SUB, "proxy")
    subscriber.subscribe("servers")

    def is_announced() -> bool:
        cluster.run(f"/announce {server}")
        names = []
        while subscriber.poll(POLL_MS):
            names.append(msgpack.unpackb(subscriber.recv_multipart()[-1])["data"]["coordinator"])
        return server in names

    wait_until(is_announced, f"a subscriber hears of {server}")  # the first attempts may precede the subscription
    assert cluster.ask("s1", "status")["coordinator"] == COORDINATOR


def hold_election_without_need(cluster: ObservedCluster, server: str) -> None:
    result = cluster.run(f"/hold-election {server}")
    status = cluster.ask(server, "status")
    assert [(row["name"], row["answer"], row["epoch"]) for row in result["rows"]] == [(server, "OK", status["epoch"])]
    assert (result["facts"]["coordinator"], result["facts"]["changed"]) == (status["coordinator"], False)


def hold_election_without_coordinator(cluster: ObservedCluster) -> None:
    before = cluster.ask(FOLLOWER, "status")
    cluster.run("/kill coordinator")
    wait_until_down(cluster, COORDINATOR)
    wait_until(lambda: cluster.run("/hold-election s1")["facts"]["coordinator"] != COORDINATOR, "another coordinator")
    status = cluster.ask("s1", "status")
    assert (status["epoch"], status["epoch_id"]) > (before["epoch"], before["epoch_id"])
    assert status["coordinator"] in ("s1", FOLLOWER)


def hold_election_beside_a_cut_off_server(cluster: ObservedCluster) -> None:
    cluster.run("/partition s1 | s2,s3")
    wait_until(lambda: not cluster.ask("s1", "status")["coordinator"], "s1 has lost its coordinator")
    for line in ("/hold-election", "/hold-election s1"):
        assert cluster.run(line)["facts"]["coordinator"] == COORDINATOR
    cluster.run("/heal")


def hold_election_at_external_server(cluster: ObservedCluster) -> None:
    """A student's server holds an election whenever it is asked, so only it shows that the request arrives."""
    with external_server(cluster) as services:
        cluster.run("/hold-election aluno")
    assert "election" in services


@contextmanager
def external_server(cluster: ObservedCluster) -> Iterator[list[str]]:
    """Run a plain REP server that the reference lists, and yield the services of the requests that it gets."""
    services = []
    stopping = threading.Event()

    def serve() -> None:
        while not stopping.is_set():
            if replier.poll(POLL_MS):
                service = msgpack.unpackb(replier.recv())["service"]
                services.append(service)
                replier.send(course_request(service, election="OK", coordinator="aluno", epoch=1))

    with cluster.context.socket(zmq.REP) as replier, ThreadPoolExecutor() as pool:
        replier.linger = 0
        address = f"tcp://127.0.0.1:{replier.bind_to_random_port('tcp://127.0.0.1')}"
        assert cluster.ask("reference", "rank", user="aluno", address=address)["rank"]
        serving = pool.submit(serve)
        try:
            yield services
        finally:
            stopping.set()
        serving.result()


# Members, bots and the class.


def wait_for_voters(cluster: ObservedCluster, voters: set[str]) -> None:
    def all_agree() -> bool:
        return all(set(cluster.ask(name, "status").get("voters", ())) == voters for name in voters)

    wait_until(all_agree, f"the voters are {voters}")


def remove_and_promote(cluster: ObservedCluster, server: str) -> None:
    cluster.run(f"/remove {server}")
    wait_for_voters(cluster, set(SERVERS) - {server})
    cluster.run(f"/promote {server}")
    wait_for_voters(cluster, set(SERVERS))


def bots(cluster: ObservedCluster) -> None:
    subscriber = cluster.connect(zmq.SUB, "proxy")
    for channel in ("geral", "redes", "lab"):
        subscriber.subscribe(channel)

    def writers() -> set[str]:
        names = set()
        deadline = time.monotonic() + 1.5 * BOT_INTERVAL
        while subscriber.poll(max(0, int(1000 * (deadline - time.monotonic())))):
            names.add(msgpack.unpackb(subscriber.recv_multipart()[-1])["user"])
        return names

    assert cluster.ask("broker", "login", user="bot1")["status"] == "sucesso"
    cluster.run("/bots 2")
    wait_until(lambda: writers() == {"bot2", "bot3"}, "two bots write under unused names")
    cluster.run("/bots 1")
    wait_until(lambda: writers() == {"bot2"}, "one bot writes")
    cluster.run("/bots 0")
    wait_until(lambda: not writers(), "no bot writes")


def close_class(cluster: ObservedCluster) -> None:
    cluster.run("/class close")
    refusal = cluster.ask("broker", "publish", user=USER, channel=CHANNEL, message="oi")
    cluster.run("/class open")
    assert refusal["rule"] == "class_closed"
    assert cluster.write()


def rows_for(command: str, names: tuple[str, ...], check: Callable[..., None], variant: str = "") -> list[Row]:
    return [Row(command, (name,), check, variant) for name in names]


TABLE = [
    *rows_for("kill", ROLES, kill),
    *(Row("kill", (FOLLOWER,), partial(kill_at, point), point) for point in KILL_POINTS),
    Row("kill", (), kill_all, "all"),
    *rows_for("pause", ROLES, pause),
    *rows_for("resume", ROLES, resume_while_running),
    *rows_for("restart", ROLES, restart),
    *rows_for("restart", SERVER_TARGETS, blank_disk, "blank disk"),
    *rows_for("slow-disk", SERVER_TARGETS, slow_disk),
    *rows_for("fill-disk", SERVER_TARGETS, fill_disk),
    *rows_for("skew", SERVER_TARGETS, skew),
    *rows_for("set-clock", SERVER_TARGETS, set_clock),
    *rows_for("poll-clock", SERVER_TARGETS, poll_clock),
    *rows_for("drift", SERVER_TARGETS, drift),
    *(Row(command, link, check) for command, check in LINK_CHECKS.items() for link in LINKS),
    Row("heal", (FOLLOWER,), heal),
    *rows_for("announce", SERVER_TARGETS, announce),
    *rows_for("hold-election", SERVER_TARGETS, hold_election_without_need),
    Row("hold-election", (), hold_election_without_coordinator, "no coordinator"),
    Row("hold-election", (), hold_election_beside_a_cut_off_server, "cut off"),
    Row("remove", (COORDINATOR,), remove_and_promote),
    Row("promote", (FOLLOWER,), remove_and_promote),
    Row("bots", (), bots),
    Row("class", (), close_class),
    Row("hold-election", (), hold_election_at_external_server, "external server"),
]
