"""What students can do to others in a class, as docs/en/security.md says: each attempt is made at every entrance.

Every address of the loopback network stands for a machine.
"""

import secrets
import subprocess
import sys
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

import msgpack
import pytest
import zmq

from coreto.cli.launch.role_options import own_routing_id, secret_file
from coreto.client.client import Client
from coreto.client.direct_requests import ask_direct
from coreto.client.errors import RefusedError
from coreto.faults.roles import Kill
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.config import addresses as ports
from coreto.launcher.data.key_file import own_key, own_secret
from coreto.net.owner_secret import OWNER_ID_PREFIX
from coreto.net.sockets import end_context, make_context
from coreto.wire.limits import FRAME_BYTES_CLIENT
from tests.support.cluster import Cluster
from tests.support.in_process import run_here
from tests.support.plain import PlainClient
from tests.support.program import run
from tests.support.sockets import free_address
from tests.support.systems import needs_loopback_addresses
from tests.support.waiting import wait_until

ANAS, BIAS = "127.0.0.23", "127.0.0.24"
FLOOD, BURST = 800, 20
"""Messages of one machine, four times as many as it may send at once; and those of each connection, which are as many
as one may send at once."""
OI = {"channel": "geral", "message": "oi"}
OPEN = ("--listen", "0.0.0.0", "--advertise", "127.0.0.1")
ENTRANCES = {"broker": OPEN, "server": OPEN, "server without a key": ("--client-rate", "25")}
AT_THE_BROKER = pytest.mark.parametrize("cluster", ["broker"], indirect=True)
WITH_A_KEY = pytest.mark.parametrize("cluster", ["broker", "server"], indirect=True)

pytestmark = needs_loopback_addresses


class Lesson:
    """A teacher who types, and students with programs of their own."""

    def __init__(self, cluster, stack):
        self.cluster = cluster
        self.context = make_context()
        stack.callback(end_context, self.context)
        self._stack = stack
        self.teacher = self.client(own_routing_id)

    def client(self, name):
        """Return our own client, which finds the entrance by itself."""
        broker, reference = self.cluster.broker, self.cluster.reference
        return self._stack.enter_context(Client(broker, context=self.context, name=name, reference=reference))

    def decide(self, action, **data):
        """Send a decision from a window of the teacher."""
        return self.teacher.ask("moderate", action=action, **data)

    def type(self, *line):
        """Type a command on the teacher's machine."""
        finished = run_here("exec", "--data", self.cluster.ready["data"], "--lang", "en", *line)
        return finished.stdout + finished.stderr

    def student(self, machine, address=""):
        """Return a client that connects from this machine to the entrance, or to another address."""
        place = (address or self.cluster.entrance).removeprefix("tcp://")
        return self._stack.enter_context(closing(PlainClient(self.context, f"tcp://{machine}:0;{place}")))


@pytest.fixture(scope="module", params=ENTRANCES)
def cluster(request, tmp_path_factory):
    """A cluster whose `entrance` is its broker, or its server after the broker has died."""
    folder = tmp_path_factory.mktemp("class")
    with Cluster(folder, "--data", folder / "data", "--servers", "1", *ENTRANCES[request.param]) as running:
        running.entrance = running.broker
        if request.param != "broker":
            ControlClient(folder / "data" / "control.json").ask(Kill("broker"))
            running.entrance = running.servers[0].address
        yield running
        assert running.end() == 0


@pytest.fixture
def lesson(cluster):
    with ExitStack() as stack:
        made = Lesson(cluster, stack)
        with closing(PlainClient(made.context, cluster.entrance)) as first:
            for user in ("ana", "bia"):
                first.write("login", user=user)
            first.ask("channel", channel="geral")
        yield made
        made.decide("open")
        made.decide("slow", number=0)
        made.decide("unmute", user="ana")


def test_only_the_teacher_can_write_in_a_closed_class(lesson):
    assert "only you can write" in lesson.type("class", "close")
    ana = lesson.student(ANAS)
    assert ana.ask("publish", user="ana", **OI)["rule"] == "class_closed"
    server = lesson.student(ANAS, lesson.cluster.servers[0].address)
    assert server.ask("publish", user="ana", **OI)["rule"] == "class_closed", "at the port of a server"
    assert "as message" in lesson.type("--user", "prof", "publish geral silêncio")
    assert ana.write("history", channel="geral")["messages"], "reading goes on"


