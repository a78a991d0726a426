"""The lines that are shown of a crash include its error, in the order in which each language prints it."""

import pytest

from coreto.projects.tap.crash_logs import GAP, with_error

TRACES = {
    "node": ("Error: Address already in use", "    at Socket.bind (/app/errors.js:3:9)"),
    "java": ('Exception in thread "main" java.lang.NullPointerException', "\tat Server.onError(Server.java:12)"),
    "csharp": ("Unhandled exception. System.IO.IOException: no folder", "   at Program.Main()"),
    "go": ("panic: runtime error: index out of range", "main.logError(0x1)"),
    "rust": ("thread 'main' panicked at src/main.rs:4:5:", "   3: core::panicking::panic"),
}


@pytest.mark.parametrize(("error", "frame"), TRACES.values(), ids=TRACES)
def test_crash_log_excerpt_keeps_the_error_line_above_a_long_stack_trace(error, frame):
    assert with_error(["started", error, *[frame] * 20, "bye"], 6) == [error, frame, GAP, frame, frame, "bye"]


@pytest.mark.parametrize("last", ["KeyError: 'user'", "bye"])
def test_crash_log_excerpt_shows_the_last_lines_if_the_error_is_last_or_absent(last):
    log = ["Traceback (most recent call last):", *['  File "server.py", line 3'] * 20, last]
    assert with_error(log, 6) == log[-6:]
