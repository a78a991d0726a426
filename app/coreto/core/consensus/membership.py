"""The members of the cluster: voters and learners (replication.md §9).

Theory of operation. A *learner* asks the coordinator for the log (JOIN), copies it like a follower, and serves reads.
It does not count towards a majority. Only the coordinator knows the learners. The voters are in the log.

Voters change one at a time. Each membership change is a log entry with the whole new set of voters. Each server uses
the new set as soon as the entry is in its log. Any majority of the old set shares a server with any majority of the new
set, so they cannot decide differently. Before the next change, the previous one must be committed, and so must an entry
of the coordinator's own epoch (Ongaro's thesis §4.1, with the correction of 2015).

The coordinator changes the voters automatically in three cases:

- A voter returned with a blank disk, and so with a new replica id: add the new replica once it has caught up, then
  remove the old one.
- There are fewer voters than at genesis: add a learner that has caught up and never was a voter.
- A voter has not answered for `REPLACE_AFTER`: add such a learner, then remove the dead voter.

All other changes are made by hand. With `votes_by_hand`, the coordinator adds only voters that returned with a blank
disk, at their old address. Otherwise a student's server could replace one that the teacher has stopped. At another
address, `promote` begins the same replacement.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from coreto.core.consensus.context import Context
from coreto.core.consensus.election import Election
from coreto.core.consensus.handover import LAG_MAX
from coreto.core.consensus.replica import Replica, Role
from coreto.core.consensus.replication import CoordinatorState
from coreto.core.effects import Connect
from coreto.journal.events import MembersChanged, VoterMissing
from coreto.wire.log import APPLY_VERSION, Config, Voter
from coreto.wire.peer import Join, JoinRedirect, JoinRefused, Leave
from coreto.wire.refusal import RefusalError

LEARNERS_MAX = 64
"""Maximum learners of a coordinator."""
AUTOMATIC_VOTERS_MAX = 5
"""The coordinator adds voters automatically up to this number."""
LISTED_SERVERS_MAX = 16
"""Maximum servers that a learner asks for the address of the coordinator."""
LEARNER_TIMEOUT = 5.0
"""The coordinator removes a learner that has sent nothing for this many seconds."""
JOIN_INTERVAL = 1.0
"""Seconds between two JOINs from one learner."""
CHECK_INTERVAL = 0.05
"""Seconds between two checks whether the voters should change."""
JOIN_RETRY_INTERVAL = 0.2
"""Seconds between two JOINs while we do not hear from a coordinator."""
NAME_GRACE = 5.0
"""For this many seconds after its first JOIN, a server may have the same name as the one that it replaces."""
REMAINING_VOTERS_MIN = 3
"""The coordinator keeps at least this many voters when it removes a dead one."""
MISSING_AFTER = 60.0
"""Seconds without a reply after which a voter is reported as missing."""
REPLACE_AFTER = 600.0
"""Seconds without a reply after which a voter is replaced."""


class Learner(msgspec.Struct):
    """A server that copies the log and does not count towards a majority."""

    name: str
    address: str
    last_join_at: float


class Membership:
    """On a learner, joins the cluster. On the coordinator, changes the set of voters."""

    def __init__(
        self, context: Context, replica: Replica, election: Election, address: str, addresses: dict[str, str]
    ) -> None:
        self._identity = context.identity
        self._log = context.log
        self._replica = replica
        self._election = election
        self._outbox = context.outbox
        self._settings = context.settings
        self._addresses = addresses
        self._join = Join(name=context.identity.name, address=address, is_streamed=replica.is_streamed)
        self._next_join = float("-inf")
        self._next_check_at = float("-inf")
        self._learners: dict[str, Learner] = {}
        self._listed: list[tuple[str, str, str]] = []
        """Replica id, name and address of the live servers, from the reference's list."""
        self._reported_missing: set[str] = set()
        self._first_join_at: dict[str, float] = {}
        """The time of each new server's first JOIN."""
        self._superseded: set[str] = set()
        """The voters under whose name another replica has sent JOIN since we last heard a coordinator."""
        self.refused_by = ""
        """Why the coordinator refuses our JOIN, as a key of `texts.error_sentences`. Empty if it does not."""

    # State.

    @property
    def learners(self) -> dict[str, Learner]:
        """The learners of this coordinator, by replica id."""
        return self._learners

    def learner_names(self) -> list[str]:
        """Return the sorted names of the learners, without those that have become voters."""
        voters = self._log.voters
        return sorted(learner.name for replica, learner in self._learners.items() if replica not in voters)

    @property
    def is_committed_voter(self) -> bool:
        """Whether we are a voter in the committed configuration, and no former replica of ours is."""
        voters = self._log.config_at(self._replica.commit_index).voters
        return [voter.replica for voter in voters if voter.name == self._identity.name] == [self._identity.replica]

    @property
    def is_replacing(self) -> bool:
        """Whether the committed voters include both the old and the new replica of a server."""
        voters = self._log.config_at(self._replica.commit_index).voters
        return len({voter.name for voter in voters}) < len(voters)

    def lost_disks(self) -> list[str]:
        """Return the sorted names of the voters that have returned with a blank disk, and are not replaced yet."""
        return sorted({voter.name for voter in self._lost_voters()})

    @property
    def has_lost_majority(self) -> bool:
        """Whether the voters that still have their disks are too few. With an empty log we do not know the voters."""
        return self._log.last.index > 0 and 2 * len(self._lost_voters()) >= len(self._log.config.voters)

    def _lost_voters(self) -> list[Voter]:
        voters = self._log.config.voters
        latest = {voter.name: voter.replica for voter in voters} | {self._identity.name: self._identity.replica}
        return [voter for voter in voters if voter.replica in self._superseded or voter.replica != latest[voter.name]]

    def deadline(self) -> float:
        return self._next_join if self._is_outside else float("inf")

    def tick(self, now: float) -> None:
        """Send JOIN if it is due. On the coordinator, update the members."""
        if self._is_outside and now >= self._next_join:
            self._ask_to_join(now)
        if self._superseded and self._replica.has_live_coordinator(now):
            self._superseded.clear()
        coordinator_state = self._replica.coordinator_state
        if coordinator_state is None:
            self._learners.clear()
            self._first_join_at.clear()
            self._reported_missing.clear()
        elif now >= self._next_check_at:
            self._next_check_at = now + CHECK_INTERVAL
            self._check_members(coordinator_state, now)

    def _check_members(self, coordinator_state: CoordinatorState, now: float) -> None:
        for replica in self._unresponsive_learners(now):
            del self._learners[replica], self._first_join_at[replica]
        self._forget_refused(now)
        self._report_missing(coordinator_state, now)
        voters = {voter.replica for voter in self._log.config.voters}
        coordinator_state.learners = tuple(replica for replica in self._learners if replica not in voters)
        config = self._automatic_change(now) if self._may_change else None
        if config is not None:
            self._propose(config, now)

    # As a learner.

    def on_list(self, rows: list[dict[str, Any]]) -> None:
        """Store the live servers from the reference's list."""
        told = [(row.get("replica"), row.get("name"), row.get("address")) for row in rows if isinstance(row, dict)]
        self._listed = [
            (replica, name, address)
            for replica, name, address in told
            if isinstance(replica, str) and isinstance(name, str) and isinstance(address, str)
            if replica not in ("", self._identity.replica) and address
        ][:LISTED_SERVERS_MAX]

    def on_refused(self, message: JoinRefused) -> None:
        if message.sender == self._replica.coordinator or not self._replica.coordinator:
            self.refused_by = message.rule

    def on_elsewhere(self, message: JoinRedirect, now: float) -> None:
        """Send JOIN to the coordinator whose address a follower sent us."""
        heard = self._replica.coordinator if self._replica.has_live_coordinator(now) else message.replica
        if self._is_outside and message.replica == heard:
            self._connect(message.replica, message.name, message.address)
            self._outbox.send(message.replica, self._join)

    def change_address(self, address: str) -> None:
        """Send JOIN with our new address."""
        self._join = msgspec.structs.replace(self._join, address=address)
        self._next_join = float("-inf")

    def leave(self) -> None:
        """Send LEAVE to the coordinator if we are a learner."""
        if not self._replica.is_voter and self._replica.coordinator:
            self._outbox.send(self._replica.coordinator, Leave())

    @property
    def _is_outside(self) -> bool:
        """Whether we must send JOIN, because we are not a voter or may have been removed while we were down."""
        counted = self._identity.replica in self._log.voters
        return not counted or not self._knows_coordinator or self._election.was_rejected or self._election.cut_off

    @property
    def _knows_coordinator(self) -> bool:
        coordinator = self._replica.coordinator
        return coordinator in self._log.voters or coordinator in ("", self._identity.replica)

    def _ask_to_join(self, now: float) -> None:
        """Send JOIN to the coordinator. If we do not hear from a coordinator, send JOIN to every server that we
        know."""
        coordinator = self._replica.coordinator
        hears = self._replica.has_live_coordinator(now) and coordinator
        self._next_join = now + (JOIN_INTERVAL if hears else JOIN_RETRY_INTERVAL)
        others = [] if hears and self._knows_coordinator else [v.replica for v in self._log.config.voters]
        for peer in dict.fromkeys([*others, *([coordinator] if hears else [])]):
            if peer != self._identity.replica:
                self._outbox.send(peer, self._join)
        # All voters that we know may have been replaced.
        for replica, name, address in () if hears else self._listed:
            if replica not in self._log.voters:
                self._connect(replica, name, address)
                self._outbox.send(replica, self._join)

    # As the coordinator.

    def on_join(self, message: Join, now: float) -> None:
        """Accept a learner. A follower answers with the coordinator's address instead."""
        if self._replica.coordinator_state is None:
            self._redirect_join(message, now)
            return
        if self._replica.coordinator_state.is_voter(message.sender):
            return
        known = self._learners.get(message.sender)
        if known is None and len(self._first_join_at) >= LEARNERS_MAX:
            return
        # Connect even if nothing seems to have changed: a late HELLO may have led us to an old address of the learner.
        self._connect(message.sender, message.name, message.address)
        if message.apply != APPLY_VERSION:
            self._outbox.send(message.sender, JoinRefused(rule="other_version"))
            return
        if message.is_streamed != self._replica.is_streamed:
            rule = "log_in_stream" if self._replica.is_streamed else "log_on_disk"
            self._outbox.send(message.sender, JoinRefused(rule=rule))
            return
        since = self._first_join_at.setdefault(message.sender, now)
        if self._is_name_taken(message, since):
            self._learners.pop(message.sender, None)
            self._outbox.send(message.sender, JoinRefused(rule="name_taken"))
        else:
            self._learners[message.sender] = Learner(message.name, message.address, now)
            self._next_check_at = now

    def on_leave(self, message: Leave) -> None:
        """Remove a learner that has sent LEAVE."""
        self._learners.pop(message.sender, None)
        self._first_join_at.pop(message.sender, None)

    def _connect(self, replica: str, name: str, address: str) -> None:
        """Connect to a peer whose address arrived in a message."""
        # If this address is old, `contact` finds a different one in the reference's list.
        if address and replica in self._addresses:
            self._addresses[replica] = address
        self._outbox.emit(Connect(replica, name, address))

    def _redirect_join(self, message: Join, now: float) -> None:
        coordinator, is_live = self._replica.coordinator, self._replica.has_live_coordinator(now)
        if not is_live and message.sender not in self._log.voters:
            # The sender may have become a voter while we were down, and need our answers to win an election.
            self._connect(message.sender, message.name, message.address)
            namesakes = {voter.replica for voter in self._log.config.voters if voter.name == message.name}
            self._superseded |= namesakes - {self._identity.replica}
        for voter in self._log.config.voters if is_live else ():
            if voter.replica == coordinator:
                address = self._addresses.get(coordinator) or voter.address
                self._connect(message.sender, message.name, message.address)
                self._outbox.send(message.sender, JoinRedirect(replica=coordinator, name=voter.name, address=address))

    def promote(self, name: str, now: float) -> int:
        """Propose to make the learner `name` a voter, and return the log index of the change.

        Return 0 if a live server with this name is a voter already. A dead voter's name proves nothing: the learner
        may be its machine with a blank disk, and then replaces it (M5). Raise `RefusalError` if the change is
        impossible now.
        """
        namesakes = self._voters_named(name)
        if index := self._uncommitted_change_index(name) if namesakes else 0:
            return index
        if not self._active_peers(now).isdisjoint(namesakes) or self._identity.replica in namesakes:
            return 0
        replica = self._live_learner(name, now)
        if not replica:
            raise RefusalError("learner_unknown", name=name)
        if not self._has_caught_up(replica):
            raise RefusalError("learner_behind", name=name, count=self._entries_behind(replica))
        self._require_no_change_in_progress()
        return self._propose(self._config_with(replica), now)

    def remove(self, name: str, now: float) -> int:
        """Propose to remove the voter `name`, and return the log index of the change.

        Return 0 if the server is not a voter. Raise `RefusalError` if the change is impossible now.
        """
        found = self._voters_named(name)
        if not found:
            return self._uncommitted_change_index(name)
        config = self._config_without(found[0])
        live = self._answering_peers(now) | {self._identity.replica}
        left = [voter for voter in config.voters if voter.replica in live]
        if 2 * len(left) <= len(config.voters):
            raise RefusalError("promote_first" if self.learner_names() else "too_few_left", name=name)
        self._require_no_change_in_progress()
        return self._propose(config, now)

    # Changes.

    @property
    def _may_change(self) -> bool:
        """Whether the latest membership change and the first entry of our epoch are committed (M2)."""
        return self._replica.role is Role.COORDINATOR and not self._log.config_after(self._replica.commit_index)[0]

    def _voters_named(self, name: str) -> list[str]:
        """Return the replica id of the voter `name`, if there is one. Raise `RefusalError` while there are two."""
        namesakes = [voter.replica for voter in self._log.config.voters if voter.name == name]
        if len(namesakes) > 1:
            raise RefusalError("change_under_way")
        return namesakes

    def _uncommitted_change_index(self, name: str) -> int:
        """Return the log index of an uncommitted change that adds or removes `name`, or 0 if there is none."""
        commit = self._replica.commit_index
        index, config = self._log.config_after(commit)
        return (
            index
            if config and _has_voter_named(config, name) != _has_voter_named(self._log.config_at(commit), name)
            else 0
        )

    def _require_no_change_in_progress(self) -> None:
        if not self._may_change:
            raise RefusalError("change_under_way")

    def _propose(self, config: Config, now: float) -> int:
        names = [voter.name for voter in config.voters]
        self._outbox.report(MembersChanged(role="server", name=self._identity.name, voters=names))
        return self._replica.propose_config(now, config)

    def _automatic_change(self, now: float) -> Config | None:
        voters = self._log.config.voters
        names = {voter.name: voter.replica for voter in voters}
        for voter in voters:
            if names[voter.name] != voter.replica:
                return self._config_without(voter.replica)
        live = self._active_peers(now) | {self._identity.replica}
        for replica in self._promotable_learners(now):
            twin = names.get(self._learners[replica].name)
            if len(voters) < self._target_voter_count if twin is None else twin not in live:
                return self._config_with(replica)
        dead = self._long_dead_voter(now)
        if dead and len(voters) > max(self._target_voter_count, REMAINING_VOTERS_MIN):
            return self._config_without(dead)
        fresh = next(self._promotable_learners(now), None) if dead and len(voters) == self._target_voter_count else None
        return self._config_with(fresh) if fresh else None

    @property
    def _target_voter_count(self) -> int:
        return min(len(self._log.initial_config.voters), AUTOMATIC_VOTERS_MAX)

    def _promotable_learners(self, now: float) -> Iterator[str]:
        for replica, learner in self._learners.items():
            is_new = self._has_caught_up(replica) and not self._log.was_voter(replica)
            if is_new and self._may_promote_automatically(replica) and replica == self._live_learner(learner.name, now):
                yield replica

    def _may_promote_automatically(self, replica: str) -> bool:
        """Whether the coordinator is allowed to make a learner a voter automatically."""
        learner = self._learners[replica]
        namesakes = [voter for voter in self._log.config.voters if voter.name == learner.name]
        # We know no address for servers that were started together with us.
        old_addresses = [
            self._addresses.get(voter.replica) or voter.address or self._join.address for voter in namesakes
        ]
        return not self._settings.votes_by_hand or _host_of(learner.address) in map(_host_of, old_addresses)

    def _live_learner(self, name: str, now: float) -> str:
        """Return the replica id of the learner `name`, or an empty string if none answers.

        For a few seconds after a disk is replaced, two learners have the same name. In that case, return the one that
        answered most recently.
        """
        coordinator_state = self._replica.coordinator_state
        found = [replica for replica in self._active_peers(now) if replica in self._learners]
        named = [replica for replica in found if self._learners[replica].name == name]
        return (
            max(named, key=lambda replica: (coordinator_state.last_reply_at(replica), replica), default="")
            if coordinator_state
            else ""
        )

    def _has_caught_up(self, replica: str) -> bool:
        """Whether the learner has nearly the whole log on disk."""
        behind = self._entries_behind(replica)
        # Before its first reply, a learner counts as lacking the whole log, which may be short.
        return behind <= LAG_MAX and behind < self._log.last.index

    def _entries_behind(self, replica: str) -> int:
        coordinator_state = self._replica.coordinator_state
        return self._log.last.index - (coordinator_state.match_index(replica) if coordinator_state else 0)

    def _long_dead_voter(self, now: float) -> str:
        coordinator_state = self._replica.coordinator_state
        assert coordinator_state is not None
        dead = (
            v.replica
            for v in self._log.config.voters
            if now > coordinator_state.last_reply_at(v.replica) + REPLACE_AFTER
        )
        return next(dead, "")

    def _unresponsive_learners(self, now: float) -> list[str]:
        heard = self._active_peers(now)
        late = (replica for replica, learner in self._learners.items() if now > learner.last_join_at + LEARNER_TIMEOUT)
        return [replica for replica in late if replica not in heard]

    def _report_missing(self, coordinator_state: CoordinatorState, now: float) -> None:
        answering = coordinator_state.active_within(MISSING_AFTER, now) | {self._identity.replica}
        voters = self._log.config.voters
        missing = [voter for voter in voters if voter.replica not in answering]
        for voter in missing if self._replica.role is Role.COORDINATOR else ():
            if voter.replica not in self._reported_missing:
                name, left = self._identity.name, len(voters) - len(missing)
                event = VoterMissing(role="server", name=name, voter=voter.name, answering=left, voters=len(voters))
                self._outbox.report(event)
        self._reported_missing = {voter.replica for voter in missing}

    def _forget_refused(self, now: float) -> None:
        """Forget the time of the first JOIN of each server that was refused because of its name."""
        for replica in [replica for replica in self._first_join_at if replica not in self._learners]:
            if now > self._first_join_at[replica] + NAME_GRACE + LEARNER_TIMEOUT:
                del self._first_join_at[replica]

    def _is_name_taken(self, message: Join, first_join_at: float) -> bool:
        """Whether another live server has the learner's name. `first_join_at`: the time of the learner's first JOIN."""
        coordinator_state = self._replica.coordinator_state
        assert coordinator_state is not None
        for voter in self._log.config.voters:
            if voter.name == message.name and voter.replica != message.sender:
                replied_at = coordinator_state.last_reply_at(voter.replica)
                return voter.replica == self._identity.replica or first_join_at + NAME_GRACE < replied_at < float("inf")
        return any(
            learner.name == message.name
            and self._first_join_at[replica] < first_join_at
            and first_join_at + NAME_GRACE < learner.last_join_at
            for replica, learner in self._learners.items()
        )

    def _active_peers(self, now: float) -> set[str]:
        coordinator_state = self._replica.coordinator_state
        return coordinator_state.recently_active(now) if coordinator_state else set()

    def _answering_peers(self, now: float) -> set[str]:
        """Like `_active_peers`, but without the benefit of the doubt: the coordinator before us is usually down. Until our noop
        is committed, no answer is due, and no change is possible."""
        coordinator_state = self._replica.coordinator_state
        return {
            peer
            for peer in self._active_peers(now)
            if coordinator_state and (coordinator_state.has_replied(peer) or not coordinator_state.is_established)
        }

    def _config_with(self, replica: str) -> Config:
        learner = self._learners[replica]
        return Config((*self._log.config.voters, Voter(replica, learner.name, learner.address)))

    def _config_without(self, replica: str) -> Config:
        return Config(tuple(voter for voter in self._log.config.voters if voter.replica != replica))


def _host_of(address: str) -> str:
    return address.rpartition(":")[0]


def _has_voter_named(config: Config, name: str) -> bool:
    return any(voter.name == name for voter in config.voters)
