"""Retries the requests of Coreto's client until they are answered.

Theory of operation (replication.md §7, "The client key"). All attempts of a write use the same random id, so the
cluster executes the write at most once. The result is an error only if every attempt failed. If no attempt succeeded
and the outcome of one is unknown, the result is `unknown`.

An error counts only if it is the reply to the latest attempt. An earlier attempt may fail although a later one
succeeds, for example because the user has logged in since.

Only one broker can order the attempts of a write. So if an attempt is in doubt and any went directly to a server, a
refusal is `unknown`: the other attempt may still arrive and succeed.

The broker knows only the replies that it has passed on (§8). So a read is `linear` if it goes directly to a server, or
if this client has seen more there than through the broker.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Any

import msgspec

from coreto.core.client.round_trips import RoundTrips
from coreto.core.settings import Settings
from coreto.wire.envelope import is_failure
from coreto.wire.services import READS, WRITES, read_index

RETRY_PAUSE = 0.2
"""Seconds before a refused request is retried."""
ATTEMPTS_MAX = 1_000_000
"""Maximum attempts of one request."""

_RETRIED = frozenset({"no_coordinator", "overloaded", "unknown"})


class Attempt(msgspec.Struct, frozen=True):
    """A request to send now. Pass `token` to `on_answer` together with the reply."""

    token: int
    service: str
    data: dict[str, Any]


class Ended(msgspec.Struct, frozen=True):
    """The result of a request. `code` is `ok`, an error code of the protocol, or `silence` if no reply ever arrived."""

    number: int
    code: str
    data: dict[str, Any]


class Call(msgspec.Struct):
    """A request that has no result yet."""

    number: int
    service: str
    data: dict[str, Any]
    deadline: float
    again_at: float = 0.0
    attempts: int = 0
    """Number of attempts so far."""
    unanswered: bool = False
    """Whether the latest attempt has not been answered yet."""
    doubtful: bool = False
    """Whether an attempt may be in the log although we do not know its outcome."""
    was_direct: bool = False
    """Whether an attempt went directly to a server."""
    answer: dict[str, Any] = {}
    code: str = "silence"


class Session:
    """Retries each request until it has a result. `take` returns the attempts to send, and `ended` returns the
    results."""

    def __init__(self, new_id: Callable[[], str], settings: Settings, trips: RoundTrips | None = None) -> None:
        """`trips` prolongs the waits for a reply on a slow network."""
        self._trips = trips or RoundTrips()
        self._new_id = new_id
        self._settings = settings
        self._calls: dict[int, Call] = {}
        self._count = 0
        self._unsent: dict[int, Call] = {}
        self._seen = {False: 0, True: 0}
        """The highest log index in a reply, through the broker and directly."""
        self._ended: list[Ended] = []

    def submit(self, service: str, data: dict[str, Any], now: float, seconds: float | None = None) -> int:
        """Start a request and return its number. `seconds` replaces the usual time limit."""
        self._count += 1
        if service in WRITES:
            data = {"id": self._new_id(), **data}
        call = Call(self._count, service, data, now + (seconds or self._settings.client_deadline))
        self._calls[call.number] = call
        self._attempt(call, now)
        return call.number

    def on_answer(self, token: int, data: dict[str, Any], now: float, *, is_direct: bool = False) -> None:
        """Handle the reply to an attempt. `is_direct`: whether it came without the broker."""
        self._seen[is_direct] = max(self._seen[is_direct], read_index(data.get("index")))
        number, attempt = divmod(token, ATTEMPTS_MAX)
        call = self._calls.get(number)
        code = str(data.get("code", "refused")) if is_failure(data) else "ok"
        if call is None:
            return
        call.answer, call.code = data, code
        if code == "unknown":
            call.doubtful = True
        if code != "ok" and attempt != call.attempts:
            return
        call.unanswered = False
        repeated = code in _RETRIED and not data.get("final")
        is_forbidden = "index" not in data and "rule" in data  # by the teacher, so the log has no trace of it
        if repeated or (code == "no_quorum" and call.doubtful):
            call.again_at = now + RETRY_PAUSE
        elif code == "refused" and call.doubtful and call.service in WRITES and (call.was_direct or is_forbidden):
            self._end(call, "unknown")  # the earlier attempt may still arrive
        else:
            self._end(call, code)

    def on_disconnected(self, now: float) -> None:
        """Retry all open requests now, because their connection is not used any more."""
        for call in self._calls.values():
            call.doubtful = call.doubtful or call.unanswered
            call.unanswered = False
            call.again_at = now

    def abandon(self) -> None:
        """Forget all open requests."""
        self._calls.clear()
        self._unsent.clear()

    @property
    def is_idle(self) -> bool:
        """Whether no reply is awaited."""
        return not any(call.unanswered for call in self._calls.values())

    def tick(self, now: float) -> None:
        """Retry the requests that are due, and give up on those that have timed out."""
        for call in list(self._calls.values()):
            if now >= call.deadline + self._trips.allowance:
                may_be_stored = call.doubtful or (call.unanswered and call.service in WRITES)
                self._end(call, "unknown" if may_be_stored and call.code != "silence" else call.code)
            elif now >= call.again_at:
                call.doubtful = call.doubtful or call.unanswered
                self._attempt(call, now)

    def deadline(self) -> float:
        allowance = self._trips.allowance
        return min((min(call.deadline + allowance, call.again_at) for call in self._calls.values()), default=inf)

    def take(self, *, is_direct: bool = False) -> list[Attempt]:
        """Return the attempts to send now. `is_direct`: whether they go to a server, and not to the broker."""
        attempts = []
        for call in self._unsent.values():
            call.attempts += 1
            call.unanswered = True
            call.was_direct |= is_direct
            data = call.data
            is_session_read = call.service in READS and data.get("level", "session") == "session"
            if is_session_read and (is_direct or self._seen[True] > self._seen[False]):
                data = data | {"level": "linear"}
            attempts.append(Attempt(call.number * ATTEMPTS_MAX + call.attempts, call.service, data))
        self._unsent.clear()
        return attempts

    def ended(self) -> list[Ended]:
        """Return the results that are new since the last call."""
        ended, self._ended = self._ended, []
        return ended

    def _attempt(self, call: Call, now: float) -> None:
        call.again_at = now + self._settings.client_attempt + self._trips.worst
        self._unsent[call.number] = call

    def _end(self, call: Call, code: str) -> None:
        del self._calls[call.number]
        self._unsent.pop(call.number, None)
        self._ended.append(Ended(call.number, code, call.answer))
