"""Sends a server's heartbeats to the broker and the reference, and keeps the addresses of its peers.

Theory of operation. The broker receives READY at regular intervals, and immediately when the coordinator changes. The
reference gives the server a rank once, and receives heartbeats afterwards. The addresses of peers come from the
configuration and from the reference's list. They are stored on disk, so that servers find each other while the
reference is down (replication.md §3).
"""

from __future__ import annotations

from typing import Any

from coreto.core.chat.chat import Chat
from coreto.core.chat.moderation import silenced_machines
from coreto.core.consensus.context import Context, Environment
from coreto.core.consensus.election import Election
from coreto.core.consensus.replica import Replica, Role
from coreto.core.effects import Connect
from coreto.wire.broker_messages import Ready
from coreto.wire.log import Config, Epoch, Voter
from coreto.wire.request_readers import read_address
from coreto.wire.services import Heartbeat, ListServers, RankRequest

LIST_RETRY_INTERVAL = 0.2
"""Seconds between two requests for the list of servers while the address of a voter is unknown."""
LIST_REFRESH_INTERVAL = 2.0
"""Seconds between two requests for the list while all addresses are known."""
READY_IDLE = 2.5
"""Heartbeat intervals between two READYs of an idle server."""
WAKE_IDLE = 1.2
"""An idle server sends its regular messages in the turn of a heartbeat. It wakes up by itself only after this many
heartbeat intervals without a turn. After a longer sleep it would believe that it was suspended (E6)."""
NON_VOTERS_MAX = 64
"""Maximum remembered addresses of servers that are not voters."""


