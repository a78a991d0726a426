"""The chat goes on while a majority of NATS is reachable, however slowly."""

import asyncio
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

import msgspec
import pytest

from coreto.client.client import Client
from coreto.client.errors import ClientError
from coreto.core.settings import Settings
from coreto.journal.events import Halted, StreamTrouble
from coreto.launcher.admin.control_client import ControlClient
from coreto.roles.jetstream import api as nats_api
from coreto.roles.jetstream import client as nats_client
from coreto.roles.jetstream.stream import StreamLink
from tests.support.nats import RECOVERY_SECONDS, Nats, wait_replicated
from tests.support.nats_network import NODES, Link, NatsNetwork
from tests.support.plain import PlainClient
from tests.support.repetitions import repetitions
from tests.support.running import plan, running
from tests.support.tools import needs
from tests.support.waiting import wait_applied, wait_until

pytestmark = [pytest.mark.processes, needs("nats-server")]

TEMPORARY_FAULTS = ("paused", "isolated", "unplugged", "slowed")
HARMLESS_PROBLEMS = {"", "stream_silent", "stream_unreachable"}


@contextmanager
def chat_in(urls):
    with running(msgspec.structs.replace(plan(), log=tuple(urls))) as cluster:
        with client_of(cluster) as client:
            client.login("ana")
            client.create_channel("geral")
        yield cluster


def client_of(cluster, seconds=RECOVERY_SECONDS):
    return Client(cluster.broker, context=cluster.context, settings=Settings(client_deadline=seconds))


def history_of_every_server(cluster):
    """Wait until the followers have the coordinator's log, and return its messages."""
    addresses = [row["address"] for row in cluster.info()["servers"]]
    wait_applied(addresses, RECOVERY_SECONDS)
    histories = [list(local_history(cluster, address)) for address in addresses]
    assert histories == [histories[0]] * len(addresses)
    return histories[0]


def local_history(cluster, address):
    after = 0
    with PlainClient(cluster.context, address) as client:
        while rows := client.write("history", channel="geral", after=after, limit=100, level="local")["messages"]:
            yield from (row["message"] for row in rows)
            after = rows[-1]["seq"]


def announced_problems(cluster):
    events = ControlClient(cluster.folder.control).events()
    return {event.reason for event in events if isinstance(event, StreamTrouble | Halted)}


class Writers:
    """Three clients that send distinct messages, some of them long, until their block ends."""

    def __init__(self, cluster, seed):
        self.acknowledged = [[], [], []]
        self._cluster = cluster
        self._chances = [random.Random(f"{seed} {number}") for number in range(len(self.acknowledged))]

    @contextmanager
    def writing(self):
        stop = threading.Event()
        with ThreadPoolExecutor(len(self.acknowledged)) as pool:
            jobs = [pool.submit(self._write, number, stop) for number in range(len(self.acknowledged))]
            try:
                yield
            finally:
                stop.set()
        for job in jobs:
            job.result()

    def _write(self, number, stop):
        chance = self._chances[number]
        with client_of(self._cluster, seconds=5) as client:
            while not stop.wait(0.1):
                text = chance.randbytes(chance.choice([8, 8, 8, 1500])).hex()
                with suppress(ClientError):  # it may be stored or not
                    client.publish("ana", "geral", text)
                    self.acknowledged[number].append(text)

    def wait_for_more(self, situation):
        goals = [len(texts) + 5 for texts in self.acknowledged]

        def have_written():
            return all(len(texts) >= goal for texts, goal in zip(self.acknowledged, goals, strict=True))

        wait_until(have_written, f"writes while {situation}", RECOVERY_SECONDS)


@pytest.mark.parametrize(
    "reaches_other_sites",
    [True, pytest.param(False, marks=pytest.mark.nightly("the coordinator waits for a deadline"))],
)
def test_writes_and_replication_continue_while_the_coordinators_nats_server_is_isolated(
    tmp_path, monkeypatch, reaches_other_sites
):
    """The coordinator uses another NATS server. If it reaches none, it tells the user, and gives way."""

    def link_to_own_site(link, worker, context, urls, *others):
        connect(link, worker, context, [urls[int(worker.name.removeprefix("s")) - 1]], *others)

    connect = StreamLink.__init__
    if not reaches_other_sites:
        monkeypatch.setattr(StreamLink, "__init__", link_to_own_site)
    with NatsNetwork(tmp_path) as nats, chat_in(nats.urls) as cluster, client_of(cluster) as client:
        wait_replicated(nats.urls)
        with nats.isolated(nats.node_of_coordinator()):
            client.publish("ana", "geral", "still here")
            if reaches_other_sites:
                assert history_of_every_server(cluster) == ["still here"]
            else:
                wait_until(lambda: "stream_silent" in announced_problems(cluster), "the notice", RECOVERY_SECONDS)
        assert history_of_every_server(cluster) == ["still here"]
        assert announced_problems(cluster) <= HARMLESS_PROBLEMS


