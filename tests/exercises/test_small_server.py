"""Three small servers host a replicated chat, behind the real broker, proxy and reference."""

import itertools
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from random import Random

import pytest
import zmq

from coreto.projects.check.programs.report import CheckJob, Recipe
from coreto.projects.check.programs.runner import run_enclosed
from tests.support.exercises import OTHER_DESIGNS, SOLUTIONS, correct_programs, solution_text, starter_path
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.ports import accepts, free_base_port, free_port
from tests.support.program import PYTHON, environment, run
from tests.support.repetitions import repetitions
from tests.support.roles import Layout, Role
from tests.support.subscriber import Subscriber
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

NUMBERS = (1, 2, 3)
WORKED_SOLUTION = SOLUTIONS / "replicated_chat.py"
WRITERS = 2
REPEAT_SECONDS = 2.0
"""A writer repeats its request after this time, so that a write may be under way at two servers."""
PATIENCE_SECONDS = 90.0
CONFIRMING_ONCE = {
    "        if text in self.chat():\n            self.report(confirmed=text)\n        elif": "        if"
}
RIGHT_CHATS = {name: source for name, source in correct_programs().items() if '"replicated-chat"' in source}
RIGHT_CHATS["confirms once"] = solution_text("replicated-chat", CONFIRMING_ONCE)


@pytest.fixture(scope="module")
def layout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("roles")
    layout = Layout(folder)
    broker = ["broker", "--frontend", layout.frontend, "--foreign-servers", "--foreign-backend", layout.backend]
    commands = layout.support_arguments() | {"broker": broker}
    roles = [Role(folder, name, *arguments) for name, arguments in commands.items()]
    try:
        for role in roles:
            role.wait_said("is listening on")
        yield layout
    finally:
        for role in roles:
            role.close()


class SmallServers:
    """Three processes of the small server, with the channel `geral` and the user `ana`."""

    def __init__(self, layout, folder):
        self.context = zmq.Context()
        self.frontend = layout.frontend
        self._layout = layout
        self._folder = folder
        self._roles = {}
        self._starts = itertools.count()

    def start_all(self, file, order=NUMBERS, pause_seconds=0.0):
        self.file = file
        for number in order:
            self.start(number)
            time.sleep(pause_seconds)
        self.ask("login", user="ana")
        # A starter gets only the texts that are passed on while it is connected, so it may miss the first channel.
        for attempt in itertools.count():
            self.ask("channel", id=str(attempt), channel="geral")
            if all("geral" in self.ask("channels")["channels"] for _request in range(2 * len(NUMBERS))):
                break

    def start(self, number):
        layout = self._layout
        flags = ["--broker", layout.backend, "--proxy", layout.xsub, "--reference", layout.reference]
        command = [PYTHON, "-B", SOLUTIONS / "small_server.py", self.file, str(number), "3", *flags]
        name = f"start-{next(self._starts)}"
        role = self._roles[number] = Role(self._folder, name, "--port", free_port(), command=command, cwd=self._folder)
        wait_until(lambda: "has rank" in role.output() or role.errors(), f"server {number} runs", PATIENCE_SECONDS)

    def output(self, number):
        return self._roles[number].output() + self._roles[number].errors()

    def kill(self, number):
        self._roles[number].close()
        assert self._roles[number].errors() == ""

    def close(self):
        for role in self._roles.values():
            role.close()
        self.context.destroy(linger=0)

    def ask(self, service, **data):
        """Repeat a request until it is accepted or refused. Equal requests have the same id."""
        replies = []

        def is_decided():
            with suppress(NoAnswerError):
                replies.append(client.ask(service, **{"id": "same", **data}))
            return replies and replies[-1].get("code", "refused") in ("refused", "bad_request")

        with PlainClient(self.context, self._layout.frontend, REPEAT_SECONDS) as client:
            wait_until(is_decided, f"a reply to {service}", PATIENCE_SECONDS)
        return replies[-1]

    def publish(self, text):
        return self.ask("publish", user="ana", channel="geral", message=text)

    def history(self):
        texts = []
        while rows := self.ask("history", channel="geral", after=len(texts)).get("messages"):
            texts += [row["message"] for row in rows]
        return texts


@pytest.fixture
def servers(layout, tmp_path):
    with closing(SmallServers(layout, tmp_path)) as servers:
        yield servers


