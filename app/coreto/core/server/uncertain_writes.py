"""Remembers the writes whose outcome a server does not know yet (replication.md §7, "Copies")."""

from __future__ import annotations

from collections import OrderedDict

from coreto.wire.log import RequestKey

DOUBT_SECONDS = 5.0
"""Seconds after which the key of a write is deleted, even if the result is still unknown."""


class UncertainWrites:
    """The deduplication keys of writes that might still be committed.

    The server must not refuse any copy of such a write. Otherwise the broker could report that nothing was stored,
    although another copy is committed later.
    """

    def __init__(self) -> None:
        self._since: OrderedDict[tuple[int, int], float] = OrderedDict()
        self._latest = float("-inf")
        """When old keys were last deleted."""

    def begin(self, key: RequestKey | None, now: float) -> None:
        """Record that a copy of the write with this key was proposed or forwarded."""
        if key is None:
            return
        self._since[key.session_id, key.seq] = now
        if now != self._latest:
            self._latest = now
            while next(iter(self._since.values())) < now - DOUBT_SECONDS:
                self._since.popitem(last=False)

    def end(self, key: RequestKey | None) -> None:
        """Delete the key of a write whose log entry was applied or can no longer be committed."""
        if key is not None:
            self._since.pop((key.session_id, key.seq), None)

    def holds(self, key: RequestKey | None) -> bool:
        """Whether a copy of this write may still be committed."""
        return key is not None and (key.session_id, key.seq) in self._since
