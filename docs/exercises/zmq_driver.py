"""Runs the node of an exercise on real sockets. It needs pyzmq and msgpack, and nothing of Coreto: copy it.

    python zmq_driver.py FILE NODE ADDRESS...

Start it once for each node, with the same addresses. Node 1 listens on the first address, and so on.
It prints each report as JSON. A client pushes its requests to the node's address, as the pair [0, request].
"""

import json
import os
import runpy
import sys
import time
from contextlib import suppress
from pathlib import Path

import msgpack
import zmq

CLIENT = 0  # the sender of a request


class Node:
    """The same class as coreto.Node, but its actions are real."""

    def on_start(self): ...
    def on_message(self, sender, message): ...
    def on_timer(self, name): ...
    def on_request(self, request): ...

    def send(self, receiver, message):
        with suppress(zmq.Again):  # the receiver is down or slow, so the message is lost
            self._outboxes[receiver].send(msgpack.packb([self.id, message]), zmq.DONTWAIT)

    def set_timer(self, name, seconds):
        self._deadlines[name] = time.monotonic() + seconds

    def cancel_timer(self, name):
        self._deadlines.pop(name, None)

    def store(self, **values):
        """Write a new file and then rename it, so that a crash leaves either the old values or the new ones."""
        new_file = self._file.with_suffix(".new")
        with new_file.open("wb") as file:
            file.write(msgpack.packb(self._stored_values() | values))
            file.flush()
            os.fsync(file.fileno())
        new_file.replace(self._file)
        if os.name == "posix":  # the new name is durable only when its folder is synced
            folder = os.open(self._file.parent, os.O_RDONLY)
            os.fsync(folder)
            os.close(folder)

    def load(self, name, default=None):
        return self._stored_values().get(name, default)

    def now(self):
        return time.time()

    def report(self, **result):
        print(json.dumps(result), flush=True)

    def _stored_values(self):
        return msgpack.unpackb(self._file.read_bytes(), strict_map_key=False) if self._file.exists() else {}


def run(node_class, node_id, addresses):
    context = zmq.Context()
    context.linger = 0
    inbox = context.socket(zmq.PULL)
    inbox.bind(addresses[node_id - 1])

    node = object.__new__(node_class)
    node.id = node_id
    node.peers = [number for number in range(1, len(addresses) + 1) if number != node_id]
    node._file = Path(f"{node_class.exercise}-{node_id}.msgpack")
    node._deadlines = {}
    node._outboxes = {}
    for number, address in enumerate(addresses, 1):
        node._outboxes[number] = context.socket(zmq.PUSH)
        node._outboxes[number].connect(address)
    node.__init__()
    node.on_start()

    while True:
        timer = min(node._deadlines, key=node._deadlines.get, default=None)
        seconds_left = 1.0 if timer is None else node._deadlines[timer] - time.monotonic()
        if seconds_left <= 0:
            del node._deadlines[timer]
            node.on_timer(timer)
        elif inbox.poll(seconds_left * 1000 + 1):
            sender, message = msgpack.unpackb(inbox.recv(), strict_map_key=False)
            if sender == CLIENT:
                node.on_request(message)
            else:
                node.on_message(sender, message)


if __name__ == "__main__":
    if len(sys.argv) < 4 or not sys.argv[2].isdigit() or not 1 <= int(sys.argv[2]) <= len(sys.argv[3:]):
        sys.exit(__doc__)
    sys.modules["coreto"] = sys.modules[__name__]  # so that `from coreto import Node` finds the class above
    definitions = runpy.run_path(sys.argv[1]).values()
    node_classes = [value for value in definitions if isinstance(value, type) and hasattr(value, "exercise")]
    with suppress(KeyboardInterrupt):
        run(node_classes[-1], int(sys.argv[2]), sys.argv[3:])