@pytest.mark.parametrize(
    "temporary_faults",
    [
        (),
        pytest.param(
            TEMPORARY_FAULTS, marks=pytest.mark.nightly("each may cause an election of NATS; CI has the kill")
        ),
    ],
    ids=["kill", "every fault"],
)
@pytest.mark.parametrize("seed", range(repetitions(1)))
def test_faults_of_one_nats_server_at_a_time_lose_nothing_and_do_not_stop_writes(tmp_path, seed, temporary_faults):
    chance = random.Random(seed)
    # A kill comes last, because after a restart NATS 2.10 sometimes leaves the server out of the stream.
    faults = [*chance.sample(temporary_faults, len(temporary_faults)), "killed"]
    with NatsNetwork(tmp_path) as nats, chat_in(nats.urls) as cluster:
        writers = Writers(cluster, seed)
        for fault in faults:
            leader = int(wait_replicated(nats.urls).removeprefix("n"))
            node = chance.choice([leader, nats.node_of_coordinator(), chance.choice(NODES)])
            with ExitStack() as lasting_fault:
                with writers.writing():
                    writers.wait_for_more("NATS is healthy")
                    lasting_fault.enter_context(getattr(nats, fault)(node))
                    writers.wait_for_more(f"n{node} is {fault}")
                history = history_of_every_server(cluster)
            assert len(set(history)) == len(history)
            for texts in writers.acknowledged:
                assert [text for text in history if text in texts] == texts
        assert announced_problems(cluster) <= HARMLESS_PROBLEMS


def paste_at_once(cluster, count):
    """Let each of `count` clients send 4 kB; return the texts."""
    texts = [random.Random(number).randbytes(2000).hex() for number in range(count)]

    def paste(text):
        with client_of(cluster) as client:
            client.publish("ana", "geral", text)

    with ThreadPoolExecutor(count) as pool:
        list(pool.map(paste, texts))
    return texts


@pytest.mark.parametrize(
    ("bits_per_second", "count"),
    [(3_000_000, 30), pytest.param(250_000, 4, marks=pytest.mark.nightly("CI has a faster link"))],
)
def test_slow_link_to_nats_causes_little_duplicate_traffic(tmp_path, bits_per_second, count):
    with Nats(tmp_path) as nats, Link(nats.port) as link, chat_in([link.url]) as cluster:
        link.bits_per_second, link.forwarded_bytes = bits_per_second, 0
        texts = paste_at_once(cluster, count)
        needed_bytes = 4 * sum(map(len, texts))  # one append, and three servers read it
        assert link.forwarded_bytes < 1.5 * needed_bytes
        assert sorted(history_of_every_server(cluster)) == sorted(texts)


def test_appends_respect_the_max_payload_of_the_nats_server(tmp_path):
    with Nats(tmp_path, "max_payload: 6000") as nats, chat_in([nats.url]) as cluster:
        texts = paste_at_once(cluster, 20)
        assert sorted(history_of_every_server(cluster)) == sorted(texts)
        assert announced_problems(cluster) == set()


def test_large_nats_message_on_a_slow_link_is_fetched_without_timing_out(tmp_path, monkeypatch):
    async def fetch(nats, link, body):
        direct, slow = await nats_api.connect([nats.url]), await nats_api.connect([link.url])
        try:
            await nats_api.create(direct.jetstream(), "log")
            await direct.jetstream().publish("log", body)
            return await nats_api.fetch(slow.jetstream(timeout=0.1), "log", after=0, count=1)
        finally:
            await nats_api.close(direct)
            await nats_api.close(slow)

    monkeypatch.setattr(nats_client, "SILENCE_SECONDS", 1.0)
    body = bytes(300_000)
    with Nats(tmp_path) as nats, Link(nats.port) as link:
        link.bits_per_second = 1_500_000
        assert asyncio.run(fetch(nats, link, body)) == [body]
