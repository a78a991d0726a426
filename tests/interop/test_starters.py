"""The starters of docs/protocol: clients in one channel of a running cluster, and servers behind our broker."""

import os
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import cache, partial
from pathlib import Path

import msgpack
import pytest
import zmq

from coreto.net.sockets import bound_socket
from coreto.projects.check.programs.report import CheckJob, Recipe
from coreto.projects.check.programs.runner import run_enclosed
from tests.interop.jvm import JAVA_OPTIONS, JAVAC_OPTIONS
from tests.projects.check.specimens import WORDS
from tests.support.cluster import Cluster
from tests.support.plain import PlainClient
from tests.support.program import END_SECONDS, environment
from tests.support.roles import ProcessCluster, Role
from tests.support.sockets import free_address
from tests.support.subscriber import PROBE_CHANNEL, Subscriber
from tests.support.variants import marked
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

FOLDER = Path(__file__).parents[2] / "docs/protocol/starters"
NODE_MODULES = Path(__file__).parent / "node/node_modules"
LINES_MAX = 150
HEARD_SECONDS = 20.0
"""A client may fetch a missed first message only after five seconds without a publication."""


Commands = Callable[[str, str], list[str | Path]]
"""Returns how a starter is run: its language, and `client` or `server`."""


class Talker:
    """A running starter: lines in, lines out."""

    def __init__(self, command: list[str | Path], *words: str) -> None:
        self.lines: list[str] = []
        self._process = subprocess.Popen(
            [*command, *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            encoding="utf-8",
            env=environment(),
        )
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def say(self, line: str) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(f"{line}\n")
        self._process.stdin.flush()

    def hears(self, line: str) -> None:
        wait_until(lambda: line in self.lines, f"{line!r} is printed, not only {self.lines}", HEARD_SECONDS)

    def end(self) -> int:
        """Close its input and return how it ended."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        try:
            return self._process.wait(END_SECONDS)
        finally:
            self._process.kill()
            self._process.wait()
            self._reader.join()
            assert self._process.stdout is not None
            self._process.stdout.close()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            self.lines.append(line.removesuffix("\n"))


KINDS = ["python", "node", "go", "c", "java"]
SECOND_PAIR = pytest.mark.nightly("a second pair of these languages")
PAIRS = [
    ("python", "node"),
    pytest.param("node", "python", marks=SECOND_PAIR),
    ("go", "c"),
    pytest.param("c", "java", marks=SECOND_PAIR),
    ("java", "go"),
]


def made(kind: str, part: str, folder: Path) -> list[str | Path]:
    """Build a starter as its first lines say, and return how to run it."""
    source = FOLDER / kind
    program, environ = folder / f"{kind}-{part}", dict(os.environ)
    command: list[str | Path]
    if kind == "c":
        command = ["cc", "-Wall", "-Wextra", "-Werror", source / f"{part}.c", "-o", program, "-lzmq", "-lmsgpackc"]
    elif kind == "go":
        environ |= {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": str(folder / "go")}
        command = ["go", "build", "-o", program, source / f"{part}.go", source / "course.go"]
    else:
        path = "/usr/share/java/jeromq.jar:/usr/share/java/*"  # jzmq, if installed, has classes of the same names
        files = sorted(source.glob("*.java"))
        command = ["javac", *JAVAC_OPTIONS, "-encoding", "UTF-8", "-cp", path, "-d", program, *files]
    done = subprocess.run(command, env=environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"run scripts/install-interop\n{done.stderr}"
    return ["java", *JAVA_OPTIONS, "-cp", f"{path}:{program}", part.title()] if kind == "java" else [program]


@pytest.fixture(scope="module")
def commands(tmp_path_factory: pytest.TempPathFactory) -> Commands:
    """Builds starters when they are needed."""
    folder = tmp_path_factory.mktemp("starter")

    @cache
    def command(kind: str, part: str) -> list[str | Path]:
        return scripts(folder, part)[kind] if kind in ("python", "node") else made(kind, part, folder)

    return command


def scripts(folder: Path, part: str) -> dict[str, list[str | Path]]:
    """How the starters are run that need no compiler; Node finds libraries only in folders above the script."""
    node = shutil.which("node")
    assert node, "node was not found: install Node.js 26 or newer, then run scripts/test"
    assert NODE_MODULES.is_dir(), "the libraries for Node are missing: run scripts/test"
    if not (folder / "node_modules").exists():
        (folder / "node_modules").symlink_to(NODE_MODULES, target_is_directory=True)
    script = folder / f"{part}.mjs"
    shutil.copyfile(FOLDER / f"{part}.mjs", script)
    return {"node": [node, script], "python": [sys.executable, FOLDER / f"{part}.py"]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Only the cluster in one process. The other files here show that a client sees no difference."""
    with Cluster(tmp_path_factory.mktemp("cluster")) as running:
        yield running
        assert running.end() == 0


@pytest.fixture
def talk(commands: Commands, cluster: Cluster) -> Iterator[Callable[..., Talker]]:
    """Starts starters; in the end each of them must stop in good order."""
    talkers: list[Talker] = []

    def start(kind: str, user: str, channel: str, proxy: str = "") -> Talker:
        talkers.append(Talker(commands(kind, "client"), user, channel, cluster.broker, proxy or cluster.proxy))
        return talkers[-1]

    yield start
    assert [talker.end() for talker in talkers] == [0] * len(talkers)


@pytest.mark.parametrize("name", ["client.py", "client.mjs", "c/client.c", "go/client.go", "java/Client.java"])
def test_starter_programs_are_short(name):
    assert len((FOLDER / name).read_text("utf-8").splitlines()) < LINES_MAX


@pytest.mark.nightly("the check waits for real timeouts in any language; tests/projects/check has Python in CI")
@pytest.mark.parametrize("part", ["client", "server"])
@pytest.mark.parametrize("kind", ["node", "go", "c", "java"])  # tests/projects/check has those in Python
def test_starter_programs_pass_coreto_check(commands, tmp_path, kind, part):
    run = (*map(str, commands(kind, part)), *WORDS[part])
    report = run_enclosed(CheckJob(part, Recipe(run, str(tmp_path))))
    assert not report.error_text
    assert {v.rule: v.cause for v in report.verdicts if v.result != "ok"} == {}


@pytest.mark.parametrize(("first", "second"), PAIRS)
def test_two_starter_clients_exchange_messages(talk, unique_name, first, second):
    channel, ana, bia = unique_name("praça"), unique_name("ana"), unique_name("bia")
    one, other = talk(first, ana, channel), talk(second, bia, channel)
    one.say("oi, pessoal")
    for talker in (one, other):
        talker.hears(f"{channel} {ana}: oi, pessoal")
    other.say(f"/message {ana} só para você")
    one.hears(f"{ana} {bia}: só para você")
    for number in range(20):
        other.say(f"mensagem {number}")
    for number in range(20):
        one.hears(f"{channel} {bia}: mensagem {number}")
    shown = [line for line in one.lines if line.startswith(f"{channel} {bia}: mensagem")]
    assert shown == [f"{channel} {bia}: mensagem {number}" for number in range(20)]
    assert not any("só para você" in line for line in other.lines)


@pytest.mark.parametrize("kind", KINDS)
def test_client_started_later_shows_earlier_messages(talk, unique_name, client, kind):
    channel, user = unique_name("praça"), unique_name("caio")
    client.write("login", user=user)
    client.write("channel", channel=channel)
    for number in range(12):
        client.write("publish", user=user, channel=channel, message=f"antes {number}")
    late = talk(kind, unique_name("dora"), channel)
    late.hears(f"{channel} {user}: antes 11")
    assert len(late.lines) == 10
    client.write("publish", user=user, channel=channel, message="agora\nem duas linhas")
    late.hears(f"{channel} {user}: agora")
    late.hears("    em duas linhas")


@pytest.mark.parametrize("kind", KINDS)
def test_starter_client_shows_an_error_for_a_message_to_an_unknown_user(talk, unique_name, kind):
    talker = talk(kind, unique_name("ana"), unique_name("praça"))
    nobody = unique_name("ninguém")
    talker.say(f"/message {nobody} oi")
    wait_until(lambda: any(line.startswith("! ") and nobody in line for line in talker.lines), "a sentence")


@pytest.mark.parametrize("kind", KINDS)
def test_malformed_publications_do_not_stop_a_client(talk, unique_name, context, kind):
    """Anybody can publish anything. Here a proxy that belongs to the test sends it."""
    channel, user, address = unique_name("praça"), unique_name("ana"), free_address()
    topic = channel.encode()
    bodies = [b"oi", b"\xc1", b"\xdd\x7f\xff\xff\xff", b"", msgpack.packb({"clock": "x", "data": {"clock": 1.5}})]
    with bound_socket(context, zmq.XPUB, [address], "--xpub") as proxy:
        talker = talk(kind, user, channel, address)
        wait_until(lambda: proxy.poll(0) and proxy.recv() == b"\1" + topic, "it has subscribed", HEARD_SECONDS)
        for frames in ([topic], [topic + b"\xff", b""], [topic, b"", b""], *([topic, body] for body in bodies)):
            proxy.send_multipart(frames)
        for line in ("um", "dois"):
            talker.say(line)
            talker.hears(f"{channel} {user}: {line}")


# Servers.


def has_rank(server):
    """Whether a server has found the reference, and serves clients."""
    return "has rank" in server.output()


def are_in_step(client):
    """Whether both servers know a channel at once that was made at one of them; the next call begins at the other."""
    channel = f"passo-{client.clock}"
    client.ask("channel", channel=channel)
    asked = [client.ask("publish", user="ana", channel=channel, message="um") for _turn in range(2)]
    return all(answer["status"] == "OK" for answer in asked)


def both_have(client, service, name):
    """Whether a name is in the lists of both servers. Each fetches missed events once a second.

    The servers answer alternately, but if one is late, the other answers in its place. So each is asked several times.
    """
    return all(name in client.ask(service)[service] for _turn in range(6))


def both_wrote(folder, name):
    return all(name.encode() in (folder / f"server-{letter}.log").read_bytes() for letter in "ab")


@pytest.mark.parametrize(
    "kind", marked(KINDS, pytest.mark.nightly("the same server in a further language"), but=["python"])
)
def test_two_starter_servers_replicate_writes_and_keep_them_after_a_restart(commands, tmp_path, context, kind):
    servers = free_address()
    with ProcessCluster(tmp_path, ()) as process_cluster:
        process_cluster.roles["broker"].end()
        places = ["--frontend", process_cluster.frontend, "--foreign-servers", "--foreign-backend", servers]
        process_cluster.start("broker", "broker", *places).wait_said("is listening on")

        def start(name):
            command = [*commands(kind, "server"), name, servers, process_cluster.xsub, process_cluster.reference]
            return Role(tmp_path, name, command=command, cwd=tmp_path)

        running = [start("server-a"), start("server-b")]
        try:
            for role in running:
                wait_until(partial(has_rank, role), f"{role.name} runs", 60.0)
            with PlainClient(context, process_cluster.frontend) as client:
                client.write("login", user="ana")
                wait_until(lambda: are_in_step(client) and are_in_step(client), "they know each other")
                client.write("channel", channel="geral")
                client.write("channel", channel=PROBE_CHANNEL)
                for service, stored in (("users", "ana"), ("channels", "geral"), ("channels", PROBE_CHANNEL)):
                    wait_until(partial(both_have, client, service, stored), f"both have {stored}")
                    # If one was slow to reach the broker, the other has given every answer so far.
                    wait_until(partial(both_wrote, tmp_path, stored), f"both wrote {stored}")
                with Subscriber(context, process_cluster.xpub, "geral").tune_in(client) as subscriber:
                    client.write("publish", user="ana", channel="geral", message="olá")
                    (heard,) = subscriber.wait_for(1)
                assert (heard.topic, heard.body["data"]["message"]) == ("geral", "olá")
                assert client.ask("dance")["status"] == "erro"
                for role in running:
                    role.close()
                running = [start("server-b")]
                wait_until(partial(has_rank, running[0]), "it is back", 60.0)
                wait_until(lambda: "ana" in client.ask("users").get("users", ()), "it serves what it has stored")
        finally:
            for role in running:
                role.close()


@pytest.mark.parametrize(
    "kind", marked(KINDS, pytest.mark.nightly("the same server in a further language"), but=["python"])
)
def test_starter_server_learns_the_coordinator_from_the_servers_topic(commands, tmp_path, context, kind):
    """Without a subscriber, ZeroMQ sends no announcement, so a capture of the system would show no election."""
    unused, reference_address, proxy_address = free_address(), free_address(), free_address()
    command = [*commands(kind, "server"), "a", unused, unused, reference_address, proxy_address]
    with (
        bound_socket(context, zmq.ROUTER, [reference_address], "--reference") as reference,
        bound_socket(context, zmq.XPUB, [proxy_address], "--xpub") as proxy,
        closing(Role(tmp_path, "a", command=command, cwd=tmp_path)) as server,
    ):
        assert proxy.poll(HEARD_SECONDS * 1000), server.errors()
        assert proxy.recv() == b"\x01servers"
        # The reference never replies, so the server can't work out the coordinator by itself.
        assert reference.poll(HEARD_SECONDS * 1000), server.errors()
        address = msgpack.unpackb(reference.recv_multipart()[-1])["data"]["address"]
        for junk in ([b"servers"], [b"servers", b"\xc1"], [b"servers", msgpack.packb({"data": {}})]):
            proxy.send_multipart(junk)
        proxy.send_multipart([b"servers", msgpack.packb({"service": "election", "data": {"coordinator": "b"}})])
        with PlainClient(context, address) as peer:
            wait_until(lambda: peer.ask("election")["coordinator"] == "b", "it follows b")


@pytest.mark.parametrize("request_count", [200, pytest.param(2000, marks=pytest.mark.nightly("more requests"))])
@pytest.mark.skipif(sys.platform != "linux", reason="finds the threads of a process in /proc")
def test_go_server_answers_while_signals_interrupt_its_threads(commands, tmp_path, context, request_count):
    """Go's runtime sends SIGURG to preempt a goroutine. A call to ZeroMQ in that thread then fails with EINTR."""
    address, over = free_address(), threading.Event()

    def interrupt():
        while not over.is_set():
            with suppress(OSError):
                for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
                    os.kill(int(thread.name), signal.SIGURG)

    with (
        ProcessCluster(tmp_path, ()) as process_cluster,
        bound_socket(context, zmq.DEALER, [address], "--backend") as broker,
    ):
        command = [*commands("go", "server"), "a", address, process_cluster.xsub, process_cluster.reference]
        with closing(Role(tmp_path, "a", command=command, cwd=tmp_path)) as server, ThreadPoolExecutor() as pool:
            wait_until(partial(broker.poll, 0, zmq.POLLOUT), "it has connected")
            pool.submit(interrupt)
            try:
                for _request in range(request_count):
                    broker.send_multipart([b"", msgpack.packb({"service": "users", "data": {}})])
                    assert broker.poll(HEARD_SECONDS * 1000), server.errors()
                    assert msgpack.unpackb(broker.recv_multipart()[1])["data"]["users"] == []
            finally:
                over.set()
