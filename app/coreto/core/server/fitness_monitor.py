"""Collects the measurements from which `Fitness` decides, and acts on its verdict (replication.md §6.6).

Twice a second a voter ends a *round*. In a healthy cluster it only looks at its own delays, and sends nothing. A voter
has a *doubt* if it is slow, lacks the proxy, or wants the role of a lower rank. It then sends every voter a `Ping` in
each round, and they do the same for as long as anybody has a doubt. A `Ping` carries the sender's `Vitals`, and its
`Pong` gives the round trip (F5).
"""

from __future__ import annotations

from math import inf

import msgspec

from coreto.core.consensus.context import Context
from coreto.core.consensus.election import Election
from coreto.core.consensus.fitness import TO_STAY_BEHIND, Fitness, choose_successor
from coreto.core.consensus.membership import Membership
from coreto.core.consensus.replica import Replica
from coreto.core.server.delays import BROKER_SAMPLES, FRESH_SECONDS, OwnDelays, PeerDelays, RoundTrips
from coreto.core.server.disk_writer import DiskWriter
from coreto.core.server.heartbeats import IDLE_WAKE_INTERVALS, Heartbeats
from coreto.wire.peer import Ping, Pong
from coreto.wire.vitals import Handicap, Vitals

ROUND_SECONDS = 0.5
PROMPT_SECONDS = TO_STAY_BEHIND.extra_seconds
"""A shorter delay raises no doubt, because no rival could be far quicker."""
DISK_TEST_SECONDS = 5.0
"""The time of a sync is news for this long. In a silent chat, a test write renews it."""
REQUEST_SECONDS = 0.001
"""Each request of a round excuses this much of a coordinator's delay: the same load would delay a rival too."""
OWN_SHARE = 0.25
"""A machine's own delay lengthens its round trips too. So it gets the blame if it is this share of the whole wait."""


