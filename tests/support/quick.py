"""The quick tests, which `tests/quick.txt` lists. They only compute, and fail if they do anything else."""

import functools
import multiprocessing.process
import os
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import zmq

TESTS = Path(__file__).parents[1]
LISTED = {
    TESTS / line.removeprefix("!"): not line.startswith("!")
    for line in (TESTS / "quick.txt").read_text("utf-8").splitlines()
    if line and not line.startswith("#")
}
"""Whether a file or folder is quick. The nearest entry decides."""
SLOW_MARKS = ("full", "long", "needs")
FORBIDDEN = {
    "opens a socket": [(socket.socket, "__init__"), (zmq.Socket, "__init__")],
    "starts a child": [
        (subprocess.Popen, "__init__"),
        (multiprocessing.process.BaseProcess, "start"),
        *((os, name) for name in ("fork", "forkpty", "posix_spawn", "system") if hasattr(os, name)),
    ],
    "sleeps": [(time, "sleep")],
}


@functools.cache
def is_listed(path: Path) -> bool:
    return next((LISTED[place] for place in (path, *path.parents) if place in LISTED), False)


def is_quick(item: pytest.Item) -> bool:
    return is_listed(item.path) and not any(map(item.get_closest_marker, SLOW_MARKS))


@contextmanager
def only_computing() -> Iterator[None]:
    """Fail at the end if the code inside did something forbidden. Threads of earlier tests are not its fault."""
    earlier = set(threading.enumerate()) - {threading.current_thread()}
    done = set()

    def noting(deed, function):
        @functools.wraps(function)
        def note(*arguments, **named):
            if threading.current_thread() not in earlier:
                done.add(deed)
            return function(*arguments, **named)

        return note

    with pytest.MonkeyPatch.context() as patch:
        for deed, places in FORBIDDEN.items():
            for owner, name in places:
                patch.setattr(owner, name, noting(deed, getattr(owner, name)))
        yield
    if done:
        advice = "Move it to another file, or take its file out of tests/quick.txt."
        pytest.fail(f"This quick test {' and '.join(sorted(done))}. {advice}", pytrace=False)
