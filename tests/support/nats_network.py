"""Three real NATS servers whose links, to each other and to clients, can be cut or slowed."""

import asyncio
import json
import math
import signal
import socket
import subprocess
import threading
import time
from contextlib import ExitStack, contextmanager, suppress

from coreto.launcher.jetstream.nats import FIRST_STREAM_TIMEOUT
from coreto.launcher.jetstream.nats_server import find_program
from coreto.roles.jetstream import api as nats_api
from tests.support.nats import RECOVERY_SECONDS
from tests.support.ports import accepts, free_port
from tests.support.waiting import wait_until

HOST = "127.0.0.1"
NODES = range(3)


class Link:
    """Forwards TCP connections to a port. In each direction, all its connections share `bits_per_second`."""

    def __init__(self, target_port):
        self.is_cut = False
        """While true, bytes wait, as they do in TCP when a network drops packets."""
        self.bits_per_second = 0
        self.forwarded_bytes = 0
        self.appended_at = 0.0
        """When an append to a stream last passed."""
        self._target_port = target_port
        self._listener = socket.create_server((HOST, free_port()))
        self._listener.settimeout(0.05)
        self.url = f"nats://{HOST}:{self._listener.getsockname()[1]}"
        self._is_closed = False
        self._sockets = []
        self._busy_until = [0.0, 0.0]
        """For each direction."""
        self._lock = threading.Lock()
        self._threads = []
        self._start(self._accept)

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        self._is_closed = True
        self._threads[0].join()
        self._shut_down(*self._sockets)
        for thread in self._threads:
            thread.join()
        for each in (self._listener, *self._sockets):
            each.close()

    def _start(self, work, *arguments):
        self._threads.append(threading.Thread(target=work, args=arguments, daemon=True))
        self._threads[-1].start()

    def _accept(self):
        while not self._is_closed:
            try:
                near = self._listener.accept()[0]
            except TimeoutError:
                continue
            try:
                far = socket.create_connection((HOST, self._target_port))
            except OSError:
                near.close()
                continue
            self._sockets += [near, far]
            for source, sink, direction in ((near, far, 0), (far, near, 1)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._start(self._forward, source, sink, direction)

    def _forward(self, source, sink, direction):
        with suppress(OSError):
            while not self._is_closed and (data := source.recv(4096)):
                while self.is_cut and not self._is_closed:
                    time.sleep(0.02)
                if bits_per_second := self.bits_per_second:
                    self._occupy(direction, 8 * len(data) / bits_per_second)
                if b"HPUB coreto-" in data:
                    self.appended_at = time.monotonic()
                self.forwarded_bytes += len(data)
                sink.sendall(data)
        self._shut_down(source, sink)

    def _occupy(self, direction, seconds):
        with self._lock:
            now = time.monotonic()
            self._busy_until[direction] = done_at = max(now, self._busy_until[direction]) + seconds
        time.sleep(done_at - now)

    @staticmethod
    def _shut_down(*sockets):
        for each in sockets:
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)


class NatsNetwork:
    """Each fault is a context manager, and ends with its block."""

    def __init__(self, folder):
        self._folder = folder
        self._processes = {}

    def __enter__(self):
        with ExitStack() as stack:
            self._ports = [free_port() for _node in NODES]
            route_ports = [free_port() for _node in NODES]
            self.client_links = [stack.enter_context(Link(port)) for port in self._ports]
            self._routes = {(a, b): stack.enter_context(Link(route_ports[b])) for a in NODES for b in NODES if a != b}
            self.urls = [link.url for link in self.client_links]
            stack.callback(lambda: [self._kill(node) for node in self._processes])
            for node in NODES:
                self._write_settings(node, route_ports[node])
                self._start(node)
            self._wait_for_all_peers()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_error):
        self._stack.close()

    def _wait_for_all_peers(self):
        """NATS 2.10 sometimes elects its first leader without one of the servers, which only a restart lets join. So do
        what the launcher does for its own servers."""

        async def place_stream():
            connection = await nats_api.connect(self.urls)
            try:
                await connection.jetstream(timeout=1).add_stream(name="probe", num_replicas=len(NODES))
                return await connection.jetstream(timeout=FIRST_STREAM_TIMEOUT).delete_stream("probe")
            except nats_api.NATS_ERRORS:
                return False
            finally:
                await nats_api.close(connection)

        def has_all_peers():
            nonlocal restart_at
            if time.monotonic() > restart_at:
                restart_at = math.inf
                for node in NODES:
                    self._kill(node)
                    self._start(node)
            return asyncio.run(place_stream())

        restart_at = time.monotonic() + FIRST_STREAM_TIMEOUT
        wait_until(has_all_peers, "NATS can place three copies of a stream", RECOVERY_SECONDS)

    def _write_settings(self, node, route_port):
        settings = {
            "server_name": f"n{node}",
            "listen": f"{HOST}:{self._ports[node]}",
            "jetstream": {"store_dir": (self._folder / f"n{node}").as_posix(), "sync_interval": "always"},
            "log_file": (self._folder / f"n{node}.log").as_posix(),
            "cluster": {
                "name": "test",
                "listen": f"{HOST}:{route_port}",
                # Announce no working address, so that no connection bypasses the links.
                "no_advertise": True,
                "advertise": f"{HOST}:{free_port()}",
                "routes": [self._routes[node, other].url for other in NODES if other != node],
            },
        }
        (self._folder / f"n{node}.conf").write_text(json.dumps(settings, indent=1))

    def _start(self, node):
        self._processes[node] = subprocess.Popen([find_program(), "-c", self._folder / f"n{node}.conf"])
        wait_until(lambda: accepts(self._ports[node]), f"n{node} listens")

    def _kill(self, node):
        self._processes[node].kill()
        self._processes[node].wait()

    def node_of_coordinator(self):
        return max(NODES, key=lambda node: self.client_links[node].appended_at)

    @contextmanager
    def killed(self, node):
        self._kill(node)
        yield
        self._start(node)

    @contextmanager
    def paused(self, node):
        self._processes[node].send_signal(signal.SIGSTOP)
        yield
        self._processes[node].send_signal(signal.SIGCONT)

    def isolated(self, node):
        """Cut a server off from the other two. Clients still reach it."""
        return _changed(self._routes_of(node), "is_cut", True)

    def unplugged(self, node):
        return _changed([self.client_links[node], *self._routes_of(node)], "is_cut", True)

    def slowed(self, node):
        return _changed([self.client_links[node], *self._routes_of(node)], "bits_per_second", 500_000)

    def _routes_of(self, node):
        return [link for pair, link in self._routes.items() if node in pair]


@contextmanager
def _changed(links, name, value):
    former_values = [getattr(link, name) for link in links]
    for link in links:
        setattr(link, name, value)
    yield
    for link, former_value in zip(links, former_values, strict=True):
        setattr(link, name, former_value)