class Heartbeats:
    """Sends the heartbeats of one server and connects to its peers."""

    def __init__(
        self,
        context: Context,
        environment: Environment,
        replica: Replica,
        election: Election,
        chat: Chat,
        rank: int,
        addresses: dict[str, str],
    ) -> None:
        self._identity = context.identity
        self._log = context.log
        self._replica = replica
        self._election = election
        self._chat = chat
        self._outbox = context.outbox
        self._settings = context.settings
        self._address = environment.address
        self.rank = rank
        """Our rank, from the disk or from the reference."""
        self._addresses = addresses
        """Addresses of the peers, by replica id."""
        self._look_up = environment.looks_up_peers
        self._connected: set[str] = set()
        self._connected_configs: tuple[Config | None, Config | None] = (None, None)
        """The configurations for which `_connected` was last updated."""
        self._non_voters: dict[str, str] = {}
        """Addresses of servers that are not voters, by replica id."""
        self._told: dict[str, str] = {}
        """The address that each voter has told us since we started, by replica id."""
        self._next_ready = float("-inf")
        self._latest_ready: Ready | None = None
        self._news_at = self._ticked_at = float("-inf")
        self._is_idle = False
        """Whether we have a coordinator, and READY has said nothing new for a while."""
        self._next_reference = float("-inf")
        self._next_list = float("-inf")
        self.is_registered = False
        """Whether the reference has given us a rank since we started."""
        self.was_served = False
        """Whether a broker has sent us a request."""
        self._reported_role: tuple[Role, Epoch] | None = None

    def on_rank(self, rank: int) -> None:
        self.is_registered = True
        if rank != self.rank:
            self.rank = rank
            self._outbox.set_persistent("rank", (rank,))

    def on_list(self, rows: list[dict[str, Any]], now: float) -> None:
        """Connect to voters whose address in the reference's list is new."""
        if not self._look_up:
            return
        found = {row.get("name"): row for row in rows if isinstance(row, dict)}
        for voter in self._voters():
            row = found.get(voter.name, {})
            address, known = read_address(row), self._addresses.get(voter.replica)
            # Another replica may have registered this name. External references send no replica id.
            is_meant = row.get("replica", voter.replica) == voter.replica
            if is_meant and address not in ("", known):
                self._connect(voter, address)
        self._next_list = now + (LIST_RETRY_INTERVAL if self._is_missing() else LIST_REFRESH_INTERVAL)

    def deadline(self) -> float:
        if self._is_idle:
            return self._ticked_at + WAKE_IDLE * self._settings.heartbeat
        return min(self._next_ready, self._next_reference, self._next_list if self._look_up else float("inf"))

    def tick(self, now: float) -> None:
        """Send the heartbeats and requests that are due."""
        self.connect_voters()
        self._ticked_at = now
        if now >= self._next_ready:
            ready = self._ready(now)
            if ready != self._latest_ready or not self._replica.coordinator:
                self._latest_ready, self._news_at = ready, now
            self._is_idle = now > self._news_at + self._settings.idle_after
            self._next_ready = now + self._settings.heartbeat * (READY_IDLE if self._is_idle else 1)
            self._outbox.send_broker(ready)
        if now >= self._next_reference:
            self._next_reference = now + self._settings.reference_heartbeat
            self._ask_reference()
        if self._look_up and now >= self._next_list:
            self._next_list = now + LIST_RETRY_INTERVAL
            self._outbox.ask_reference(ListServers())

    def report_change(self, now: float) -> None:
        """Send READY to the broker immediately if the coordinator has changed."""
        current = self._replica.role, self._replica.epoch
        if current != self._reported_role:
            self._reported_role = current
            self._next_ready = now
            self.tick(now)

    def schedule_heartbeat(self, now: float) -> None:
        """Send a heartbeat to the reference at the next tick."""
        self._next_reference = now

    # Peers.

    def connect_voters(self) -> None:
        candidacy = self._replica.candidacy
        configs = self._log.config, candidacy.config if candidacy is not None else None
        if configs[0] is self._connected_configs[0] and configs[1] is self._connected_configs[1]:
            return
        if configs[0] is not self._connected_configs[0]:
            self._connected &= self._log.voters
        self._connected_configs = configs
        for voter in self._voters():
            if voter.replica not in self._connected:
                self._connected.add(voter.replica)
                self._connect(voter, self._addresses.get(voter.replica) or voter.address)

    def _voters(self) -> list[Voter]:
        """Return the voters in our configuration. If we are a candidate, also return the voters in the configuration of
        the log that we are adopting, because we may need their promises (P3)."""
        candidacy = self._replica.candidacy
        further = candidacy.config.voters if candidacy is not None else ()
        return list({voter.replica: voter for voter in (*further, *self._log.config.voters)}.values())

    def change_address(self, address: str) -> None:
        """Send our new address to the reference at the next tick."""
        self._address = address
        self._next_reference = float("-inf")

    @property
    def address(self) -> str:
        return self._address

    def voter_addresses(self) -> dict[str, str]:
        """Return the address of each voter by name; it is empty if it is unknown."""
        known = self._addresses | self._told | {self._identity.replica: self._address}
        return {voter.name: known.get(voter.replica, voter.address) for voter in self._log.config.voters}

    def note_address(self, replica: str, address: str) -> None:
        """Remember the address in a HELLO or in its answer, for clients."""
        if address:
            told = self._told | {replica: address}
            self._told = {voter: told[voter] for voter in told if voter in self._log.voters}

    def connect_sender(self, replica: str, name: str, address: str) -> None:
        """Connect to the sender of a HELLO, if the sender or its address is new to us."""
        self.note_address(replica, address)
        for voter in self._log.config.voters:
            if voter.replica == replica and address != (self._addresses.get(replica) or voter.address or address):
                self._connect(voter, address)
        if replica not in self._log.voters and self._non_voters.get(replica) != address:
            self._non_voters[replica] = address
            if len(self._non_voters) > NON_VOTERS_MAX:
                del self._non_voters[next(iter(self._non_voters))]
            self._outbox.emit(Connect(replica, name, address))

    def _connect(self, voter: Voter, address: str) -> None:
        if voter.replica == self._identity.replica:
            return
        if address and address != self._addresses.get(voter.replica):
            self._addresses[voter.replica] = address
            self._outbox.set_persistent("addresses", tuple(part for item in self._addresses.items() for part in item))
        self._outbox.emit(Connect(voter.replica, voter.name, address))

    def _is_missing(self) -> bool:
        voters = {voter.replica for voter in self._log.config.voters} - {self._identity.replica}
        return not voters <= self._addresses.keys()

    # Broker and reference.

    def _ready(self, now: float) -> Ready:
        who, replica = self._identity, self._replica
        is_voter = any(voter.replica == who.replica for voter in self._log.config.voters)
        return Ready(
            name=who.name,
            replica=who.replica,
            cluster=who.cluster,
            incarnation=who.incarnation,
            role=replica.role.value,
            epoch=replica.epoch,
            commit=replica.commit_index,
            applied=self._chat.applied,
            was_served=self.was_served,
            is_stranded=not is_voter and not replica.has_live_coordinator(now),
        )

    def _ask_reference(self) -> None:
        name, replica, cluster = self._identity.name, self._identity.replica, self._identity.cluster
        if not self.is_registered:
            self._outbox.ask_reference(RankRequest(name, self._address, replica, self.rank, cluster=cluster))
        else:
            leads = self._replica.role is Role.COORDINATOR
            counter = self._replica.epoch.counter
            rank = self._election.rank
            silenced = silenced_machines(self._chat.tables) if leads else ()
            self._outbox.ask_reference(Heartbeat(name, self._address, leads, counter, rank, replica, cluster, silenced))
