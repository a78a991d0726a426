"""The programs on the cards of the socket lessons run as they are printed."""

import re
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.support.shipped_lessons import shipped_lessons
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def programs(language):
    """Return the programs of both lessons, in the order of their cards."""
    cards = [card for lesson in shipped_lessons(language) for card in lesson.cards]
    codes = [card.shown for card in cards if card.tab == "sockets" and card.shown]
    return [program for code in codes for program in code.split("\n\n")]


CLIENT, SERVER, BROKER, WORKER, PROXY, _LAB_READER, PUBLISHER, READER = programs("en")


@pytest.fixture
def start(tmp_path):
    """Start a program, with files for addresses. Return its process, and the file with its output."""
    with ExitStack() as stack:

        def start_program(program):
            output = tmp_path / f"{hash(program)}.txt"
            command = [sys.executable, "-u", "-c", program.replace("tcp://127.0.0.1:", "ipc://")]
            file = stack.enter_context(output.open("wb"))
            process = stack.enter_context(subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=file))
            stack.callback(process.kill)
            return process, output

        yield start_program


def test_socket_lesson_shows_the_same_code_in_both_languages():
    english, portuguese = ([re.sub("#.*", "", code) for code in programs(language)] for language in ("en", "pt"))
    assert english == portuguese


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no ipc transport")
@pytest.mark.parametrize("servers", [(SERVER,), (BROKER, WORKER)], ids=["direct", "broker"])
def test_example_client_from_the_socket_lesson_gets_a_reply(start, servers):
    for program in servers:
        start(program)
    client, output = start(CLIENT)
    assert (client.wait(60), output.read_text()) == (0, "OK\n")


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no ipc transport")
def test_reader_gets_a_publication_through_the_proxy(start):
    start(PROXY)
    _reader, output = start(READER)
    publisher, _output = start(PUBLISHER)

    def has_arrived():
        publisher.stdin.write(b"anabela m2\n")  # the first ones are lost: the reader is a slow joiner
        publisher.stdin.flush()
        return "[b'anabela', b'm2']" in output.read_text()

    wait_until(has_arrived, "the publication arrives")
