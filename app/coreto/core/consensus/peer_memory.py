"""Remembers the state of the other servers, to detect restored disks, late messages and duplicated requests.

Theory of operation (replication.md §3, D6). If a user restores an old copy of a data folder, the server has lost its
latest promises, and would break them. So every server stores, for each peer, the newest epoch that the peer has
promised and the last index that the peer has acknowledged in that epoch.

Each time a server starts, it sends every voter a HELLO with the state of its disk. If a voter remembers more than the
disk has, the server that sent the HELLO halts. A server takes part in elections only after a majority of the voters has
accepted its HELLO.

A server may have missed a change of the voters, and too many of those that it knows may be down. So a majority of the
voters in a better log counts too.

A newer epoch may replace the end of a log. So a shorter log is a sign of a restored disk only within the same epoch.

Each time a server starts, it gets the next number (`incarnation`) and a random nonce. If a data folder was copied, two
servers may have the same number. The nonce distinguishes them.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable

import msgspec

from coreto.core.consensus.context import Context
from coreto.core.interfaces import Value
from coreto.journal.events import ClusterRefused
from coreto.wire.log import EPOCH_ZERO, POSITION_ZERO, Config, Epoch, Position, is_majority
from coreto.wire.peer import Hello, HelloReply, PeerMessage

HELLO_RETRY_INTERVAL = 1.0
"""Seconds between HELLOs to a voter that does not answer, once a majority has accepted ours."""
PEERS_MAX = 256
"""Maximum peers that are remembered. Later ones are ignored."""
_KEY_PREFIX = "peer "


class PeerDiskState(msgspec.Struct):
    """The latest known state of one peer's disk."""

    incarnation: int = 0
    nonce: int = 0
    promised: Epoch = EPOCH_ZERO
    match: int = 0


class PeerMemory:
    """Stores the last known state of each peer's disk, and compares it with the HELLO that the peer sends when it
    restarts."""

    def __init__(self, rows: Iterable[tuple[str, Value]]) -> None:
        """`rows`: the rows read from disk, in the format of `take_changes`."""
        self._peers: dict[str, PeerDiskState] = {}
        self._changed_peers: set[str] = set()
        for key, (incarnation, nonce, counter, replica, match) in rows:
            promised = Epoch(int(counter), str(replica))
            self._peers[key.removeprefix(_KEY_PREFIX)] = PeerDiskState(
                int(incarnation), int(nonce), promised, int(match)
            )

    def record(self, peer: str, incarnation: int, promised: Epoch, match: int) -> None:
        """Remember the state of a peer's disk: the epoch that the peer has promised, and the last log index that it has
        acknowledged in that epoch (`match`).

        Do nothing if we have not accepted a HELLO from the peer since it last started.
        """
        remembered = self._peers.get(peer)
        if (
            remembered is not None
            and remembered.incarnation == incarnation
            and (promised, match) > (remembered.promised, remembered.match)
        ):
            remembered.promised, remembered.match = promised, match
            self._changed_peers.add(peer)

    def check_hello(self, hello: Hello) -> HelloReply:
        """Answer a peer's HELLO. The field `remembered` of the answer is False if the state on the peer's disk is older than
        the one that we remember."""
        remembered = self._peers.get(hello.sender) or PeerDiskState()
        same = (hello.incarnation, hello.nonce) == (remembered.incarnation, remembered.nonce)
        accepted = same or not self._is_older(hello, remembered)
        if accepted and (hello.sender in self._peers or len(self._peers) < PEERS_MAX):
            remembered.incarnation, remembered.nonce = hello.incarnation, hello.nonce
            self._peers[hello.sender] = remembered
            self._changed_peers.add(hello.sender)
        return HelloReply(nonce=hello.nonce, accepted=accepted, promised=remembered.promised, match=remembered.match)

    def take_changes(self) -> list[tuple[str, Value]]:
        """Return the changed rows, for the next disk write."""
        rows: list[tuple[str, Value]] = [
            (_KEY_PREFIX + peer, self._row(self._peers[peer])) for peer in sorted(self._changed_peers)
        ]
        self._changed_peers.clear()
        return rows

    def _is_older(self, hello: Hello, remembered: PeerDiskState) -> bool:
        if hello.incarnation <= remembered.incarnation or hello.promised < remembered.promised:
            return True
        return hello.promised == remembered.promised and hello.last < remembered.match

    def _row(self, remembered: PeerDiskState) -> Value:
        return (remembered.incarnation, remembered.nonce, *remembered.promised, remembered.match)


def is_peer_memory_key(key: str) -> bool:
    """Whether this key belongs to a row of `PeerMemory`."""
    return key.startswith(_KEY_PREFIX)


