"""Writes to a terminal whose window may be closed at any time."""

from __future__ import annotations

import errno
import io
import sys
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


def outliving(stream: TextIO) -> TextIO:
    """Return a stream that writes to the same terminal as `stream`, but discards output after the terminal's window is
    closed.

    On Windows, return `stream` itself.
    """
    if sys.platform == "win32":
        return stream
    file = io.BufferedWriter(_Outliving(stream.fileno(), "wb", closefd=False))
    return io.TextIOWrapper(file, stream.encoding, stream.errors)


class _Outliving(io.FileIO):
    def write(self, data: ReadableBuffer, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno != errno.EIO:  # the error of a closed terminal
                raise
            return memoryview(data).nbytes
