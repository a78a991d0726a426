"""The guard of the quick tests notices what they may not do."""

import os
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
import zmq

from tests.support.quick import LISTED, TESTS, is_listed, only_computing


def open_zmq_socket():
    with zmq.Context() as context:
        context.socket(zmq.REQ).close()


def hide_a_failed_start():
    with suppress(OSError):
        subprocess.run([os.devnull], check=False)


def sleep_in_a_thread():
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: time.sleep(0))


@pytest.mark.parametrize(
    ("act", "deed"),
    [
        (lambda: socket.socket().close(), "opens a socket"),
        (open_zmq_socket, "opens a socket"),
        (lambda: subprocess.run([sys.executable, "-V"], check=True), "starts a child"),
        (hide_a_failed_start, "starts a child"),
        (lambda: time.sleep(0), "sleeps"),
        (sleep_in_a_thread, "sleeps"),
    ],
)
def test_quick_test_that_does_more_than_compute_fails(act, deed):
    with pytest.raises(pytest.fail.Exception, match=deed), only_computing():
        act()


def test_thread_of_an_earlier_test_may_sleep():
    go = threading.Event()
    earlier = threading.Thread(target=lambda: go.wait() and time.sleep(0))
    earlier.start()
    with only_computing():
        go.set()
        earlier.join()


def test_nearest_line_of_the_list_decides():
    assert is_listed(TESTS / "wire/test_new.py")
    assert not is_listed(TESTS / "wire/test_codec.py")
    assert not is_listed(TESTS / "system/test_chat.py")


def test_everything_on_the_list_exists():
    assert [path for path in LISTED if not path.exists()] == []