def test_muted_student_cannot_come_back_under_another_name(lesson):
    ana, bia = lesson.student(ANAS), lesson.student(BIAS)
    ana.write("publish", user="ana", **OI)
    assert lesson.decide("mute", user="ana")["machine"] == ANAS
    assert f"ana ({ANAS})" in lesson.type("class")
    assert ana.ask("login", user="outra")["rule"] == "muted"
    assert lesson.student(ANAS).ask("publish", user="bia", **OI)["rule"] == "muted", "through a new connection"
    bia.write("publish", user="bia", **OI)


@pytest.mark.parametrize("is_direct", [False, True])
def test_muting_by_machine_works_even_if_rate_limiting_is_disabled(new_cluster, is_direct):
    flags = ("--servers", "1", *OPEN, "--client-rate", "0")
    with new_cluster("--ephemeral", *flags) as unlimited, ExitStack() as stack:
        unlimited.entrance = unlimited.servers[0].address if is_direct else unlimited.broker
        lesson = Lesson(unlimited, stack)
        ana = lesson.student(ANAS)
        ana.write("login", user="ana")
        ana.write("channel", channel="geral")
        ana.write("publish", user="ana", **OI)
        assert lesson.decide("mute", user="ana")["machine"] == ANAS
        assert ana.ask("login", user="outra")["rule"] == "muted"
        lesson.student(BIAS).write("login", user="bia")


def test_teacher_can_reserve_their_own_name_by_muting_it(lesson):
    lesson.teacher.login("ana")
    lesson.decide("mute", user="ana")
    assert lesson.student(ANAS).ask("publish", user="ana", **OI)["rule"] == "muted"
    lesson.teacher.publish("ana", "geral", "oi")


def test_slow_mode_cannot_be_avoided_with_more_connections_or_names(lesson):
    lesson.decide("slow", number=60)
    lesson.student(ANAS).write("publish", user="ana", **OI)
    for user in ("ana", "bia"):
        assert lesson.student(ANAS).ask("publish", user=user, **OI)["rule"] == "slow_mode"
    lesson.student(BIAS).write("publish", user="bia", **OI)


def test_hidden_message_is_gone_for_every_reader(lesson):
    ana = lesson.student(ANAS)
    ana.write("publish", user="ana", channel="geral", message="rude")
    lesson.decide("hide", user="ana")
    assert "rude" not in [row["message"] for row in ana.write("history", channel="geral")["messages"]]


def test_students_do_not_have_the_rights_of_the_teacher(lesson):
    for address in ("", lesson.cluster.servers[0].address):
        assert lesson.student(ANAS, address).ask("moderate", action="close")["rule"] == "teacher_only"
    finished = run("chat", "--lang", "en", "--base-port", str(lesson.cluster.base_port), commands="/class close\n")
    assert "Only the teacher can do this" in finished.stderr


@WITH_A_KEY
def test_students_cannot_change_the_members(lesson):
    for address in ("", lesson.cluster.servers[0].address):
        assert lesson.student(ANAS, address).ask("promote", name="x")["rule"] == "teacher_only"


def test_muting_a_web_chat_user_mutes_the_phones_own_address(lesson):
    phone = lesson.client(partial(own_secret(secret_file()).new_routing_id, "10.1.2.3"))
    phone.publish("ana", "geral", "oi")
    assert lesson.decide("mute", user="ana")["machine"] == "10.1.2.3"
    with pytest.raises(RefusedError) as caught:
        phone.publish("bia", "geral", "oi")
    assert caught.value.rule == "muted"


@AT_THE_BROKER
def test_student_has_no_teacher_rights_on_their_own_server(lesson, tmp_path):
    """Here both have the same secret, as if the student ran the server and its client under their own account."""
    code = own_key(Path(lesson.cluster.ready["data"])).code
    address = free_address()
    flags = ("--name", "mine", "--join", code, "--bind", address, "--base-port", str(lesson.cluster.base_port))
    with subprocess.Popen([sys.executable, "-m", "coreto", "server", *flags, "--data", tmp_path]) as server:
        try:
            wait_until(lambda: "mine" in lesson.teacher.status()["learners"], "the server has joined", 60)
            with Client(address, context=lesson.context, name=own_routing_id, through="broker") as student:
                assert student.login("ana")["status"] == "sucesso"
                with pytest.raises(RefusedError, match="Only the teacher"):
                    student.ask("moderate", action="close")
        finally:
            server.terminate()


