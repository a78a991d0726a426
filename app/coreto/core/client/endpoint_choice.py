"""Chooses where a client enters the cluster: at the broker, or at the port of a server (replication.md §7).

Theory of operation. Now and then a request asks for the addresses of the servers. Only Coreto's servers tell them, so
a client of any other system never leaves its broker.

The client keeps its connection to the broker, and at most one other. If the broker is gone, or fails to answer, the
client greets the servers one after the other, the coordinator first. It takes the first that belongs to the same
cluster and has a coordinator. If a whole round finds none, any server of the cluster will do: it holds a write during
an election, or refuses it for the true reason. A client that knows no server asks the reference.

An unplugged computer closes no connection, and at first it looks like a slow one. So if a reply from another computer
is late, the client *probes* the endpoint with a greeting. If that is late too, the client looks for a server, but it
keeps using the broker until one has answered. On a fast network a server answers at once. On a slow one the broker's
reply comes first, and nothing changes. All these waits grow with the measured round trips.

A request that is under way may be stored although its reply is lost. So the client leaves an entrance that works only
while it waits for no reply.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum
from math import inf
from typing import Any, Literal, NamedTuple

from coreto.core.client.round_trips import TRIPS_TO_CONNECT, RoundTrips
from coreto.core.settings import Settings
from coreto.wire.server_list import ENTRANCES, ServerList, take_server_list

Through = Literal["broker", "either", "server"]
"""Where a client enters: only at the broker; at the broker while it works; or at a server while one is known."""
Entrance = Literal["broker", "server"]

ASK_AGAIN = 10.0
"""Seconds until a client asks for the list of servers again."""
GRACE = 0.25
"""Seconds that a new connection to the broker may take before the client looks elsewhere."""
PATIENCE, PATIENCE_MAX = 0.25, 4.0
"""Seconds to answer a greeting: in the first round, and at most. Each round doubles the time."""
LATE = 0.3
"""Every entrance answers within `broker_budget`. One that takes this many seconds more has failed."""
PROBE_AFTER, PROBE_PATIENCE = 0.4, 0.7
"""Seconds until an endpoint on another computer that owes a reply is probed, and seconds to answer the probe."""
GREET_BROKER = 1.0
"""Seconds between two greetings of a broker that has failed."""

_NO_SERVICE = frozenset({"no_coordinator", "unknown"})
_CUT_OFF = _NO_SERVICE | {"no_quorum"}
"""Codes of a server that may be cut off from the others."""


class Greeting(NamedTuple):
    """A request to send now. Pass its reply to `on_greeting`."""

    entrance: Entrance
    service: str


class _Broker(Enum):
    ABSENT = "not connected"
    DOUBTED = "connected, without a sign that it works"
    WORKING = "working"


class EndpointChoice:
    """The driver holds a connection to the broker, and one to `address` unless that is empty. It opens the second one
    anew whenever `connections` changes. It sends requests to `current`."""

    def __init__(
        self,
        settings: Settings,
        through: Through = "either",
        reference: str = "",
        is_preferred: Callable[[str], bool] = bool,
        trips: RoundTrips | None = None,
        own: Mapping[str, str] | None = None,
    ) -> None:
        """`reference`: the address of the cluster's reference, if it is known. `is_preferred` says which addresses to
        try even before the coordinator's. `own`: the only servers to use, by name, with their first known addresses."""
        self._trips = trips or RoundTrips()
        self._own = own
        self._silent_after = settings.broker_budget + LATE
        self._through = through
        self._reference = reference if through != "broker" else ""
        self._is_preferred = is_preferred
        self.known = ServerList("", "", {})
        """The latest list of servers. The driver may replace it with one that another client has learnt."""
        self._ask_at = -inf
        self._is_broker_new = True
        """Whether the broker has sent no list on its current connection. It may belong to another cluster."""
        self._broker = _Broker.ABSENT
        self._greet_broker_at = -inf
        self._silent_at = inf
        """When the current entrance counts as failed, unless it answers."""
        self._probe_at = self._probe_fails_at = inf
        self._search_at = inf
        """When to try the next address."""
        self._awaits_greeting = False
        """Whether `_search_at` is the end of a wait for a server, which a slow network prolongs."""
        self._untried: list[str] = []
        self._rounds = 0
        self._answered = ""
        """The latest server that has answered a greeting, but had no coordinator."""
        self._is_greeted = self._is_used = self._is_misplaced = False
        self._greetings: list[Greeting] = []
        self.address = ""
        self.connections = 0

    @property
    def current(self) -> Entrance | None:
        """Where to send requests, or None if they must wait."""
        if self._is_used:
            return "server"
        return None if self._broker is _Broker.ABSENT else "broker"

    @property
    def server(self) -> str:
        """The name of the server to which requests go, or an empty string if they go to none."""
        names = [name for name, address in self._servers().items() if address == self.address]
        return next(iter(names), self.address) if self._is_used else ""

    @property
    def has_broker(self) -> bool:
        """Whether the broker works, as far as we know."""
        return self._broker is _Broker.WORKING

    # Connections.

    def on_opening(self, now: float) -> None:
        """Begin without connections. The list of servers is kept."""
        self._broker, self._is_broker_new = _Broker.ABSENT, True
        self._stop_waiting()
        self._begin_search(now + GRACE)

    def on_connected(self) -> None:
        """The broker's port has accepted our connection. A suspended process does that too."""
        self._broker = _Broker.DOUBTED

    def on_handshake(self) -> None:
        self._broker = _Broker.WORKING
        if not self.address:
            self._search_at = -inf  # the grace is over

    def on_lost(self, entrance: Entrance, now: float, *, is_back: bool = False) -> None:
        """Handle a broken connection. `is_back`: whether the broker has been reached since."""
        if entrance == "broker":
            self._broker, self._is_broker_new = _Broker.ABSENT, True
            if not self._is_used:
                self._stop_waiting()
            self._leave_broker(now + GRACE if is_back else now)
        elif self._is_greeted:
            self._begin_search(now)

    def on_other_cluster(self, now: float) -> None:
        """Leave the servers of the former cluster, because `known` is the list of another one now."""
        self._begin_search(now)

    # Requests.

    def on_request(self, now: float, *, is_remote: bool = False) -> dict[str, Any]:
        """Note that a request goes to `current`, and return the fields to add to it. `is_remote`: whether that endpoint
        is on another computer."""
        self._silent_at = min(self._silent_at, now + self._silent_after + self._trips.allowance)
        if is_remote and self.known.servers and self._probe_fails_at == inf:
            self._probe_at = min(self._probe_at, now + PROBE_AFTER + self._trips.usual)
        is_due = now >= self._ask_at or (self._is_broker_new and self.current == "broker")
        return {ENTRANCES: True} if is_due and self._through != "broker" else {}

    def on_reply(self, entrance: Entrance, data: dict[str, Any], now: float) -> None:
        """Handle the reply to a request, and remove the list of servers from its `data`."""
        if entrance == self.current:
            self._stop_waiting()
        self._read(entrance, data, now)

    def _read(self, entrance: Entrance, data: dict[str, Any], now: float) -> None:
        code = str(data.get("code"))
        if entrance == "server":
            self._is_misplaced |= code in _CUT_OFF
        elif code in _NO_SERVICE and "server" not in data:  # the broker reaches no server
            self._doubt_broker(now)
        elif self._broker is _Broker.DOUBTED:
            self._broker = _Broker.WORKING
        listed = take_server_list(data)
        if listed and entrance == "server" and self.known.cluster not in ("", listed.cluster):
            self._is_misplaced = True  # only the address that the user gave may lead to another cluster
        elif listed:
            self.known, self._ask_at = listed, now + ASK_AGAIN
            self._is_broker_new &= entrance != "broker"
            self._is_misplaced |= self._is_used and self._in_order()[:1] != [self.address]
        elif not self.known.servers and "server" not in data and "code" not in data:
            self._reference = ""  # the cluster is not one of Coreto's

    def on_greeting(self, entrance: Entrance, data: dict[str, Any], now: float) -> None:
        """Handle the reply to a `Greeting`."""
        if entrance == self.current and self._probe_fails_at != inf:  # it lives, but still owes a reply
            self._probe_at, self._probe_fails_at = now + PROBE_AFTER + self._trips.usual, inf
        if entrance == "broker":
            self._read(entrance, data, now)
            return
        if self._is_greeted:
            return
        if self.address == self._reference and ENTRANCES not in data:
            self._reference = ""  # it is not one of Coreto's
        listed = take_server_list(data)
        if listed is not None and self.known.cluster in ("", listed.cluster):
            self._on_answer(listed, has_coordinator=data.get("quorum") is True)
        if self._is_greeted:
            self._search_at = inf
        elif self._untried or (self._answered and self._rounds == 1):
            self._search_at, self._awaits_greeting = now, False

    def _on_answer(self, listed: ServerList, *, has_coordinator: bool) -> None:
        before, self.known = self.known.servers.values(), listed
        if self.address == self._reference:
            self._untried = [address for address in self._in_order() if address not in before]
        elif has_coordinator or self._rounds > 1:
            self._is_greeted, self._answered = True, ""
        else:
            self._answered = self.address

    # Time.

    def tick(self, now: float, *, is_idle: bool) -> None:
        """Call this after handling the input. `is_idle`: whether the client waits for no reply."""
        if now >= self._probe_at and self.current:
            # Leaving a server closes its connection, so it gets more time than the broker, whose connection stays.
            trip = self._trips.worst if self._is_used else self._trips.usual
            self._probe_at, self._probe_fails_at = inf, now + PROBE_PATIENCE + 2 * trip
            self._greetings.append(Greeting(self.current, "status"))
        if now >= min(self._silent_at, self._probe_fails_at):
            self._stop_waiting()
            self._begin_search(now) if self._is_used else self._doubt_broker(now)
        may_leave = is_idle or not self._is_used
        if may_leave and (self._is_misplaced or (self.address and not self._wants_server)):
            self._begin_search(now)
        if self._is_greeted and not self._is_used and (is_idle or not self.has_broker):
            self._is_used = True
            self._stop_waiting()
        if now >= self._next_search():
            self._try_next(now)
        if now >= self._next_broker_greeting():
            self._greet_broker_at = now + GREET_BROKER
            self._greetings.append(Greeting("broker", "status"))

    def deadline(self) -> float:
        probe = min(self._probe_at, self._probe_fails_at)
        return min(self._silent_at, probe, self._next_search(), self._next_broker_greeting())

    def greetings(self) -> list[Greeting]:
        greetings, self._greetings = self._greetings, []
        return greetings

    @property
    def _wants_server(self) -> bool:
        return self._through == "server" or self._broker is not _Broker.WORKING

    def _stop_waiting(self) -> None:
        self._silent_at = self._probe_at = self._probe_fails_at = inf

    def _next_search(self) -> float:
        if not self._wants_server or not (self.known.servers or self._reference):
            return inf
        return self._search_at + (TRIPS_TO_CONNECT * self._trips.usual if self._awaits_greeting else 0.0)

    def _next_broker_greeting(self) -> float:
        return self._greet_broker_at if self._is_used and self._broker is _Broker.DOUBTED else inf

    # The search for a server.

    def _doubt_broker(self, now: float) -> None:
        if self._broker is _Broker.WORKING:
            self._broker = _Broker.DOUBTED
            self._leave_broker(now)

    def _leave_broker(self, moment: float) -> None:
        if not self.address:
            self._begin_search(moment)

    def _begin_search(self, moment: float) -> None:
        """Close the second connection. From `moment` on, look for a server whenever one is wanted."""
        if self._is_used:
            self._stop_waiting()
        self._connect("")
        self._is_greeted = self._is_used = self._is_misplaced = self._awaits_greeting = False
        self._untried, self._rounds, self._answered = [], 0, ""
        self._search_at = moment

    def _try_next(self, now: float) -> None:
        if not self._untried:
            self._rounds += 1
            self._untried = [*self._in_order(), *filter(None, [self._reference])]
        self._connect(self._untried.pop(0))
        self._greetings.append(Greeting("server", "list" if self.address == self._reference else "status"))
        self._search_at = now + min(PATIENCE * 2 ** min(self._rounds - 1, 8), PATIENCE_MAX)
        self._awaits_greeting = True

    def _connect(self, address: str) -> None:
        self.connections += bool(address or self.address)
        self.address = address

    def _servers(self) -> Mapping[str, str]:
        if not self._own:
            return self.known.servers
        listed = self.known.servers | self.known.learners
        return {name: listed.get(name, address) for name, address in self._own.items()}

    def _in_order(self) -> list[str]:
        servers = self._servers()
        first = self._answered or servers.get(self.known.coordinator)
        ours = self.address if self._is_used else ""
        return sorted(servers.values(), key=lambda one: (not self._is_preferred(one), one != first, one != ours))
