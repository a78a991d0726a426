"""Signals end a program normally."""

import lzma
import os
import signal
import subprocess
import sys
import threading

import pytest

from tests.compatibility.released_files import FILES, ran
from tests.support.cluster import Cluster
from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.waiting import STATE_SECONDS

pytestmark = [pytest.mark.processes, pytest.mark.skipif(os.name != "posix", reason="these signals are POSIX")]


@pytest.fixture
def heard():
    """Let child processes receive every signal, even if the tests were started with `nohup`."""
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield
    signal.signal(signal.SIGHUP, before)


@pytest.mark.usefixtures("heard")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_cluster_stops_normally_after_a_signal_or_a_closed_terminal(number, tmp_path):
    with Cluster(tmp_path, "--ephemeral") as cluster:
        assert cluster.end(number) == 0
        assert cluster.warnings() == []


def test_program_that_ignores_sighup_survives_its_terminal_closing():
    code = (
        "import os, signal; signal.signal(signal.SIGHUP, signal.SIG_IGN); "
        "from coreto.launcher.program.signals import install; install(); "
        "os.kill(os.getpid(), signal.SIGHUP); print('lives')"
    )
    finished = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert finished.stdout == "lives\n"


def test_embedded_command_does_not_change_the_hosts_handlers_or_streams(run_cli, tmp_path):
    def state():
        handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)]
        return handlers, threading.excepthook, sys.unraisablehook, sys.stdin, sys.stdout, sys.stderr

    before = state()
    assert run_cli("chat", "--script", tmp_path / "missing").returncode == 1
    assert state() == before


def status_of(code):
    """Run a program that installs our signal handlers and then executes this code; return how it ends."""
    begin = "import os, signal\nfrom coreto.launcher.program import signals, stop_request\nsignals.install()\n"
    return subprocess.run([sys.executable, "-c", begin + code], timeout=STATE_SECONDS, check=False).returncode


STEPS = """
class Dying:
    def __del__(self):
        signal.raise_signal(signal.SIGTERM)

def interrupt():
    signal.raise_signal(signal.SIGINT)

for step in {steps!r}:
    try:
        eval(step)()
        print(step)
    except stop_request.StopRequested:
        print(step, "raises")
"""


@pytest.mark.parametrize(
    "story",
    [
        "interrupt, interrupt, stop_request.wait raises",
        "Dying, stop_request.check raises",
        "signals.interrupt_on_signal, interrupt raises, interrupt",
        "interrupt, signals.interrupt_on_signal raises, interrupt",
        "signals.interrupt_on_signal, Dying, interrupt raises",
        "signals.interrupt_on_signal, signals.stop_interrupting, interrupt, stop_request.check raises",
    ],
)
def test_signal_raises_an_exception_only_inside_interruptible_sections(story, capfd):
    expected = story.split(", ")
    assert status_of(STEPS.format(steps=[step.removesuffix(" raises") for step in expected])) == 0
    output = capfd.readouterr()
    assert (output.out.splitlines(), output.err) == (expected, "")


@pytest.mark.parametrize(("requests", "status"), [(1, 0), (2, 128 + signal.SIGINT)])
def test_second_signal_ends_a_shutdown_that_takes_too_long(requests, status):
    code = "signals.STOP_SECONDS = -1.0\n" + "signal.raise_signal(signal.SIGINT)\n" * requests
    assert status_of(code) == status


@pytest.mark.usefixtures("heard")
def test_hung_shutdown_is_aborted_soon_after_the_terminal_closes():
    code = "signals.CLOSED_WINDOW_SECONDS = 1\nsignal.raise_signal(signal.SIGHUP)\nsignals.ignore()\nsignal.pause()\n"
    assert status_of(code) == -signal.SIGALRM


LAST = """
class Last:
    def __del__(self, kill=os.kill, me=os.getpid(), number=signal.SIGTERM):
        kill(me, number)

last = Last()
"""


@pytest.mark.parametrize(("told", "status"), [("signals.ignore()", 3), ("", -signal.SIGTERM)])
def test_signal_while_python_exits_does_not_change_the_exit_status(told, status):
    """At this point Python has restored the default handlers, which would change the exit status."""
    assert status_of(f"{LAST}\n{told}\nraise SystemExit(3)") == status


# Before the language is known.


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_during_startup_stops_the_program_without_output(number):
    code = f"""
import builtins, os
loaded = builtins.__import__

def load(name, *rest, **named):
    if name == "coreto.cli":
        os.kill(os.getpid(), {int(number)})
    return loaded(name, *rest, **named)

builtins.__import__ = load
from coreto.__main__ import program
program()
"""
    ended = subprocess.run([sys.executable, "-c", code, "up"], capture_output=True, timeout=STATE_SECONDS, check=False)
    assert (ended.returncode, ended.stdout, ended.stderr) == (128 + signal.SIGINT, b"", b"")


# During a wait.

SIGNAL_BESIDE = """
import signal, sys, threading, time, traceback
from coreto.__main__ import program

def beside(main, reader):
    while reader not in [frame.name for frame in traceback.extract_stack(sys._current_frames()[main])]:
        time.sleep(0.05)
    time.sleep(0.2)
    # A signal that another thread takes interrupts no read, like one that comes just before the read.
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)

threading.Thread(target=beside, args=(threading.get_ident(), sys.argv.pop(1)), daemon=True).start()
program()
"""
"""Runs the program, and signals it once it waits in the function that the first argument names."""


@pytest.mark.parametrize(
    ("opened", "typed", "reader"),
    [("pipe", b"", "prepare_input"), ("pipe", b"/help\n", "_read_lines"), ("terminal", b"/plain\r", "_read_lines")],
    ids=["first line", "next line", "after the full prompt"],
)
def test_signal_between_reads_stops_the_plain_prompt(opened, typed, reader, tmp_path):
    ours, its = os.openpty() if opened == "terminal" else reversed(os.pipe())
    os.write(ours, typed)
    up = ["up", "--data", tmp_path, "--servers", "1", "--transport", "inproc", "--user", "ana"]
    (tmp_path / "history").write_text("")
    output = its if opened == "terminal" else subprocess.DEVNULL
    settings = {**environment(), "TERM": "xterm"}
    command = [sys.executable, "-c", SIGNAL_BESIDE, reader, *up]
    try:
        ended = subprocess.run(command, stdin=its, stdout=output, env=settings, timeout=END_SECONDS, check=False)
    finally:
        os.close(ours)
        os.close(its)
    assert ended.returncode == 0


def test_unbuffered_output_is_complete_after_a_suspension_mid_write(tmp_path):
    journal = tmp_path / "journal.jsonl"
    journal.write_bytes(lzma.decompress((FILES / "journal-048bf916.jsonl.xz").read_bytes()))
    export, settings = ("export", "lines", journal), environment() | {"PYTHONUNBUFFERED": "1"}
    with subprocess.Popen([*COMMAND, *export], stdout=subprocess.PIPE, bufsize=0, env=settings) as process:
        beginning = process.stdout.read(1)  # the rest is more than a pipe holds
        process.send_signal(signal.SIGSTOP)
        os.waitpid(process.pid, os.WUNTRACED)
        process.send_signal(signal.SIGCONT)
        assert len((beginning + process.stdout.read()).decode()) == len(ran(*export))
