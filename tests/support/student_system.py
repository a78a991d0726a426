"""A student's programs on loopback, whose replies a test can replace."""

import json
import threading
import time
from contextlib import suppress

import msgpack
import zmq


class StudentSystem:
    """One socket that plays the broker, its servers in turn, and the reference.

    Each of `servers` maps a service to the `data` of its reply, to the reply's bytes, or to a function from the
    request's `data` to either. None sends no reply. "*" stands for every service.
    """

    def __init__(self, *servers):
        self._context = zmq.Context()
        self._socket = self._context.socket(zmq.ROUTER)
        self._proxy = self._context.socket(zmq.PUB)
        self.address, self.proxy = (
            f"tcp://127.0.0.1:{socket.bind_to_random_port('tcp://127.0.0.1')}" for socket in (self._socket, self._proxy)
        )
        self.servers = servers or ({},)
        self.defaults = {
            "login": {"status": "sucesso"},
            "channel": {"status": "sucesso"},
            "publish": {"status": "OK"},
            "users": {"users": ["ana"]},
            "channels": {"channels": ["geral"]},
            "list": {"list": [{"name": "s1", "rank": 1, "address": self.address}]},
            "clock": {"time": time.time()},
        }
        self.requests = []
        """The number of the server, and the service."""
        self.raw_requests = []
        self._proxy_lock = threading.Lock()
        self._thread = threading.Thread(target=self._serve)

    @property
    def chat_flags(self):
        return "--broker", self.address, "--reference", self.address, "--proxy-sub", self.proxy

    def receivers_of(self, service):
        return [number for number, asked in self.requests if asked == service]

    def publish(self, channel, user, text):
        with self._proxy_lock:
            self._proxy.send_multipart([channel.encode(), msgpack.packb({"user": user, "message": text})])

    def _serve(self):
        with suppress(zmq.ContextTerminated):
            while True:
                *route, raw = self._socket.recv_multipart()
                self.raw_requests.append(raw)
                request = json.loads(raw) if raw.startswith(b"{") else msgpack.unpackb(raw)
                service = request["service"]
                number = len(self.requests) % len(self.servers)
                self.requests.append((number, service))
                server = self.servers[number]
                reply = server.get(service, server.get("*", self.defaults.get(service, {"status": "erro"})))
                if callable(reply):
                    reply = reply(request["data"])
                if reply is None:
                    continue
                if not isinstance(reply, bytes):
                    reply = msgpack.packb({"service": service, "data": reply})
                self._socket.send_multipart([*route, reply])
        self._socket.close(linger=0)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_error):
        self._proxy.close(linger=0)
        self._context.term()
        self._thread.join()