def acknowledged_while_each_server_is_killed(servers):
    """Return the texts that got their `OK`. At least two servers run at any time."""
    replies = {"first": servers.publish("first")}
    numbers = itertools.count()
    is_over = threading.Event()

    def write():
        while not is_over.is_set():
            text = f"m{next(numbers)}"
            replies[text] = servers.publish(text)
            is_over.wait(0.05)

    def wait_for_more_replies():
        count = len(replies)
        wait_until(lambda: len(replies) > count + WRITERS, "the writers go on", PATIENCE_SECONDS)

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write) for _writer in range(WRITERS)]
        try:
            wait_for_more_replies()
            for number in NUMBERS:
                servers.kill(number)
                wait_for_more_replies()
                servers.start(number)
            wait_for_more_replies()
        finally:
            is_over.set()
    for writer in writers:
        writer.result()
    return {text for text, reply in replies.items() if reply["status"] == "OK"}


def lost_and_repeated(servers):
    """Write while each server is killed. Return the acknowledged texts that are lost, and those stored twice."""
    acknowledged = acknowledged_while_each_server_is_killed(servers)
    # The server that answers a write has executed all earlier ones, but a read may briefly be behind at another.
    for turn in NUMBERS:
        servers.ask("login", user=f"last{turn}")
    histories = [servers.history() for _server in NUMBERS]
    lost = {text for history in histories for text in acknowledged - set(history)}
    return lost, {text for history in histories for text in history if history.count(text) > 1}


SLOW_START = pytest.mark.nightly("a further design, whose servers start seconds apart")


@pytest.mark.parametrize(
    ("name", "seed", "pauses"),
    [
        ("replicated-chat", 0, (0, 0)),
        *(pytest.param(name, seed, (2, 4), marks=SLOW_START) for name in RIGHT_CHATS for seed in range(repetitions(1))),
    ],
)
def test_killing_each_server_in_turn_loses_and_repeats_no_acknowledged_message(servers, tmp_path, name, seed, pauses):
    random = Random(f"{name}/{seed}")
    (tmp_path / "node.py").write_text(RIGHT_CHATS[name], "utf-8")
    servers.start_all(tmp_path / "node.py", random.sample(NUMBERS, len(NUMBERS)), random.uniform(*pauses))
    assert lost_and_repeated(servers) == (set(), set())
    assert len(servers.history()) > 5 * WRITERS
    check_every_server_answers(servers)


def check_every_server_answers(servers):
    """The broker gives requests to the servers in turn, so one that refuses breaks each series."""

    def all_are_served():
        requests = [("login", {"user": "eva"}), ("users", {})]
        with PlainClient(servers.context, servers.frontend) as client:
            return all("code" not in client.ask(service, **data) for service, data in requests for _turn in range(6))

    wait_until(all_are_served, "every server serves", PATIENCE_SECONDS)


def test_servers_keep_working_if_every_confirmation_is_lost(servers, tmp_path):
    source = re.sub(r"self.report\(confirmed=text\)", "pass", solution_text("replicated-chat"))
    (tmp_path / "node.py").write_text(source, "utf-8")
    servers.start_all(tmp_path / "node.py")
    check_every_server_answers(servers)


def test_restarted_example_servers_do_not_reconfirm_old_messages_and_flag_incompatible_data(servers):
    servers.start_all(WORKED_SOLUTION)
    servers.publish("old")
    for number in NUMBERS:
        servers.kill(number)
    for number in NUMBERS:
        servers.start(number)
    servers.publish("new")
    output = "".join(map(servers.output, NUMBERS))
    assert ("'new'" in output, "'old'" in output, "other code" in output) == (True, False, False)
    servers.kill(1)
    servers.file = OTHER_DESIGNS / "one_entry_raft.py"
    servers.start(1)
    wait_until(lambda: "delete server-*.msgpack" in servers.output(1), "the advice")
    assert "Traceback" not in servers.output(1)


def test_example_server_reports_an_unreachable_broker_proxy_and_reference(tmp_path):
    flags = [f"--{role}=tcp://127.0.0.1:{free_port()}" for role in ("broker", "proxy", "reference")]
    command = [PYTHON, "-B", SOLUTIONS / "small_server.py", WORKED_SOLUTION, "1", "3", *flags]
    with closing(Role(tmp_path, "alone", "--port", free_port(), command=command, cwd=tmp_path)) as role:
        wait_until(lambda: role.output().count("gets no answer") == 3, "three lines")
        assert re.findall(r"`coreto (\w+)", role.output()) == ["broker", "proxy", "reference"]


