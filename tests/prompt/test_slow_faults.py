"""At a terminal, a cure does not wait until a slow server has confirmed a fault."""

import re
import threading
from contextlib import closing

import pytest
from prompt_toolkit.input import create_pipe_input

from coreto.client.chat import NetworkChat
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.admin.control_client import ControlClient
from coreto.roles.storage_faults import StorageFaults
from tests.commands.fake_screen import Person, Screen
from tests.support.running import plan, running
from tests.support.waiting import STATE_SECONDS


@pytest.mark.processes
def test_help_and_heal_commands_run_while_a_pause_command_waits_for_a_slow_disk(monkeypatch):
    monkeypatch.setattr("coreto.launcher.admin.injector.COMMAND_TIMEOUT", 0.2)
    is_writing, delay_write = threading.Event(), StorageFaults._delay_write
    monkeypatch.setattr(StorageFaults, "_delay_write", lambda disk: is_writing.set() or delay_write(disk))
    with running(plan(servers=3)) as cluster, create_pipe_input() as keys:
        control = ControlClient(cluster.folder.control)
        addresses = {role: control.info()[role] for role in ("broker", "proxy", "reference")}
        with closing(NetworkChat(**addresses)) as chat:
            session = ChatSession(chat, Mode.TERMINAL)
            session.attach(control)
            ana = Person(keys, Screen(200), session, "/login ana", "/join geral")
            try:
                ana.types("/slow-disk s1 10s\roi\r")
                assert is_writing.wait(STATE_SECONDS)
                ana.sees("✓ <ana> oi")
                ana.types("/pause s1\r/help\r/heal\r/resume s1\r")
            finally:
                ana.types("/slow-disk s1 0\r/quit\r")
                ana.leaves()
    screen = ana.screen.text()
    before_answer, answer, _rest = screen.partition("A later command ended the pause on s1.")
    assert answer, screen
    assert re.findall(r"^ana> /(\S+)", before_answer, re.MULTILINE)[1:5] == ["pause", "help", "heal", "resume"], screen
