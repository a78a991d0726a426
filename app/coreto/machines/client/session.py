"""Retries the requests of Coreto's client until they are answered.

Theory of operation (replication.md §7, "The client key"). All attempts of a write use the same random id, so the
cluster executes the write at most once. The result is an error only if every attempt failed. If no attempt succeeded
and the outcome of one is unknown, the result is `unknown`.

An error counts only if it is the reply to the latest attempt. An earlier attempt may fail although a later one
succeeds, for example because the user has logged in since.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from coreto.machines.settings import Settings
from coreto.wire.envelope import is_failure
from coreto.wire.services import WRITES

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
    answer: dict[str, Any] = {}
    code: str = "silence"


class Session:
    """Retries each request until it has a result. `take` returns the attempts to send, and `ended` returns the
    results."""

    def __init__(self, new_id: Callable[[], str], settings: Settings) -> None:
        self._new_id = new_id
        self._settings = settings
        self._calls: dict[int, Call] = {}
        self._count = 0
        self._attempts: list[Attempt] = []
        self._ended: list[Ended] = []

    def submit(self, service: str, data: dict[str, Any], now: float) -> int:
        """Start a request and return its number."""
        self._count += 1
        if service in WRITES:
            data = {"id": self._new_id(), **data}
        call = Call(self._count, service, data, now + self._settings.client_deadline)
        self._calls[call.number] = call
        self._attempt(call, now)
        return call.number

    def on_answer(self, token: int, data: dict[str, Any], now: float) -> None:
        """Handle the reply to an attempt."""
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
        if repeated or (code == "no_quorum" and call.doubtful):
            call.again_at = now + RETRY_PAUSE
        elif call.doubtful and call.service in WRITES and code == "refused" and "index" not in data and "rule" in data:
            self._end(call, "unknown")  # the teacher forbids the write now, but the earlier attempt may still arrive
        else:
            self._end(call, code)

    def on_disconnected(self, now: float) -> None:
        """Retry all open requests now, because the connection to the broker was lost."""
        for call in self._calls.values():
            call.doubtful = True
            call.again_at = now

    def tick(self, now: float) -> None:
        """Retry the requests that are due, and give up on those that have timed out."""
        for call in list(self._calls.values()):
            if now >= call.deadline:
                may_be_stored = call.doubtful or (call.unanswered and call.service in WRITES)
                self._end(call, "unknown" if may_be_stored and call.code != "silence" else call.code)
            elif now >= call.again_at:
                call.doubtful = call.doubtful or call.unanswered
                self._attempt(call, now)

    def deadline(self) -> float:
        return min((min(call.deadline, call.again_at) for call in self._calls.values()), default=float("inf"))

    def take(self) -> list[Attempt]:
        attempts, self._attempts = self._attempts, []
        return attempts

    def ended(self) -> list[Ended]:
        """Return the results that are new since the last call."""
        ended, self._ended = self._ended, []
        return ended

    def _attempt(self, call: Call, now: float) -> None:
        call.attempts += 1
        call.unanswered = True
        call.again_at = now + self._settings.client_attempt
        self._attempts.append(Attempt(call.number * ATTEMPTS_MAX + call.attempts, call.service, call.data))

    def _end(self, call: Call, code: str) -> None:
        del self._calls[call.number]
        self._ended.append(Ended(call.number, code, call.answer))
