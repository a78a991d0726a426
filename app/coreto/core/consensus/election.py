"""Decides which server should try to become coordinator: a bully election with pre-vote (replication.md §6.1).

Theory of operation. A voter that has received nothing from a coordinator for a while *calls an election*: it asks every
voter for its rank, and whether the voter hears from a coordinator. The server that called the election becomes a
candidate under two conditions:

- A majority, including this server, does not hear from a coordinator. So a server that only lost its own connections
  cannot depose a healthy coordinator (Raft thesis §9.6, pre-vote).
- No eligible server of higher rank answered (Garcia-Molina 1982, bully).

If a server of lower rank has called an election, the servers of higher rank call one too.

A server of higher rank may answer and still be unable to reach a majority. So a server waits for servers of higher rank
only twice, and then becomes a candidate anyway (Omni-Paxos, EuroSys 2023, §2).

A server may call an election only after a majority has accepted its HELLO (D6). Safety does not depend on this module:
a candidate must still collect promises.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

import msgspec

from coreto.core.consensus.context import Context
from coreto.core.consensus.reports import Reports
from coreto.core.interfaces import Random
from coreto.core.settings import COUNTER_AHEAD_MAX
from coreto.wire.log import is_majority
from coreto.wire.peer import PreVote, PreVoteReply

YIELDS_MAX = 2
"""Number of times that a server yields to one of higher rank before it becomes a candidate anyway (E3)."""
HIGHER_RANK_WAIT = 5.0
"""Maximum wait for a server of higher rank that was started together with this one (E8)."""
ROUNDS_KEPT = 32
"""Number of rounds whose start is remembered, to know how late an answer is."""


class Suspicion(NamedTuple):
    """The coordinator whose silence made us call an election."""

    coordinator: str
    round: int
    since: float


class Election:
    """Calls elections, and answers other servers that call one. Sets `wants_candidacy` when this server should become a
    candidate."""

    def __init__(self, context: Context, random: Random) -> None:
        self._identity = context.identity
        self._log = context.log
        self._outbox = context.outbox
        self._settings = context.settings
        self._timeouts = context.timeouts
        self._random = random
        self._reports = Reports(context)
        self.rank = 0
        """Our rank, or 0 until it is known from the reference or from the disk."""
        self.max_epoch_counter = 0
        """The greatest epoch counter in any message so far."""
        self.wants_candidacy = False
        self.ranks: dict[str, int] = {}
        """The latest known ranks of the other voters."""
        self._heard_at = float("-inf")
        self.heard_coordinator = ""
        """Replica id of the coordinator, or an empty string if we know none or suspect that it is down."""
        self._suspicion: Suspicion | None = None
        """Kept until that server answers the call, or another one coordinates."""
        self._is_extended = False
        self._round = 0
        self._round_started = float("-inf")
        self._round_starts: deque[float] = deque(maxlen=ROUNDS_KEPT)
        self._calling = False
        self._is_unreached = False
        """Whether the latest round ended without a majority. Late replies still count."""
        self._answers: dict[str, PreVoteReply] = {}
        self.was_rejected = False
        """Whether a voter answered in the latest round that it hears from a coordinator."""
        self._yields = 0
        self._reached: deque[bool] = deque(maxlen=2)
        self._patience = 0.0
        self._next_call = float("inf")
        self._started = False
        self.introduced = False
        """Whether a majority has accepted our HELLO."""
        self._next_look = float("inf")
        """When the current attempt to introduce ourselves counts as failed."""
        self._expects_higher_until = float("-inf")

    # State.

    @property
    def is_pre_voting(self) -> bool:
        """Whether an election round that we called is under way."""
        return self._calling

    @property
    def cut_off(self) -> bool:
        """Whether our last two attempts to reach a majority failed."""
        return len(self._reached) == self._reached.maxlen and not any(self._reached)

    @property
    def patience(self) -> float:
        """Seconds without a message from the coordinator after which we call an election."""
        return self._patience

    def hears(self, now: float) -> bool:
        """Whether a message from a coordinator has arrived in the last `suspect_min` seconds."""
        return now - self._heard_at < self._settings.suspect_min

    def deadline(self) -> float:
        if not self.introduced:
            return self._next_look
        if self._calling:
            return self._round_started + self._settings.call_round
        return self._next_call if self._may_call() else float("inf")

    # Events.

    def begin(self, now: float) -> None:
        """Start waiting for a majority to accept our HELLO."""
        self._next_look = now + self._settings.suspect_high

    def expect_higher(self, now: float) -> None:
        """Give a server of higher rank, which is starting too, the time to take part in the first election (E8)."""
        self._expects_higher_until = now + HIGHER_RANK_WAIT

    def start(self, now: float, rank: int) -> None:
        """Allow this server to call elections. It calls the first one as soon as it has a rank (E1)."""
        if not self.introduced:
            self._reached.clear()
        self.introduced = True
        first = not self._started and rank > 0
        self._started |= first
        if first and not self.hears(now):
            self._next_call = now

    def hear(self, now: float, coordinator: str) -> None:
        """Restart all timers, because an APPEND has arrived from `coordinator`."""
        if self._suspicion is not None and self._suspicion.coordinator != coordinator:
            self._suspicion = None
        elif self._suspicion is not None and not self._may_call():  # a learner has no call to tell slow from cut off
            self._end_suspicion(self._suspicion, now)
        self.heard_coordinator = coordinator
        self._expects_higher_until = float("-inf")
        if self._heard_at == float("-inf") or not self.hears(now):
            self._patience = self._draw_patience(now)
        self._heard_at = now
        self._is_extended = False
        self._next_call = now + self._patience
        self._next_look = now + self._settings.suspect_high
        self._calling = self._is_unreached = False
        self.was_rejected = False
        self._yields = 0
        self._reached.clear()

    def forget_coordinator(self, now: float, *, at_once: bool) -> None:
        """Stop following the current coordinator. If `at_once` is true, call an election now (E5)."""
        self._heard_at, self.heard_coordinator = float("-inf"), ""
        self._next_call = now if at_once else now + self._draw_patience(now)

    def wait_for_candidate(self, now: float) -> None:
        """Wait before calling the next election, because the candidate that we promised is copying our log."""
        self._calling = self._is_unreached = False
        self._yields = 0
        self._next_call = max(self._next_call, now + self._settings.yield_time * self._timeouts.factor(now))

    def extend_timers(self, gap: float) -> None:
        """Extend the timers by `gap` seconds, because this process was suspended (E6)."""
        if not self._is_extended:
            self._is_extended = True
            self._heard_at += gap
            self._next_call += gap
            self._next_look += gap

    def stop_pre_voting(self) -> None:
        """Stop calling elections, because we are now a candidate or the coordinator."""
        self._calling = self._is_unreached = False
        self._next_call = float("inf")
        self._suspicion = None

    def tick(self, now: float) -> None:
        """Start a round if one is due, or end the current one at its deadline."""
        if not self.introduced and now >= self._next_look:
            self._reached.append(False)
            self._next_look = now + self._settings.suspect_high
        if self._calling and now >= self._round_started + self._settings.call_round:
            self._end_round(now)
        elif not self._calling and now >= self._next_call:
            if self.heard_coordinator:
                self._reports.suspected(self.heard_coordinator, "silence", now - self._heard_at)
                self._suspicion, self.heard_coordinator = Suspicion(self.heard_coordinator, self._round + 1, now), ""
            if self._may_call():
                self._start_round(now, "silence")

    def on_pre_vote(self, message: PreVote, now: float, *, live: bool, eligible: bool) -> None:
        """Answer a server that has called an election. If its rank is lower than ours, call an election too (bully)."""
        self._learn(message.sender, message.rank, message.max_epoch_counter)
        self._outbox.send(
            message.sender,
            PreVoteReply(
                round=message.round,
                rank=self.rank,
                eligible=eligible and self.rank > 0,
                coordinator_is_alive=live,
                max_epoch_counter=self.max_epoch_counter,
            ),
        )
        answer = self._answers.get(message.sender)
        if answer is not None and self._calling:
            # The sender has noticed the failure shortly after it answered us.
            self._answers[message.sender] = msgspec.structs.replace(answer, coordinator_is_alive=False)
        lower = (message.rank, message.sender) < (self.rank, self._identity.replica)
        if lower and eligible and not live:
            self.start_pre_vote_now(now, "lower_rank")

    def start_pre_vote_now(self, now: float, reason: str) -> None:
        """Call an election now, if that is allowed. `reason` is a code for the journal."""
        recently = now < self._round_started + self._settings.call_round
        if self.rank and self._may_call() and not self._calling and not recently and self._next_call < float("inf"):
            self._start_round(now, reason)

    def on_pre_vote_reply(self, message: PreVoteReply, now: float) -> None:
        """Store a reply, and end the round once every voter has replied.

        If a reply completes a majority only after the round has timed out, the round is resumed, so that the remaining
        voters can reply too.
        """
        self._learn(message.sender, message.rank, message.max_epoch_counter)
        self._notice_late(message, now)
        if message.round != self._round or not (self._calling or self._is_unreached):
            return
        self._answers[message.sender] = message
        others = {voter.replica for voter in self._log.config.voters} - {self._identity.replica}
        if others <= self._answers.keys():
            self._end_round(now)
        elif self._is_unreached and self._reached_majority():
            self._calling, self._is_unreached, self._round_started = True, False, now

    def _notice_late(self, answer: PreVoteReply, now: float) -> None:
        """Use longer time-outs if this answer shows that its sender is slow (E7).

        It is not enough that we hear a suspected coordinator again, because a healed cut looks the same. But a cut
        would have lost our call.
        """
        suspicion, rounds_ago = self._suspicion, self._round - answer.round
        if suspicion is not None and (answer.sender, answer.round) == (suspicion.coordinator, suspicion.round):
            if answer.coordinator_is_alive or now > suspicion.since + self._settings.call_round:
                self._end_suspicion(suspicion, now)
        elif rounds_ago > 0 and (self._calling or self._is_unreached):
            called_at = self._round_starts[-min(rounds_ago + 1, len(self._round_starts))]
            self._timeouts.on_late_reply(called_at + self._settings.call_round, now)

    def _end_suspicion(self, suspicion: Suspicion, now: float) -> None:
        self._suspicion = None
        self._timeouts.on_late_reply(suspicion.since, now)
        self._patience = self._draw_patience(now)

    # A round.

    def _start_round(self, now: float, reason: str) -> None:
        self._round += 1
        self._calling, self._is_unreached = True, False
        self._round_started = now
        self._round_starts.append(now)
        self._answers = {}
        self._reports.pre_vote_started(self._round, reason)
        for voter in self._log.config.voters:
            if voter.replica != self._identity.replica:
                call = PreVote(round=self._round, rank=self.rank, max_epoch_counter=self.max_epoch_counter)
                self._outbox.send(voter.replica, call)
        if len(self._log.config.voters) == 1:
            self._end_round(now)

    def _end_round(self, now: float) -> None:
        if self._awaits_higher(now):
            self._round_started = now
            return
        self._calling = False
        me = self._identity.replica
        self._is_unreached = not self._reached_majority()
        self._reached.append(not self._is_unreached)
        deaf = {sender for sender, answer in self._answers.items() if not answer.coordinator_is_alive}
        self.was_rejected = any(answer.coordinator_is_alive for answer in self._answers.values())
        if not is_majority(deaf | {me}, self._log.config):
            self._report_end("denied" if self.was_rejected else "unreached")
            self._next_call = now + self._draw_patience(now)
        elif self._higher() and self._yields < YIELDS_MAX:
            self._report_end("yielded")
            self._yields += 1
            self._next_call = now + self._settings.yield_time * self._timeouts.factor(now)
        else:
            self._report_end("runs")
            self._yields = 0
            self.wants_candidacy = True
            self._next_call = now + self._draw_patience(now)

    def _awaits_higher(self, now: float) -> bool:
        """Whether the expected server may be among the voters that have not told their rank in this round."""
        if now >= self._expects_higher_until or self._higher():
            return False
        ranked = {sender for sender, answer in self._answers.items() if answer.rank}
        return not {self._identity.replica, *ranked}.issuperset(self._log.voters)

    def _reached_majority(self) -> bool:
        return is_majority({*self._answers, self._identity.replica}, self._log.config)

    def _higher(self) -> list[str]:
        own = (self.rank, self._identity.replica)
        return [sender for sender, a in self._answers.items() if a.eligible and (a.rank, sender) > own]

    def _report_end(self, outcome: str) -> None:
        denied = [sender for sender, answer in self._answers.items() if answer.coordinator_is_alive]
        self._reports.pre_vote_ended(self._round, outcome, list(self._answers), denied, self._higher())

    def _learn(self, sender: str, rank: int, counter: int) -> None:
        self.ranks[sender] = rank
        if counter <= self.max_epoch_counter + COUNTER_AHEAD_MAX:
            self.max_epoch_counter = max(self.max_epoch_counter, counter)

    def _may_call(self) -> bool:
        return self.introduced and self._identity.replica in self._log.voters

    def _draw_patience(self, now: float) -> float:
        higher = sum((rank, peer) > (self.rank, self._identity.replica) for peer, rank in self.ranks.items())
        drawn = self._random.uniform(self._settings.suspect_low, self._settings.suspect_high)
        return (drawn + self._settings.suspect_place * higher) * self._timeouts.factor(now)
