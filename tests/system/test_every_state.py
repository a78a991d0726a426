"""Every command of the prompt, in every state of a real cluster. With `-s`, each answer is printed with its time."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, nullcontext

import pytest
from msgspec.structs import replace
from prompt_toolkit.input import create_pipe_input

from coreto.cli.launch.role_options import secret_file
from coreto.cli.operate.find_cluster import teacher_chat
from coreto.commands.errors import FAILURES
from coreto.commands.handlers import COMMANDS
from coreto.commands.interpreter.execute import execute
from coreto.commands.interpreter.execution_lanes import Lanes
from coreto.commands.interpreter.parse import lane_of
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.key_file import own_secret
from coreto.output.render import render
from tests.commands.fake_screen import Person, Screen, wait_for
from tests.support.running import plan, running
from tests.support.variants import marked
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

STATES = {
    "healthy": ("", "^The chat works: 3 of 3"),
    "no reference": ("reference", "The reference is not responding"),
    "no broker": ("broker", "The broker is not responding"),
    "no proxy": ("proxy", "The proxy is not responding"),
    "no majority": ("s2,s3", "no quorum"),
    "all down": ("s1,s2,s3,reference,broker,proxy", "No server is running here"),
    "a write waiting": ("s1,s2,s3", "No server is running here"),
}
"""What is killed, and what /status must say then."""
SECONDS = 60.0
CTRL_C, CTRL_D = "\x03", "\x04"


@contextmanager
def prompt_of(cluster):
    with closing(teacher_chat(cluster.folder, cluster.info(), cluster.context)) as chat:
        session = ChatSession(chat, Mode.TERMINAL)
        session.attach(ControlClient(cluster.folder.control))
        for line in ("/login ana", "/join geral"):
            execute(session, line)
        session.refresh()
        chat.serve_person()
        yield session


def answer(session, line):
    try:
        return " ".join(render(execute(session, line)))
    except FAILURES as error:
        return f"! {error}"


def type_in_lanes(session, line, is_behind_a_write):
    session.refresh()
    # A queued command must not begin with the admin client, whose time limit would add to that of the write.
    is_queued = is_behind_a_write and lane_of(line) == "chat"
    with closing(Lanes()) as lanes, session.chat._admin_lock if is_queued else nullcontext():
        if is_behind_a_write:
            lanes.submit("oi", lambda: answer(session, "oi"))
        began = time.monotonic()
        text = lanes.submit(line, lambda: answer(session, line)).result(SECONDS)
        print(f"{time.monotonic() - began:4.1f} s {line}: {' '.join(text.split())[:200]}\n", end="")
    return text


def press_ctrl_c(session, is_down):
    with create_pipe_input() as keys:
        person = Person(keys, Screen(200), session)
        try:
            person.types("oi\r/election\r" if is_down else "")
            person.sees("waiting for the servers" if is_down else "ana>")
            if is_down:  # a command is shown above the status line once it has begun
                wait_for(lambda: re.search("(?s)/election.*waiting for the", person.screen.text()), person.screen)
            person.types(CTRL_C)
            person.sees("You stopped waiting" if is_down else "Press Ctrl-D")
        finally:
            person.types(CTRL_D)
            person.leaves()


@pytest.mark.parametrize(
    "state",
    marked(
        STATES,
        pytest.mark.nightly("CI types every command without a majority"),
        but=["no majority"],
    ),
)
def test_every_command_responds_in_every_cluster_state(state, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    killed, verdict = STATES[state]
    is_serving = "s2" not in killed
    lines = [command.example for command in COMMANDS if lane_of(command.example) != "here"] + ["/status"]
    print(f"\n=== {state}")
    with running(replace(plan(), owner=own_secret(secret_file()))) as cluster, ExitStack() as stack:
        teacher, typist = (stack.enter_context(prompt_of(cluster)) for _ in range(2))
        crowd = stack.enter_context(ExitStack())
        sessions = [crowd.enter_context(prompt_of(cluster)) for _ in lines]
        teacher.chat.login("bia")
        if killed:
            execute(teacher, f"/kill {killed}")
        wait_until(lambda: teacher.refresh() or re.search(verdict, answer(teacher, "/status")), verdict, SECONDS)
        with ThreadPoolExecutor(len(lines)) as pool:
            answers = dict(
                zip(
                    lines,
                    pool.map(type_in_lanes, sessions, lines, [state == "a write waiting"] * len(lines)),
                    strict=True,
                )
            )
        crowd.close()  # the terminal's `select` needs low file numbers
        press_ctrl_c(typist, is_down="s1" in killed)
        for line in (
            command.example for command in COMMANDS if command.example not in lines
        ):  # faults change the state
            began = time.monotonic()
            answers[line] = answer(teacher, line)
            print(f"{time.monotonic() - began:4.1f} s {line}: {' '.join(answers[line].split())[:200]}")
    assert not [line for line, text in answers.items() if re.search("^!.*--(reference|host|broker)", text)]
    for line in ("/servers", "/members", "/clocks", "/top") if is_serving else ():
        assert all(name in answers[line] for name in ("s1", "s2", "s3")), answers[line]
    for line in ("/clocks", "/top") if "s1" in killed else ():
        assert verdict in answers[line]
    for line in (line for line in answers if line.startswith(("/history", "/search", "/users"))):
        assert "stored" not in answers[line]