@pytest.mark.nightly("the script always starts six processes, and waits for their election")
def test_example_cluster_script_starts_restarts_and_stops_its_processes(tmp_path):
    base_port = free_base_port()
    command = [PYTHON, "-B", SOLUTIONS / "small_cluster.py", "--base-port", str(base_port)]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "encoding": "utf-8"}
    with subprocess.Popen(command, cwd=tmp_path, env=environment(), **pipes) as script:

        def type_and_await(line, *beginnings):
            print(line, file=script.stdin, flush=True)
            awaited = set(beginnings)
            while awaited:
                printed = next(script.stdout)
                awaited = {beginning for beginning in awaited if not printed.startswith(beginning)}

        type_and_await("help", *(f"server {number}  | server-{number} has rank" for number in NUMBERS))
        type_and_await("stop 2", "server 2  | has ended")
        type_and_await("start 2", "server 2  | server-2 has rank")
        finished = run("chat", "--base-port", str(base_port), commands="/login bia\n/join nova\nolá\n")
        assert finished.returncode == 0, finished.stderr
        script.communicate("quit\n")
    assert script.returncode == 0
    assert not any(map(accepts, (base_port + offset for offset in (*range(6), 31, 32, 33))))


@pytest.mark.nightly("the text is lost only once three real servers have been killed and restarted")
def test_starter_loses_an_acknowledged_message_when_servers_are_killed_in_turn(servers):
    servers.start_all(starter_path("replicated-chat"))
    lost, _repeated = lost_and_repeated(servers)
    assert lost & {"first", "m0", "m1"}  # a server may repeat one of them to a node that has restarted


def test_write_that_is_repeated_at_every_server_is_stored_and_published_once(servers, layout):
    servers.start_all(WORKED_SOLUTION)
    with PlainClient(servers.context, layout.frontend) as client:
        subscriber = Subscriber(servers.context, layout.xpub, "geral").tune_in(client)
    with subscriber:
        assert [servers.publish("oi")["seq"] for _server in NUMBERS] == [1, 1, 1]
        for turn in NUMBERS:  # each server publishes in order, so a repetition would arrive before these
            servers.publish(f"end{turn}")
        heard = [publication.body["data"]["message"] for publication in subscriber.wait_for(4)]
    assert sorted(heard) == sorted(servers.history()) == ["end1", "end2", "end3", "oi"]
    for service, data in (("history", {"channel": []}), ("history", {"channel": "geral", "after": "x"}), ("login", {})):
        assert servers.ask(service, **data)["code"] == "bad_request"


def test_prompt_creates_a_channel_writes_and_reads_the_history(servers, layout):
    servers.start_all(WORKED_SOLUTION)
    flags = ["--broker", layout.frontend, "--proxy-sub", layout.xpub, "--reference", layout.reference]
    commands = "/login bia\n/join nova\nolá\n/message ana só você\n/history nova\n/history @ana\n/status\n"
    finished = run("chat", *flags, commands=commands)
    assert finished.returncode == 0, finished.stderr
    for line in ("You are in nova, a new channel.", "nova <bia> olá", "[direct] bia → ana só você"):
        assert finished.stdout.count(line) == 1, finished.stdout
    assert "no service" not in finished.stdout + finished.stderr
    refused = run("chat", *flags, commands="/login bia\n/message ninguem oi\n/login servers\n")
    for sentence in ("There is no user 'ninguem'", "The name 'servers' is reserved"):
        assert sentence in refused.stderr


@pytest.mark.nightly("the check has no short form: its rules wait for real timeouts of three servers")
@pytest.mark.namespaces
@pytest.mark.timeout(600)
def test_example_server_passes_every_server_check(tmp_path):
    shutil.copytree(SOLUTIONS, tmp_path / "manual/exercises")
    chapter = (SOLUTIONS.parent / "en/exercises/small-server.md").read_text("utf-8")
    words = chapter.partition("coreto check server --copies 3 -- python ")[2].partition("\n")[0].split()
    report = run_enclosed(CheckJob("server", Recipe((str(PYTHON), *words), str(tmp_path)), copies=3))
    results = {verdict.rule: (verdict.result, verdict.cause) for verdict in report.verdicts}
    assert results == {f"S{number}": ("ok", "") for number in range(1, 14)}