def test_request_above_the_size_limit_is_not_served(lesson):
    with lesson.context.socket(zmq.DEALER) as socket, socket.get_monitor_socket(zmq.EVENT_DISCONNECTED) as closed:
        socket.connect(lesson.cluster.entrance)
        data = {"user": "grande", "padding": "x" * FRAME_BYTES_CLIENT}
        socket.send_multipart((b"", msgpack.packb({"service": "login", "data": data})))
        wait_until(lambda: socket.poll(0) or closed.poll(0), "a refusal, or the end of the connection")
        socket.disable_monitor()
    assert "grande" not in lesson.teacher.users()


def test_client_with_a_forged_id_does_not_have_the_rights_of_the_teacher(lesson):
    name = OWNER_ID_PREFIX + secrets.token_bytes(32)
    with pytest.raises(RefusedError, match="Only the teacher"):
        lesson.client(lambda: name).ask("moderate", action="close")


@WITH_A_KEY
def test_join_code_does_not_give_the_right_to_change_members(lesson):
    key = own_key(Path(lesson.cluster.ready["data"]))
    with pytest.raises(RefusedError, match="Only the teacher"):
        ask_direct(lesson.context, lesson.cluster.servers[0].address, "remove", key=key, name="s1")


@AT_THE_BROKER
def test_publishing_without_the_join_code_is_refused(lesson):
    proxy = lesson.cluster.base_port + ports.XSUB
    finished = run("pub", "--lang", "en", "--proxy", f"tcp://127.0.0.1:{proxy}", "geral", "forged")
    assert "requires the cluster key" in finished.stderr


@WITH_A_KEY
def test_any_change_of_a_server_clock_requires_the_join_code(lesson):
    server, key = lesson.cluster.servers[0], own_key(Path(lesson.cluster.ready["data"]))
    assert lesson.student(ANAS, server.address).ask("clock", adjust=1.0)["rule"] == "clock_needs_key"
    for seconds in (3600.0, -3600.0):
        ask_direct(lesson.context, server.address, "clock", key=key, adjust=seconds)


@AT_THE_BROKER
def test_teacher_keeps_their_rights_when_the_broker_restarts(lesson):
    lesson.decide("close")
    lesson.type("kill broker")
    lesson.type("restart broker")
    lesson.decide("open")
    lesson.student(ANAS).write("publish", user="ana", **OI)


def test_flood_from_many_connections_is_limited(lesson):
    place = lesson.cluster.entrance.removeprefix("tcp://")
    message = {"service": "publish", "data": {"user": "ana", "timestamp": 0.0, "clock": 1, **OI}}
    with ExitStack() as stack:
        sockets = [stack.enter_context(lesson.context.socket(zmq.DEALER)) for _ in range(FLOOD // BURST)]
        for socket in sockets:
            socket.connect(f"tcp://{ANAS}:0;{place}")
            for _ in range(BURST):
                socket.send_multipart((b"", msgpack.packb(message)))
        lesson.student(BIAS).write("publish", user="bia", **OI)
        answers = [msgpack.unpackb(socket.recv_multipart()[-1])["data"] for socket in sockets for _ in range(BURST)]
    assert any(answer.get("code") == "overloaded" for answer in answers)


def test_anybody_can_impersonate_an_unprotected_name_and_read_its_messages(lesson):
    """This remains: the course protocol has no passwords."""
    lesson.student(BIAS).write("message", src="bia", dst="ana", message="only for you")
    caio = lesson.student(ANAS)
    assert [row["message"] for row in caio.write("history", user="ana")["messages"]][-1] == "only for you"
    caio.write("publish", user="bia", **OI)


def test_impersonating_a_student_uses_up_their_slow_mode_allowance(lesson):
    """This remains possible, because anybody can write under any name."""
    caio, another = lesson.student("127.0.0.25"), lesson.student("127.0.0.26")
    caio.write("login", user="caio")
    lesson.decide("slow", number=60)
    another.write("publish", user="caio", **OI)
    assert caio.ask("publish", user="caio", **OI)["rule"] == "slow_mode"


@AT_THE_BROKER
def test_anybody_with_the_join_code_can_publish_false_messages(lesson):
    """This remains possible: the code lets servers publish."""
    code, proxy = own_key(Path(lesson.cluster.ready["data"])).code, lesson.cluster.base_port + ports.XSUB
    there = ("--proxy", f"tcp://127.0.0.1:{proxy}", "--join", code)
    assert run("pub", "--lang", "en", *there, "geral", "forged").returncode == 0
