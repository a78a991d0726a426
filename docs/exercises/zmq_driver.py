"""Runs the node of an exercise on real sockets. It needs pyzmq and msgpack, and nothing of Coreto: copy it.

    python zmq_driver.py FILE NODE ADDRESS... [--skew SECONDS]

Start it once for each node, with the same addresses. Node 1 listens on the first address, and so on.
It prints each report as JSON. zmq_client.py sends requests. --skew sets the clock of this node ahead.
"""

import argparse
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
CONNECT_SECONDS = 0.5  # ZeroMQ tries to connect several times in this time


class Node:
    """The same class as coreto.Node, but its actions are real."""

    def on_start(self): ...
    def on_message(self, sender, message): ...
    def on_timer(self, name): ...
    def on_request(self, request): ...

    def send(self, receiver, message):
        self._driver.send(receiver, message)

    def set_timer(self, name, seconds):
        self._driver.deadlines[name] = time.monotonic() + seconds

    def cancel_timer(self, name):
        self._driver.deadlines.pop(name, None)

    def store(self, **values):
        self._driver.store(values)

    def load(self, name, default=None):
        return self._driver.stored_values().get(name, default)

    def now(self):
        return self._driver.clock_base + time.monotonic()

    def report(self, **result):
        self._driver.report(result)


class Driver:
    """The timers and the disk of one node. The functions `send` and `report` connect it to the outside."""

    def __init__(self, file, send, report, skew=0.0):
        self.file = Path(file)
        self.send = send
        self.report = report
        self.clock_base = time.time() + skew - time.monotonic()  # `now` must not jump when the computer sets its time
        self.deadlines = {}  # of the running timers, by name

    def start(self, node_class, node_id, node_count):
        self.node = object.__new__(node_class)
        self.node.id = node_id
        self.node.peers = [number for number in range(1, node_count + 1) if number != node_id]
        self.node._driver = self
        self.node.__init__()
        self.node.on_start()

    def seconds_to_next_timer(self, at_most):
        return max(0, min([at_most, *(deadline - time.monotonic() for deadline in self.deadlines.values())]))

    def fire_due_timer(self):
        if self.seconds_to_next_timer(at_most=1) == 0:
            name = min(self.deadlines, key=self.deadlines.get)
            del self.deadlines[name]
            self.node.on_timer(name)

    def store(self, values):
        """Write a new file and then rename it, so that a crash leaves either the old values or the new ones."""
        new_file = self.file.with_suffix(".new")
        with new_file.open("wb") as file:
            file.write(msgpack.packb(self.stored_values() | values))
            file.flush()
            os.fsync(file.fileno())
        new_file.replace(self.file)
        if os.name == "posix":  # the new name is durable only when its folder is synced
            folder = os.open(self.file.parent, os.O_RDONLY)
            os.fsync(folder)
            os.close(folder)

    def stored_values(self):
        return msgpack.unpackb(self.file.read_bytes(), strict_map_key=False) if self.file.exists() else {}


def load_node_class(file):
    if not Path(file).is_file():
        sys.exit(f"There is no file {file}.")
    sys.modules["coreto"] = sys.modules[__name__]  # so that `from coreto import Node` finds the class above
    sys.path.append(str(Path(file).resolve().parent))  # for the modules beside it
    definitions = runpy.run_path(file).values()
    node_classes = [value for value in definitions if isinstance(value, type) and hasattr(value, "exercise")]
    if not node_classes:
        sys.exit(f"{file} has no class that names its exercise.")
    return node_classes[-1]


def connect(context, socket_type, address):
    socket = context.socket(socket_type)
    socket.immediate = True  # or ZeroMQ would keep messages for a node that is down, and deliver them when it is back
    socket.connect(address)
    return socket


def send_or_lose(socket, *frames):
    with suppress(zmq.Again):  # the receiver is down or slow, so the message is lost
        socket.send_multipart(frames, zmq.DONTWAIT)


def run(node_class, node_id, addresses, skew=0.0):
    context = zmq.Context()
    context.linger = 0
    inbox = context.socket(zmq.PULL)
    inbox.bind(addresses[node_id - 1])
    outboxes = {number: connect(context, zmq.PUSH, address) for number, address in enumerate(addresses, 1)}
    time.sleep(CONNECT_SECONDS)  # or the first messages would be lost, also between nodes that are up

    def send(receiver, message):
        send_or_lose(outboxes[receiver], msgpack.packb([node_id, message]))

    def report(result):
        print(json.dumps(result), flush=True)

    driver = Driver(f"{node_class.exercise}-{node_id}.msgpack", send, report, skew)
    driver.start(node_class, node_id, len(addresses))
    while True:
        if inbox.poll(driver.seconds_to_next_timer(at_most=1) * 1000 + 1):
            sender, message = msgpack.unpackb(inbox.recv(), strict_map_key=False)
            if sender == CLIENT:
                driver.node.on_request(message)
            else:
                driver.node.on_message(sender, message)
        driver.fire_due_timer()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(add_help=False)
    parser.error = lambda _reason: sys.exit(__doc__)
    parser.add_argument("file")
    parser.add_argument("node", type=int)
    parser.add_argument("addresses", nargs="+")
    parser.add_argument("--skew", type=float, default=0.0)
    options = parser.parse_args()
    if not 1 <= options.node <= len(options.addresses):
        sys.exit(__doc__)
    with suppress(KeyboardInterrupt):
        run(load_node_class(options.file), options.node, options.addresses, options.skew)