class FitnessMonitor:
    """Runs the rounds of one server."""

    def __init__(
        self,
        context: Context,
        replica: Replica,
        election: Election,
        membership: Membership,
        heartbeats: Heartbeats,
        writer: DiskWriter,
    ) -> None:
        self._me = context.identity.replica
        self._log = context.log
        self._outbox = context.outbox
        self._allows_handovers = context.settings.preempt
        self._replica = replica
        self._election = election
        self._membership = membership
        self._heartbeats = heartbeats
        self._writer = writer

        self.own_delays = OwnDelays(sleep_max=IDLE_WAKE_INTERVALS * context.settings.heartbeat)
        self.broker_round_trips = RoundTrips(BROKER_SAMPLES)
        self.reaches_proxy = True
        """Set by the driver. False also while it is still connecting."""
        self.next_round_at = -inf
        self._peers = PeerDelays()
        self._round_began_at = -inf
        self._requests_before_round = 0
        self._peer_doubts_until = -inf
        self._is_pinging = False
        self._reported_cause = ""

    # Messages.

    def on_ping(self, ping: Ping, now: float) -> None:
        if ping.sender not in self._log.voters:
            return
        self._outbox.send(ping.sender, Pong(sent_at=ping.sent_at))
        self._peers.on_vitals(ping.sender, ping.vitals, now)
        if ping.has_doubt:
            self._peer_doubts_until = now + FRESH_SECONDS

    def on_pong(self, pong: Pong, now: float) -> None:
        if pong.sender in self._log.voters:
            self._peers.on_pong(pong.sender, pong.sent_at, now)

    def handicaps(self, now: float) -> dict[str, Handicap]:
        """Return why voters cannot serve, by name, as far as we know."""
        known = {peer: vitals.handicap for peer, vitals in self._peers.heard(now).items()}
        known[self._me] = self._election.fitness.symptom
        return {self._log.name_of(voter): handicap for voter, handicap in known.items() if handicap}

    # Rounds.

    def end_round(self, request_total: int, now: float) -> bool:
        """Judge the round, and begin the next. Return whether that gave the server any work.

        `request_total`: how many requests the server has received since its start.
        """
        seconds = now - self._round_began_at
        request_count = request_total - self._requests_before_round
        self._round_began_at = now
        self._requests_before_round = request_total
        self.next_round_at = now + ROUND_SECONDS
        self.own_delays.end_round(now)

        self._replica.check_versions()
        takes_part = self._replica.is_voter and self._replica.voters_measure
        has_doubt = takes_part and self._has_doubt(now)
        was_pinging = self._is_pinging
        self._is_pinging = has_doubt or (takes_part and now < self._peer_doubts_until)
        serves_clients = self._replica.is_established and request_count > 0
        self._heartbeats.times_next_ready = self._is_pinging or (takes_part and serves_clients)
        self._heartbeats.times_every_ready = self._is_pinging and self._latest_broker_seconds(now) > PROMPT_SECONDS
        if not self._is_pinging:
            if was_pinging:
                self._forget_verdict()
            return was_pinging

        vitals, rivals = self._measure(now)
        if was_pinging:  # otherwise nobody has had a ping to answer
            self._election.fitness.on_round(self._excused(vitals, request_count), rivals.values(), seconds, now)
        self._act_on_verdict(vitals, rivals, now)
        self._send_pings(vitals, now, has_doubt=has_doubt)
        is_newly_asked = not was_pinging and now < self._peer_doubts_until
        if now >= self.own_delays.synced_at + self._disk_test_pause(is_newly_asked=is_newly_asked):
            self._writer.test_disk()
        return True

    def _has_doubt(self, now: float) -> bool:
        if not self._election.fitness.is_fit or not self.reaches_proxy or self._wants_role():
            return True
        delays = [self.own_delays.processor_seconds]
        if now < self.own_delays.synced_at + DISK_TEST_SECONDS:
            delays.append(self.own_delays.disk_seconds)
        if self._replica.coordinator_state is not None:
            delays.append(self._replica.coordinator_state.majority_round_trip(now))
            delays.append(self._latest_broker_seconds(now))
        return max(delays) > PROMPT_SECONDS

    def _latest_broker_seconds(self, now: float) -> float:
        round_trips = self.broker_round_trips.recent(now)
        return round_trips[-1] if round_trips else 0.0

    def _wants_role(self) -> bool:
        return self._allows_handovers and self._replica.outranks_coordinator()

    def _measure(self, now: float) -> tuple[Vitals, dict[str, Vitals]]:
        """Return our vitals, and those of the voters that we reach both ways (F2)."""
        waits = self._peers.acknowledgement_seconds(now)
        heard = self._peers.heard(now)
        rivals = {peer: heard[peer] for peer in waits if peer in self._log.voters}
        followers_needed = len(self._log.voters) // 2
        quickest_followers = sorted(waits[peer] for peer in rivals)[:followers_needed]
        # The quickest of many round trips is that of the link. A broker that is starved itself lengthens the others.
        broker_seconds = min(self.broker_round_trips.recent(now), default=0.0)
        write_seconds = max([self.own_delays.seconds, broker_seconds, *quickest_followers])
        vitals = Vitals(
            rank=self._election.rank,
            reaches_majority=len(quickest_followers) == followers_needed,
            reaches_proxy=self.reaches_proxy,
            own_seconds=self.own_delays.seconds,
            write_seconds=write_seconds,
            slowest_part=self._slowest_part(write_seconds),
            is_eligible=self._replica.is_eligible and not self._replica.awaits_snapshot,
        )
        return vitals, rivals

    def _slowest_part(self, write_seconds: float) -> str:
        if self.own_delays.processor_seconds >= OWN_SHARE * write_seconds:
            return "processor"
        return "disk" if self.own_delays.disk_seconds >= OWN_SHARE * write_seconds else "links"

    def _excused(self, vitals: Vitals, request_count: int) -> Vitals:
        """Take off the delay that a coordinator's load explains. The disk gets no excuse: followers write as much."""
        if not self._replica.is_coordinating:
            return vitals
        unexplained = vitals.write_seconds - request_count * REQUEST_SECONDS
        return msgspec.structs.replace(vitals, write_seconds=max(unexplained, self.own_delays.disk_seconds))

    def _act_on_verdict(self, vitals: Vitals, rivals: dict[str, Vitals], now: float) -> None:
        replica, fitness = self._replica, self._election.fitness
        self._report_verdict()
        # Until a rival has measured its own majority, a good round says nothing.
        was_compared = vitals.reaches_majority and any(rival.reaches_majority for rival in rivals.values())
        replica.is_ready_to_lead = was_compared and fitness.is_ready(replica.handover.target.delay, now)
        # Only the coordinator that began to replace a voter can finish that (M5).
        may_hand_over = self._allows_handovers and replica.is_established and not self._membership.is_replacing
        if may_hand_over and not fitness.can_serve:
            untried = {peer: rival for peer, rival in rivals.items() if not replica.handover.has_just_failed(peer, now)}
            if successor := choose_successor(vitals, untried):
                replica.handover.offer(successor, replica.epoch, vitals.write_seconds, now)

    def _forget_verdict(self) -> None:
        self._replica.is_ready_to_lead = False
        if not self._election.fitness.is_fit:  # we have lost our vote, or an older server has got one
            self._election.fitness = Fitness()
            self._report_verdict()

    def _report_verdict(self) -> None:
        handicap = self._election.fitness.symptom or Handicap(cause="")
        if handicap.cause != self._reported_cause:
            self._reported_cause = handicap.cause
            self._replica.reports.fitness_changed(handicap)

    def _send_pings(self, vitals: Vitals, now: float, *, has_doubt: bool) -> None:
        handicap = self._election.fitness.symptom
        judged = msgspec.structs.replace(vitals, is_ready=self._replica.is_ready_to_lead, handicap=handicap)
        for voter in self._log.config.voters:
            if voter.replica != self._me:
                self._outbox.send(voter.replica, Ping(sent_at=now, vitals=judged, has_doubt=has_doubt))

    def _disk_test_pause(self, *, is_newly_asked: bool) -> float:
        """Return the seconds without a sync after which we test the disk. A test stops a slow server for as long as a
        real write, so there is none unless the result matters."""
        fitness = self._election.fitness
        if fitness.is_fit:
            return DISK_TEST_SECONDS if is_newly_asked or self._wants_role() else inf
        is_disk_on_trial = fitness.can_serve and self.own_delays.disk_seconds > PROMPT_SECONDS
        return ROUND_SECONDS if is_disk_on_trial else DISK_TEST_SECONDS
