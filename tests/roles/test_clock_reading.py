"""The time that a server uses for the messages of one loop iteration."""

import time
from types import SimpleNamespace
from typing import Any, cast

from coreto.core.settings import DEFAULTS
from coreto.roles.server_phases import Serving
from coreto.wire.log import Epoch
from coreto.wire.peer import ClockRequest


class OneQuestion:
    """The sockets of a server that has received one question for its clock, at `arrived`."""

    peers = SimpleNamespace(read_disconnects=lambda _ready: ())
    publisher = SimpleNamespace(reaches_proxy=lambda _now: True, unnoticed_seconds=0.0)
    sockets = ("port",)
    locations = dict
    turn_taker = SimpleNamespace(is_contended=False)

    def __init__(self) -> None:
        self.arrived = 0.0
        self.ports = self

    def from_peer_port(self) -> list[ClockRequest]:
        self.arrived = time.monotonic()
        return [ClockRequest(epoch=Epoch(1, "r-a"), round=1, attempt=1)]

    def has_rare_input(self, _ready: object) -> bool:
        return True

    def from_external_peers(self, _ready: object) -> tuple[()]:
        return ()

    from_broker = from_client_port = from_external_broker = from_reference = announcements = lambda _self: ()


class Listening:
    """A node that only remembers the time at which it was given a message."""

    settings, has_effects, unfinished = DEFAULTS, False, False
    log = SimpleNamespace(voters=())
    requests = SimpleNamespace(read_queue=SimpleNamespace())

    def __init__(self) -> None:
        self.heard_at = 0.0
        self.fitness_monitor = SimpleNamespace(proxy_outage=SimpleNamespace(on_link=lambda _now, **_state: None))

    def on_proxy_link(self, *, is_connected: bool) -> None:
        pass

    def on_peer(self, _message: ClockRequest, now: float) -> bool:
        self.heard_at = now
        return True

    def wake(self, *_: object) -> None:
        """Do nothing, like `tick` and `flush`."""

    tick = flush = wake


def test_server_timestamps_a_request_only_after_receiving_it():
    """Otherwise a pause between reading the clock and reading the socket would look like a clock error."""
    sockets, node = OneQuestion(), Listening()
    before = time.monotonic()
    recorder = SimpleNamespace(detailed=False)
    store = SimpleNamespace(scrub=lambda _rows: None)
    Serving(*cast("Any", (node, sockets, store, None, recorder, None))).turn({cast("Any", "port")}, before)
    assert node.heard_at >= sockets.arrived >= before