class HelloHandshake:
    """Sends our HELLO to all voters, and collects their replies."""

    def __init__(self, context: Context, nonce: int, promised: Epoch, address: str) -> None:
        """`nonce`: a random number, chosen each time the server starts. `address`: our own address."""
        identity = context.identity
        self._me = identity.replica
        self._log = context.log
        self._outbox = context.outbox
        self._settings = context.settings
        last = self._log.last.index
        self._hello = Hello(promised=promised, last=last, nonce=nonce, name=identity.name, address=address)
        self._known_by = {identity.replica}
        self._best: tuple[Position, Config | None] = POSITION_ZERO, None
        """The end and the voters of the best log in any answer."""
        self._next = float("-inf")
        self.contradiction: HelloReply | None = None
        """The answer from a peer that remembers more than our disk has; this server must halt."""

    @property
    def done(self) -> bool:
        """Whether a majority of the voters has accepted our HELLO, in our log or in a better one."""
        newer = self._newer_config
        return is_majority(self._known_by, self._log.config) or (
            newer is not None and is_majority(self._known_by, newer)
        )

    @property
    def _newer_config(self) -> Config | None:
        """The voters in the best log that we have heard of, or None if that log is our own."""
        last, config = self._best
        return config if last > self._log.last else None

    def deadline(self) -> float:
        return float("inf") if self._log.voters <= self._known_by else self._next

    def tick(self, now: float, unresponsive: Callable[[float], Collection[str]]) -> None:
        """If a HELLO is due, send it to the voters that have not answered it yet.

        Also send it to the voters that do not answer our other messages (`unresponsive`). They may not know our
        address.
        """
        if now < self._next:
            return
        hurried = not self.done and self._me in self._log.voters
        self._next = now + (self._settings.prepare_again if hurried else HELLO_RETRY_INTERVAL)
        for peer in sorted({*self._unanswered(), *unresponsive(now)}):
            self._outbox.send(peer, self._hello)

    def change_address(self, address: str) -> None:
        """Send HELLO with our new address to every voter."""
        self._hello = msgspec.structs.replace(self._hello, address=address)
        self._known_by = {self._me}
        self._next = float("-inf")

    def greet_again(self, peer: str) -> None:
        """Send HELLO again to a peer that restarted, because the peer may have lost the earlier one."""
        self._known_by -= {peer} - {self._me}
        self._next = float("-inf")

    def greet_candidate(self, candidate: str) -> None:
        """Send HELLO to a candidate whom we may not promise yet. Its answer shows whether the voters have changed."""
        self._outbox.send(candidate, self._hello)

    def on_answer(self, message: HelloReply) -> None:
        """Handle a voter's answer to our HELLO."""
        if message.nonce != self._hello.nonce:
            return
        if message.last > self._best[0]:
            self._best = message.last, message.config
        if message.accepted:
            self._known_by.add(message.sender)
        else:
            self.contradiction = message

    def _unanswered(self) -> list[str]:
        newer = self._newer_config
        voters = (*self._log.config.voters, *(newer.voters if newer is not None else ()))
        return [voter.replica for voter in voters if voter.replica not in self._known_by]


CLUSTERS_MAX = 16
"""Maximum other clusters that are reported."""


class MessageFilter:
    """Rejects messages that come from another cluster, are for another replica, or were sent before their sender
    restarted."""

    def __init__(self, context: Context, introduction: HelloHandshake) -> None:
        self._identity = context.identity
        self._introduction = introduction
        self._outbox = context.outbox
        self._lives: dict[str, int] = {}
        self._clusters: set[str] = set()

    def admits(self, message: PeerMessage) -> bool:
        if message.cluster != self._identity.cluster:
            self._report_stranger(message)
            return False
        return message.receiver in ("", self._identity.replica) and self._is_current(message)

    def _report_stranger(self, message: PeerMessage) -> None:
        """Report a message from a server of another cluster, once for each cluster (replication.md §14, S28)."""
        if message.cluster not in self._clusters and len(self._clusters) < CLUSTERS_MAX:
            self._clusters.add(message.cluster)
            name = self._identity.name
            self._outbox.report(ClusterRefused(role="server", name=name, sender=message.sender, other=message.cluster))

    def _is_current(self, message: PeerMessage) -> bool:
        """Whether a message was sent after its sender's last restart."""
        if isinstance(message, Hello):
            return True  # `PeerMemory` checks it
        remembered = self._lives.get(message.sender, 0)
        if message.incarnation < remembered:
            return False
        if remembered and message.incarnation > remembered:
            self._introduction.greet_again(message.sender)
        self._lives[message.sender] = message.incarnation
        return True


NUMBERS_MAX = 4096
"""Maximum request numbers that are remembered for each sender."""
SENDERS_MAX = 256
"""Maximum senders that are remembered."""


class _Taken(msgspec.Struct):
    numbers: OrderedDict[int, None]
    floor: int = 0
    """Numbers up to this one are rejected."""


class DuplicateFilter:
    """Accepts each forwarded request only once. A request is identified by its sender and its number.

    The network may deliver two copies of a request. If the first copy was refused, the client knows that nothing was
    stored. So the second copy must not be stored either (replication.md §7).
    """

    def __init__(self) -> None:
        self._senders: OrderedDict[str, _Taken] = OrderedDict()

    def admits(self, sender: str, number: int) -> bool:
        """Return whether this is the first copy of a request."""
        taken = self._senders.get(sender)
        if taken is None:
            taken = self._senders[sender] = _Taken(OrderedDict())
            if len(self._senders) > SENDERS_MAX:
                self._senders.popitem(last=False)
        self._senders.move_to_end(sender)
        if number <= taken.floor or number in taken.numbers:
            return False
        taken.numbers[number] = None
        if len(taken.numbers) > NUMBERS_MAX:
            oldest, _ = taken.numbers.popitem(last=False)
            taken.floor = max(taken.floor, oldest)
        return True
