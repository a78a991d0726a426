"""Output that is blocked, closed or slow delays neither the cluster nor its stop, and no line is lost in silence."""

import os
import re
import threading

import pytest

from coreto.faults.roles import Kill
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.program.standard_streams import OutputQueue
from coreto.prompt.captured_output import KEPT_MAX, CapturedOutput
from tests.support.plain import PlainClient
from tests.support.ports import free_base_port
from tests.support.waiting import wait_until
from tests.support.windowed import Windowed

pytestmark = pytest.mark.processes

with_terminal = pytest.mark.skipif(os.name != "posix", reason="Windows has no pseudo-terminals")
LINES = [b"%999d\n" % number for number in range(2000)]
"""More than a pipe and the queue hold together."""


@pytest.fixture
def piped():
    """A queue to a pipe, the other end of the pipe, and what the queue reports."""
    reading, writing = os.pipe()
    with os.fdopen(reading, "rb") as reader, os.fdopen(writing, "wb", buffering=0) as file:
        said = []
        queue = OutputQueue("stdout", file, said.append)
        yield queue, reader, said
        reader.close()
        queue.close(waits=True)


def test_number_of_dropped_output_lines_is_reported_when_the_reader_resumes(piped):
    queue, reader, said = piped
    for line in LINES:
        queue.offer(line)
    read = []
    reading = threading.Thread(target=lambda: read.extend(iter(reader.readline, b"end\n")), daemon=True)
    reading.start()
    wait_until(lambda: said, "the count")
    queue.offer(b"end\n")
    reading.join()
    assert read == LINES[: len(read)]
    assert re.findall(r"\d+", *said) == [str(len(LINES) - len(read))]


def test_writing_data_to_a_slow_pipe_blocks_and_drops_nothing(piped):
    queue, reader, said = piped
    writing = threading.Thread(target=lambda: list(map(queue.write, LINES)), daemon=True)
    writing.start()
    writing.join(0.2)
    assert writing.is_alive()
    assert [reader.readline() for _line in LINES] == LINES
    writing.join()
    assert said == []


def test_closed_pipe_raises_for_data_output_but_only_warns_once_for_event_output(piped):
    queue, reader, said = piped
    reader.close()
    queue.offer(b"one\n")
    queue.offer(b"two\n")
    with pytest.raises(OSError):
        queue.write(b"three\n")
    assert len(said) == 1


def test_captured_output_reports_how_many_lines_were_dropped():
    captured = CapturedOutput()
    captured.write("line\n" * (KEPT_MAX + 7))
    assert captured.take()[0].endswith(": 7.")
    assert captured.take() == []


@with_terminal
@pytest.mark.parametrize(
    ("flags", "trouble"),
    [
        (["--no-repl"], Windowed.pause_output),
        (["--no-repl", "--events-json"], Windowed.pause_output),
        (["--no-repl"], Windowed.close_window),
        (["--user", "ana"], Windowed.pause_output),
    ],
)
def test_cluster_fails_over_and_stops_after_losing_its_terminal(tmp_path, context, flags, trouble):
    with Windowed(tmp_path, "up", "--data", tmp_path / "data", "--base-port", free_base_port(), *flags) as up:
        up.sees("in your browser")
        assert not re.search(r"…\d", up.shown), "an event shares the line of `Starting …`"
        up.types("/help")
        trouble(up)
        control = ControlClient(tmp_path / "data" / "control.json")
        control.ask(Kill("s3"))
        with PlainClient(context, control.info()["broker"]) as client:
            wait_until(lambda: client.ask("login", user="bia")["status"] == "sucesso", "a write")
        up.process.terminate()
        assert up.wait() == 0


@with_terminal
@pytest.mark.parametrize("flags", [["--plain"], []])
def test_prompt_exits_normally_when_its_terminal_closes(tmp_path, flags):
    with Windowed(tmp_path, "up", "--transport", "inproc", "--servers", 1, "--user", "ana", *flags) as up:
        up.sees("You are in geral")
        up.close_window()
        assert up.wait() == 0
