"""Writing to a terminal whose window was closed."""

import os
import sys

import pytest

from coreto.prompt.run import _open_terminal
from coreto.prompt.screen.closed_terminal import outliving

if sys.platform == "win32":
    pytest.skip("its terminals are other ones", allow_module_level=True)

import pty


@pytest.fixture
def window():
    """The end of a terminal that a window has, and the stream at the other end."""
    master, slave = pty.openpty()
    with os.fdopen(slave, "w", encoding="utf-8") as stream:
        yield master, stream


def test_text_for_an_open_terminal_is_written(window):
    master, stream = window
    written = outliving(stream)
    assert written.isatty()
    written.write("oi, é\n")
    written.flush()
    assert os.read(master, 100).decode() == "oi, é\r\n"
    os.close(master)


def test_writing_to_a_closed_terminal_is_not_an_error(window):
    master, stream = window
    written = outliving(stream)
    os.close(master)
    with pytest.raises(OSError, match="Errno 5"):
        os.write(stream.fileno(), b"oi")
    written.write("oi\n")
    written.flush()


def test_cursor_position_is_never_requested_from_the_terminal(monkeypatch):
    """The answer would arrive after more text was written, and drawing at that position would scroll lines away."""
    monkeypatch.setenv("TERM", "xterm")
    far, near = pty.openpty()
    try:
        with open(near, encoding="utf-8", closefd=False) as stdin, open(near, "w", closefd=False) as stdout:
            ends = _open_terminal(stdin, stdout)
        assert ends is not None
        assert not ends[1].responds_to_cpr
    finally:
        os.close(far)
        os.close(near)
