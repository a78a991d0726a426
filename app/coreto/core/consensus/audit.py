"""Compares the states of the servers: the same log must produce the same state (replication.md §10).

Theory of operation. The state hash covers every change that was applied. After every `HASH_INTERVAL` entries each server
records a mark: the index and the hash. It sends its latest mark to the coordinator with the next ACK. Once a majority
has the same hash at an index, APPEND carries that mark. A server with a different hash there has applied an entry
wrongly, because of a bug or faulty memory. It halts without changing its files.

A server that has installed a snapshot is a *copy*: it has inherited its hash, and repeats any mistake of its source. So
its mark does not count towards that majority, until one of its marks has been agreed on. If voters differ and no
majority decides, each copy derives its state from the log, and then counts (N6).
"""

from __future__ import annotations

from collections import Counter

from coreto.wire.log import Config
from coreto.wire.peer import IndexedStateHash

HASH_INTERVAL = 1_000
"""Number of entries between two marks."""
HASHES_MAX = 16
"""Maximum marks that a server keeps."""
NO_STATE_HASH: IndexedStateHash = (0, 0)


class StateHashes:
    """The marks (index and state hash) of one server, and the latest mark of each other server."""

    def __init__(self, *, is_copy: bool = False) -> None:
        self.is_copy = is_copy
        self.is_disputed = False
        """Whether two voters have different hashes at an index after `agreed`."""
        self._own: dict[int, int] = {}
        self.latest: IndexedStateHash = NO_STATE_HASH
        self._received: dict[str, tuple[IndexedStateHash, bool]] = {}
        """The latest mark of each peer, and whether the peer is a copy."""
        self._counted: Config | None = None
        """The configuration in the latest call of `count`, or None if a mark has changed since then."""
        self.agreed: IndexedStateHash = NO_STATE_HASH
        """The latest mark that a majority agrees on."""

    def record(self, index: int, digest: int) -> None:
        """Record that the entry at `index` was applied, and that the state hash is `digest` now."""
        if index % HASH_INTERVAL == 0:
            self._own[index] = digest
            self.latest = (index, digest)
            self._counted = None
            if len(self._own) > HASHES_MAX:
                del self._own[min(self._own)]

    def record_peer(self, peer: str, mark: IndexedStateHash, *, is_copy: bool = False) -> None:
        if self._received.get(peer) != (mark, is_copy):
            self._received[peer] = mark, is_copy
            self._counted = None

    def count(self, me: str, config: Config) -> None:
        """Set `agreed` to the latest mark that all voters in `config` have, or a majority without copies."""
        if config is self._counted:
            return
        self._counted = config
        self._received = {v.replica: self._received[v.replica] for v in config.voters if v.replica in self._received}
        marks = self._received | {me: (self.latest, self.is_copy)}
        votes = [marks[v.replica] for v in config.voters if v.replica in marks]
        holders = Counter(mark for mark, _is_copy in votes)
        witnesses = Counter(mark for mark, is_copy in votes if not is_copy)
        for mark, count in holders.items():
            if mark > self.agreed and (2 * witnesses[mark] > len(config.voters) or count == len(config.voters)):
                self.agreed = mark
        undecided = [index for index, _digest in holders if index > self.agreed[0]]
        self.is_disputed = len(set(undecided)) < len(undecided)

    def confirm(self, agreed: IndexedStateHash) -> bool:
        """Stop being a copy if we have the agreed mark; return whether we have it."""
        if self._own.get(agreed[0]) == agreed[1]:
            self.is_copy, self._counted = False, None
        return not self.is_copy

    def contradicts(self, mark: IndexedStateHash) -> bool:
        """Whether we have a different hash at the index of `mark`."""
        return self._own.get(mark[0], mark[1]) != mark[1]
