"""Subscribes to a view of the proxy."""

import time

import zmq

from tests.support.waiting import wait_until

XPUB, TEXT, JSON, MSGPACK = 3, 13, 14, 15
"""Ports above the base port."""
HEARD_MS = 100
TUNE_SECONDS = 15.0


class Reader:
    """A SUB socket that keeps what it hears."""

    def __init__(self, context, address, topic):
        self._socket = context.socket(zmq.SUB)
        self._socket.linger = 0
        self._socket.subscribe(topic)
        self._socket.connect(address)
        self.heard = []

    def __enter__(self):
        return self

    def __exit__(self, *reason):
        self._socket.close()

    def take(self):
        """Take what has arrived and say whether there was anything."""
        count = len(self.heard)
        while self._socket.poll(HEARD_MS if len(self.heard) == count else 0):
            self.heard.append(self._socket.recv_multipart())
        return len(self.heard) > count

    def hear(self, say, wanted):
        """Say it until what is wanted is heard: a subscription takes a moment to take effect."""
        deadline = time.monotonic() + TUNE_SECONDS
        while time.monotonic() < deadline:
            say()
            if self.take():
                wait_until(lambda: self.take() or any(map(wanted, self.heard)), "the rest arrives")
                return next(filter(wanted, self.heard))
        raise AssertionError("nothing was heard")
