"""Progress on one line, which only a terminal shows."""

from concurrent.futures import ThreadPoolExecutor
from io import StringIO

import pyte
import pytest

from coreto.cli import working_line
from coreto.cli.printing import CountingLine
from coreto.cli.working_line import WorkingLine
from tests.cli.fake_terminal import Terminal
from tests.support.waiting import wait_until


def shown(terminal):
    """Return the visible text."""
    screen = pyte.Screen(40, 4)
    pyte.Stream(screen).feed(terminal.getvalue().replace("\n", "\r\n"))
    return "\n".join(line.rstrip() for line in screen.display).rstrip()


def test_progress_update_replaces_the_previous_line():
    terminal = Terminal()
    line = CountingLine(terminal)
    line.show("one of twenty sentences")
    line.show("two", at_once=True)
    assert shown(terminal) == "two"


def test_cleared_progress_leaves_an_empty_line():
    terminal = Terminal()
    line = CountingLine(terminal)
    line.show("1 of 20 sentences")
    line.clear()
    terminal.write("a result\n")
    line.clear()
    assert shown(terminal) == "a result"


def test_frequent_progress_updates_are_throttled():
    terminal = Terminal()
    line = CountingLine(terminal)
    for count in range(1000):
        line.show(str(count))
    assert terminal.getvalue().count("\r") < 1000


def test_no_progress_is_shown_without_a_terminal():
    stream = StringIO()
    line = CountingLine(stream)
    line.show("1 of 20", at_once=True)
    line.clear()
    assert stream.getvalue() == ""


@pytest.mark.processes
def test_work_that_reports_nothing_is_shown_until_it_ends(monkeypatch):
    terminal = Terminal()
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr(working_line, "TICK_SECONDS", 0.01)
    with WorkingLine() as line:
        wait_until(lambda: shown(terminal).startswith("Working… ("), "the seconds are shown")
        line.say("a notice")
        line.report(0.5)
        wait_until(lambda: shown(terminal).startswith("a notice\nWorking… 50 % ("), "the share is shown")
    assert shown(terminal) == "a notice"


@pytest.mark.processes
def test_update_that_falls_into_a_pause_is_not_shown_after_it(monkeypatch):
    """The pause may be a question, which the user has answered with Ctrl-C."""
    terminal = Terminal()
    monkeypatch.setattr("sys.stderr", terminal)
    line = WorkingLine()
    with ThreadPoolExecutor() as threads, line.paused():
        threads.submit(line._show).result(timeout=30)
    assert terminal.getvalue() == ""
