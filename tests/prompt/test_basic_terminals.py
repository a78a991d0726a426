"""Terminals without bracketed paste or UTF-8."""

import os
import sys

import pytest

from coreto.prompt.line_mode import _with_pasted_lines
from coreto.prompt.run import _open_terminal
from coreto.prompt.waiting_input import has_waiting_input

pytestmark = [pytest.mark.processes, pytest.mark.skipif(sys.platform == "win32", reason="Windows has no ptys")]


@pytest.fixture
def terminal():
    window, device = os.openpty()
    with os.fdopen(device, encoding="latin-1") as stdin, os.fdopen(os.dup(device), "w", encoding="latin-1") as stdout:
        yield window, stdin, stdout
    os.close(window)


def test_line_mode_keeps_a_pasted_direct_message_together(terminal):
    window, stdin, _stdout = terminal
    os.write(window, b"/message bia a\n\n#include\n  b\n")
    assert _with_pasted_lines(stdin.readline(), stdin) == ["/message bia a\n\n#include\n  b\n"]


@pytest.mark.parametrize(
    "inputs",
    [["/publish geral a\n", "/quit\n"], ["/message bia\n/quit\n"], ["/message bia a\nsecret\n/quit\n"]],
)
def test_basic_terminal_splits_a_paste_only_if_every_line_is_a_complete_command(terminal, inputs):
    window, stdin, _stdout = terminal
    os.write(window, "".join(inputs).encode())
    assert _with_pasted_lines(stdin.readline(), stdin) == inputs


def test_pending_terminal_input_is_detected_before_its_newline_arrives(terminal):
    window, stdin, _stdout = terminal
    assert not has_waiting_input(stdin)
    os.write(window, b"last")
    assert has_waiting_input(stdin)
    os.write(window, b"\n")
    assert stdin.readline() == "last\n"


def test_latin_1_terminal_gets_a_substitute_for_the_check_mark(terminal):
    window, stdin, stdout = terminal
    opened = _open_terminal(stdin, stdout)
    assert opened is not None
    opened[1].write("✓ olá")
    opened[1].flush()
    assert os.read(window, 100).decode("latin-1") == "+ olá"
