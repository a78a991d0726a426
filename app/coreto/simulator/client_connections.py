"""The connections of a virtual client that behaves like ours. It is to the simulator what `client.connections` is."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from coreto.core.client.endpoint_choice import Endpoint, EndpointChoice, Through
from coreto.core.effects import Route
from coreto.core.settings import DEFAULTS
from coreto.simulator.cluster import BROKER, HINT_DELAY, Cluster
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.server_list import SERVER_LIST_KEY

_PROBE_TOKEN = b"hello"


class ClientConnections:
    """Sends a client's requests to its current endpoint."""

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        source: str,
        through: Through,
        on_reply: Callable[[bytes, dict[str, Any], bool], None],
        step: Callable[[], None],
    ) -> None:
        """`on_reply` gets the token of a request, the data of its reply, and whether that came without the broker.
        `step` is called after every input."""
        self._cluster = cluster
        self._name = name.encode()
        self._on_reply = on_reply
        self._step = step
        self.endpoints = EndpointChoice(DEFAULTS, through)
        self.endpoints.on_handshake()
        self._break_count = 0
        """How often the connection to the broker broke."""
        self._connection_in_use = self._current_connection()
        self._uses_only_broker = through == "broker"
        cluster.join(name, self, source)
        if not self._uses_only_broker:
            cluster.watchers.append(self._on_role)

    @property
    def is_direct(self) -> bool:
        return self.endpoints.current == "server"

    def choose_endpoint(self, *, is_idle: bool) -> bool:
        """Return whether the endpoint has changed."""
        self.endpoints.tick(self._cluster.world.now, is_idle=is_idle)
        for endpoint, service in self.endpoints.take_probes():
            self._send(endpoint, _PROBE_TOKEN, service, {SERVER_LIST_KEY: True})
        previous_connection = self._connection_in_use
        self._connection_in_use = self._current_connection()
        return self._connection_in_use != previous_connection

    def send(self, token: bytes, service: str, data: dict[str, Any]) -> None:
        if endpoint := self.endpoints.current:
            self._send(endpoint, token, service, data | self.endpoints.on_request(self._cluster.world.now))

    def on_answer(self, route: Route, body: bytes) -> None:
        is_direct = len(route) > 2  # only a route to a server holds the connection's generation
        _service, data = read_reply(body)
        now = self._cluster.world.now
        if is_direct and int(route[2]) != self.endpoints.generation:
            return  # that connection is closed
        endpoint: Endpoint = "server" if is_direct else "broker"
        if route[1] == _PROBE_TOKEN:
            self.endpoints.on_probe_reply(endpoint, data, now)
        else:
            self.endpoints.on_reply(endpoint, data, now)
            self._on_reply(route[1], data, is_direct)
        self._step()

    def on_broken(self) -> None:
        """Handle a broken connection to the broker. If the broker runs, the network has broken both connections."""
        self._break_count += 1
        if not self._uses_only_broker:  # else its requests wait for the next broker
            now = self._cluster.world.now
            broker = self._cluster.broker
            self.endpoints.on_lost("broker", now)
            if broker is not None and broker.is_up:
                self.endpoints.on_lost("server", now)
                self._cluster.world.after(HINT_DELAY, self._reconnect)
        self._step()

    def _on_role(self, name: str, is_up: bool) -> None:
        cluster = self._cluster
        if name == BROKER and is_up:
            cluster.world.after(HINT_DELAY, self._reconnect)
        elif not is_up and name == self.endpoints.server and cluster.is_noticed():
            self.endpoints.on_lost("server", cluster.world.now)
            self._step()

    def _reconnect(self) -> None:
        if self._cluster.broker is not None and self._cluster.broker.is_up:
            self.endpoints.on_handshake()
            self._step()

    def _current_connection(self) -> tuple[Endpoint | None, int]:
        """Return the current endpoint, and a number that changes whenever its connection is replaced."""
        generation = self.endpoints.generation if self.is_direct else self._break_count
        return self.endpoints.current, generation

    def _send(self, endpoint: Endpoint, token: bytes, service: str, data: dict[str, Any]) -> None:
        raw = write_request(service, data, 1, self._cluster.world.now)
        if endpoint == "broker":
            self._cluster.request((self._name, token), raw)
        else:
            route = self._name, token, str(self.endpoints.generation).encode()
            self._cluster.request_at(self.endpoints.address, route, raw)
