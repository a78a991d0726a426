"""Chooses where a client enters the cluster: at the broker, or at the port of a server (replication.md §7).

Theory of operation. Now and then a request asks for the addresses of the servers. Only Coreto's servers tell them, so
a client of any other system never leaves its broker.

The client keeps its connection to the broker, and at most one other. If the broker is gone, or fails to answer, the
client greets the servers one after the other, the coordinator first. It takes the first that belongs to the same
cluster and has a coordinator. If a whole round finds none, any server of the cluster will do: it holds a write during
an election, or refuses it for the true reason. A client that knows no server asks the reference.

A request that is under way may be stored although its reply is lost. So the client leaves an entrance that works only
while it waits for no reply.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from math import inf
from typing import Any, Literal, NamedTuple

from coreto.core.settings import Settings
from coreto.wire.server_list import ENTRANCES, ServerList, take_server_list

Through = Literal["broker", "either", "server"]
"""Where a client enters: only at the broker; at the broker while it works; or at a server while one is known."""
Entrance = Literal["broker", "server"]

ASK_AGAIN = 10.0
"""Seconds until a client asks for the list of servers again."""
GRACE = 0.25
"""Seconds that a new connection to the broker may take before the client looks elsewhere."""
PATIENCE, PATIENCE_MAX = 0.25, 2.0
"""Seconds to answer a greeting: in the first round, and at most. Each round doubles the time."""
LATE = 0.3
"""Every entrance answers within `broker_budget`. One that takes this many seconds more has failed."""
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
    ) -> None:
        """`reference`: the address of the cluster's reference, if it is known. `is_preferred` says which addresses to
        try even before the coordinator's."""
        self._silent_after = settings.broker_budget + LATE
        self._through = through
        self._reference = reference if through != "broker" else ""
        self._is_preferred = is_preferred
        self.known = ServerList("", "", {})
        """The latest list of servers. The driver may replace it with one that another client has learnt."""
        self._ask_at = -inf
        self._broker = _Broker.ABSENT
        self._greet_broker_at = -inf
        self._silent_at = inf
        """When the current entrance counts as failed, unless it answers."""
        self._search_at = inf
        """When to try the next address."""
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
        names = [name for name, address in self.known.servers.items() if address == self.address]
        return next(iter(names), self.address) if self._is_used else ""

    @property
    def has_broker(self) -> bool:
        """Whether the broker works, as far as we know."""
        return self._broker is _Broker.WORKING

    # Connections.

    def on_opening(self, now: float) -> None:
        """Begin without connections. The list of servers is kept."""
        self._broker, self._silent_at = _Broker.ABSENT, inf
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
            self._broker = _Broker.ABSENT
            self._silent_at = self._silent_at if self._is_used else inf
            self._leave_broker(now + GRACE if is_back else now)
        elif self._is_greeted:
            self._begin_search(now)

    # Requests.

    def on_request(self, now: float) -> dict[str, Any]:
        """Note that a request goes to `current`, and return the fields to add to it."""
        self._silent_at = min(self._silent_at, now + self._silent_after)
        return {ENTRANCES: True} if now >= self._ask_at and self._through != "broker" else {}

    def on_reply(self, entrance: Entrance, data: dict[str, Any], now: float) -> None:
        """Handle the reply to a request, and remove the list of servers from its `data`."""
        if entrance == self.current:
            self._silent_at = inf
        code = str(data.get("code"))
        if entrance == "server":
            self._is_misplaced |= code in _CUT_OFF
        elif code in _NO_SERVICE and "server" not in data:  # the broker reaches no server
            self._doubt_broker(now)
        elif self._broker is _Broker.DOUBTED:
            self._broker = _Broker.WORKING
        if listed := take_server_list(data):
            self.known, self._ask_at = listed, now + ASK_AGAIN
            self._is_misplaced |= self._is_used and self._in_order()[0] != self.address
        elif not self.known.servers and "server" not in data and "code" not in data:
            self._reference = ""  # the cluster is not one of Coreto's

    def on_greeting(self, entrance: Entrance, data: dict[str, Any], now: float) -> None:
        """Handle the reply to a `Greeting`."""
        if entrance == "broker":
            self.on_reply(entrance, data, now)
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
            self._search_at = now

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
        if now >= self._silent_at:
            self._silent_at = inf
            self._begin_search(now) if self._is_used else self._doubt_broker(now)
        may_leave = is_idle or not self._is_used
        if may_leave and (self._is_misplaced or (self.address and not self._wants_server)):
            self._begin_search(now)
        if self._is_greeted and not self._is_used and (is_idle or not self.has_broker):
            self._is_used, self._silent_at = True, inf
        if now >= self._next_search():
            self._try_next(now)
        if now >= self._next_broker_greeting():
            self._greet_broker_at = now + GREET_BROKER
            self._greetings.append(Greeting("broker", "status"))

    def deadline(self) -> float:
        return min(self._silent_at, self._next_search(), self._next_broker_greeting())

    def greetings(self) -> list[Greeting]:
        greetings, self._greetings = self._greetings, []
        return greetings

    @property
    def _wants_server(self) -> bool:
        return self._through == "server" or self._broker is not _Broker.WORKING

    def _next_search(self) -> float:
        return self._search_at if self._wants_server and (self.known.servers or self._reference) else inf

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
            self._silent_at = inf
        self._connect("")
        self._is_greeted = self._is_used = self._is_misplaced = False
        self._untried, self._rounds, self._answered = [], 0, ""
        self._search_at = moment

    def _try_next(self, now: float) -> None:
        if not self._untried:
            self._rounds += 1
            self._untried = [*self._in_order(), *filter(None, [self._reference])]
        self._connect(self._untried.pop(0))
        self._greetings.append(Greeting("server", "list" if self.address == self._reference else "status"))
        self._search_at = now + min(PATIENCE * 2 ** min(self._rounds - 1, 8), PATIENCE_MAX)

    def _connect(self, address: str) -> None:
        self.connections += bool(address or self.address)
        self.address = address

    def _in_order(self) -> list[str]:
        servers = self.known.servers
        first = self._answered or servers.get(self.known.coordinator)
        ours = self.address if self._is_used else ""
        return sorted(servers.values(), key=lambda one: (not self._is_preferred(one), one != first, one != ours))
