"""Compares the states of the servers: the same log must produce the same state (replication.md §10).

Theory of operation. The state hash covers every change that was applied. After every `MARK_EVERY` entries each server
records a mark: the index and the hash. It sends its latest mark to the coordinator with the next ACK. Once a majority
has the same hash at an index, APPEND carries that mark. A server with a different hash there has applied an entry
wrongly, because of a bug or faulty memory. It halts without changing its files.
"""

from __future__ import annotations

from collections import Counter

from coreto.wire.log import Config
from coreto.wire.peer import Mark

MARK_EVERY = 1_000
"""Number of entries between two marks."""
MARKS_MAX = 16
"""Maximum marks that a server keeps."""
NO_MARK: Mark = (0, 0)


class Audit:
    """The marks (index and state hash) of one server, and the latest mark of each other server."""

    def __init__(self) -> None:
        self._own: dict[int, int] = {}
        self.latest: Mark = NO_MARK
        self._received: dict[str, Mark] = {}
        self._counted: Config | None = None
        """The configuration in the latest call of `count`, or None if a mark has changed since then."""
        self.agreed: Mark = NO_MARK
        """The latest mark that a majority agrees on."""

    def record(self, index: int, digest: int) -> None:
        """Record that the entry at `index` was applied, and that the state hash is `digest` now."""
        if index % MARK_EVERY == 0:
            self._own[index] = digest
            self.latest = (index, digest)
            self._counted = None
            if len(self._own) > MARKS_MAX:
                del self._own[min(self._own)]

    def record_peer(self, peer: str, mark: Mark) -> None:
        if self._received.get(peer) != mark:
            self._received[peer] = mark
            self._counted = None

    def count(self, me: str, config: Config) -> None:
        """Set `agreed` to the latest mark on which a majority of the voters in `config` agrees."""
        if config is self._counted:
            return
        self._counted = config
        self._received = {v.replica: self._received[v.replica] for v in config.voters if v.replica in self._received}
        marks = self._received | {me: self.latest}
        votes = Counter(marks[v.replica] for v in config.voters if v.replica in marks)
        for mark, count in votes.items():
            if mark > self.agreed and 2 * count > len(config.voters):
                self.agreed = mark

    def contradicts(self, mark: Mark) -> bool:
        """Whether we have a different hash at the index of `mark`."""
        return self._own.get(mark[0], mark[1]) != mark[1]
