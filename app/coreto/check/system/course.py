"""Uses a running system, and breaks it.

The group's bots are the workload. The check adds to it by repeating their requests with marks for texts, because bots
are slow, and may stop for good when a server dies. Every wait is for a state that the rules need, and has a limit. A
busy computer makes the waits longer; if a limit is reached first, the rules find too little, and give no verdict.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import islice

from coreto.check.system.holdings import not_fetched
from coreto.check.system.record import held
from coreto.check.system.seen import Call
from coreto.check.system.visitor import POLL_SECONDS, QUIET_SECONDS, REPLY_SECONDS, SECONDS_MAX, Visitor
from coreto.compose.plan import VISITOR
from coreto.texts import _

START_SECONDS, WORK_SECONDS, BOTS_SECONDS = 75.0, 90.0, 45.0
OUTAGE_SECONDS = 80.0
"""Real projects notice a dead server after 2 to 70 s."""
SETTLE_SECONDS = 25.0
"""Time for a message to reach a disk, for a server to catch up, or for a bot to go on."""
CUT_SECONDS = 6.0
PERSON, FRIEND, CHANNEL = "visitante", "colega", "visitas"


class Course(Visitor):
    """The steps of one check. They write what they do to the recording's record."""

    def run(self) -> None:
        self._tell(_("waiting for the bots"))
        # If the engine was slow to start the containers, so are the programs in them.
        self._wait(START_SECONDS + 2 * (self._began - self._seen.began), self._is_up)
        if not self._seen.servers:
            return
        self._listen()
        if "envelope" in self._demands:
            self._act_as_a_person()
        if "publish" in self._demands:
            self._wait(QUIET_SECONDS, lambda: bool(self._seen.calls_for("publish")))
        self._listen()
        self._tell(_("sending messages"))
        self._work_calmly()
        if victim := self._victim():
            self._kill_and_restart(victim)
            self._look_until(SETTLE_SECONDS, [victim], self._has_caught_up)
            self._try_the_election_again()
        self._cut()
        if "display" in self._demands and "envelope" not in self._demands:
            self._wait(SETTLE_SECONDS, self._bots_had_time_to_print)
        self._look_last()

    # Steps.

    def _is_up(self) -> bool:
        """Whether every container has a role, or those without one have had their time."""
        seen = self._seen
        talkers = [calls for calls in seen.bots.values() if len(calls) > 2]
        if seen.servers and talkers and not seen.unexplained and len(talkers) == len(seen.clients):
            return True
        firsts = {said.sender: said.time for said in reversed(seen.all)}
        is_quiet = self._stage.now() - max(firsts.values(), default=seen.began) > QUIET_SECONDS
        gone = {entry.name for entry in seen.exits}
        return is_quiet and bool(
            (seen.servers and (seen.calls or not set(seen.unexplained) - gone)) or self._all_gone()
        )

    def _all_gone(self) -> bool:
        return {one.name for one in self._record.members} <= {entry.name for entry in self._seen.exits}

    def _listen(self) -> None:
        place = self._seen.port_of("XPUB") or self._seen.port_of("PUB")
        if place is None and (proxy := self._seen.port_of("XSUB")) and self._numbers.xpub_port not in (None, proxy[1]):
            place = proxy[0], self._numbers.xpub_port or 0
        if place is not None and self._seen.act("listen") is None:
            self._stage.listen(*place)
            self._note("listen", place[0])
            self._wait(REPLY_SECONDS, lambda: any(said.sender == VISITOR for said in self._seen.subscriptions))
            self._stage.sleep(POLL_SECONDS)

    def _act_as_a_person(self) -> None:
        """Send what the interactive client of an edition with fixed names would send. Without it, bots may find no
        channel. Each request goes to every server, since they need not share their data yet."""
        requests: list[tuple[str, dict[str, str]]] = [
            ("login", {"user": PERSON}),
            ("channel", {"channel": CHANNEL}),
            ("users", {}),
            ("channels", {}),
        ]
        if "publish" in self._demands:
            requests.append(("publish", {"user": PERSON, "channel": CHANNEL, "message": ""}))
        if "direct" in self._demands:
            requests += [("login", {"user": FRIEND}), ("message", {"src": FRIEND, "dst": PERSON, "message": ""})]
        if (front := self._front()) is not None:
            for service, data in requests:
                if not all(self._ask_by_name(front, service, data) for _try in range(2 * len(self._seen.servers))):
                    break
        self._wait(POLL_SECONDS, lambda: False)

    def _work_calmly(self) -> None:
        intervals = {"heartbeat": self._numbers.heartbeat_messages, "clock-sync": self._numbers.sync_messages}
        wanted = 3 * max([2, *((number or 0) + 1 for demand, number in intervals.items() if demand in self._demands)])
        since = self._stage.now()
        self._work(WORK_SECONDS, lambda: self._have_answered(self._seen.servers, wanted, since))
        self._work(QUIET_SECONDS, lambda: not self._has_one_long_interval())
        sent = self._stage.now()
        self._ask_for_list()
        self._look(self._seen.servers)
        self._wait(BOTS_SECONDS, self._bots_have_cycled)
        if not self._all_is_stored():
            left = sent + SETTLE_SECONDS + POLL_SECONDS - self._stage.now()
            self._look_until(max(left, 0.0), self._seen.servers, self._all_is_stored)

    def _victim(self) -> str:
        gone = {entry.name for entry in self._seen.exits}
        alive = [server for server in self._seen.servers if server not in gone]
        coordinator = self._seen.coordinator()
        return coordinator if coordinator in alive else next(iter(alive), "")

    def _kill_and_restart(self, victim: str, *, at_once: bool = False) -> None:
        self._tell(_("killing {name}", name=victim))
        self._stage.sleep(POLL_SECONDS)  # the recording's clock is coarse, and the last look must come before the kill
        killed = self._stage.now()
        if not self._do("kill", victim):
            return
        self._note("kill", victim, killed)
        self._wait(POLL_SECONDS, lambda: False)
        if self._seen.survivors and not at_once:
            self._work(OUTAGE_SECONDS, self._outage_is_understood, asks_for_list=True)
            self._look(self._seen.survivors)
        self._tell(_("restarting {name}", name=victim))
        self._note("restart", victim)
        self._do("restart", victim)
        since = self._record.acts[-1].time
        wanted = 2 * (self._numbers.sync_messages or 0) + 2 if "election" in self._demands else 3
        self._work(WORK_SECONDS, lambda: self._have_answered([victim], wanted, since))

    def _try_the_election_again(self) -> None:
        """Servers that start together may miss each other's first announcement in one start, and hear it in the next.
        A server that starts while the others run and listen takes that race out of the verdicts."""
        seen = self._seen
        if "election" not in self._demands or not (seen.reference and seen.survivors and seen.has_publisher):
            return
        killed = seen.time_of("kill")
        is_replaced = seen.coordinator(seen.time_of("restart")) in seen.survivors
        if seen.coordinator(killed) == seen.victim and (is_replaced or seen.is_coordinated(killed)):
            return
        for server in seen.survivors:
            if not self._seen.is_coordinated() and self._left() > 2 * SETTLE_SECONDS:
                self._kill_and_restart(server, at_once=True)
        if self._seen.is_coordinated() and self._left() > SETTLE_SECONDS:
            coordinator = self._seen.coordinator()
            wanted, since = 3 * ((self._numbers.sync_messages or 0) + 1), self._stage.now()
            self._work(SETTLE_SECONDS, lambda: self._have_answered(self._seen.servers, wanted, since))
            self._kill_and_restart(self._seen.coordinator() or coordinator)

    def _cut(self) -> None:
        """Cut a server from all but the broker. No rule judges this; the report says what it cost."""
        seen = self._seen
        is_late = self._stage.now() - seen.began > SECONDS_MAX - 3 * SETTLE_SECONDS
        if not self._replicates() or not seen.survivors or is_late:
            return
        alone = seen.survivors[0]
        others = [*(set(seen.servers) - {alone}), *seen.having("proxy"), *seen.having("reference")]
        self._tell(_("cutting {name} off", name=alone))
        began = self._stage.now()
        if self._stage.do("cut", alone, sorted(others)):
            self._note("cut", alone, began)
            self._stage.sleep(POLL_SECONDS)  # the report leaves out the first second, when the cut may not be complete
            since = self._stage.now()
            self._work(CUT_SECONDS, lambda: self._have_answered([alone], 5, since))
            self._stage.do("heal", alone)
            self._note("heal", alone)
            self._look_until(2 * CUT_SECONDS, seen.servers, lambda: self._hold(seen.servers, self._seen.marks(began)))

    def _look_last(self) -> None:
        """A program may keep what it writes in a buffer until it is asked to stop."""
        if self._all_is_stored():
            return
        self._note("stop")
        for server in self._seen.servers:
            self._stage.do("stop", server)
        self._look(self._seen.servers)

    # What the steps wait for.

    def _have_answered(self, servers: Iterable[str], count: int, since: float) -> bool:
        gone = {entry.name for entry in self._seen.exits}
        return all(len(self._seen.answered(server, since)) >= count for server in servers if server not in gone)

    def _has_one_long_interval(self) -> bool:
        """Whether a server let too many messages pass between its only two requests for the time. Once is no habit."""
        seen, wanted = self._seen, self._numbers.sync_messages
        if not wanted or "clock-sync" not in self._demands:
            return False
        coordinator = seen.coordinator()
        requests = [said for said in seen.time_requests if said.receiver == coordinator]
        gaps = [seen.gaps(server, (said for said in requests if said.author == server)) for server in seen.servers]
        return any(len(own) == 1 and own[0] > wanted + 1 for own in gaps)

    def _bots_have_cycled(self) -> bool:
        if "bot-cycle" not in self._demands:
            return True
        if not self._seen.calls_for("publish") and self._seen.act("listen") is None:
            return True  # there is not even a proxy
        wanted = 2 * (self._numbers.burst or 1) + 2
        gone = {entry.name for entry in self._seen.exits}
        bots = [calls for name, calls in self._seen.bots.items() if name not in gone]
        return all(sum(call.purpose == "publish" for call in calls) >= wanted for calls in bots)

    def _bots_had_time_to_print(self) -> bool:
        """A bot may read its subscriptions only between two cycles."""
        seen = self._seen
        gone = {entry.name for entry in seen.exits}
        silent = [name for name in seen.bots if name not in gone and not seen.marks_printed(name)]
        firsts = [said.time for name in silent for said in islice(seen.marks_delivered(name).values(), 1)]
        return all(self._stage.now() - first > SETTLE_SECONDS for first in firsts)

    def _all_is_stored(self) -> bool:
        seen = self._seen
        sent = seen.marks(until=seen.calm_until)
        if "replication" in self._demands and sent:
            return self._hold(seen.servers, sent[len(sent) // 2 :])
        names = {call.user for call in seen.calls_for("login") if call.is_accepted and call.user}
        return {call.mark for call in sent} | names <= held(self._record.looks)

    def _replicates(self) -> bool:
        return "replication" in self._demands and bool(self._seen.marks()) and self._all_is_stored()

    def _hold(self, servers: Iterable[str], calls: Sequence[Call]) -> bool:
        wanted = {call.mark for call in calls}
        return all(wanted <= held(look for look in self._record.looks if look.server == one) for one in servers)

    def _outage_is_understood(self) -> bool:
        seen = self._seen.around_last_kill()
        since = seen.time_of("kill")
        if not self._have_answered(seen.survivors, 3, since):
            return False
        has_waited = self._stage.now() - since > SETTLE_SECONDS
        if "election" in self._demands and seen.has_publisher and seen.coordinator(since) == seen.victim:
            announced = [naming for naming in seen.announcements if naming.said.time > since]
            if not announced or announced[-1].server == seen.victim:
                return False
            if not self._have_answered(seen.survivors, (self._numbers.sync_messages or 0) + 1, announced[-1].said.time):
                return False
        if seen.calm_since:
            return True  # the first outage has shown the rest
        if "list" in self._demands and seen.listings and seen.removal is None:
            return False
        going_on = [
            sum(call.time > seen.died and bool(call.reply) for call in calls) > 2 for calls in seen.bots.values()
        ]
        return has_waited or "availability" not in self._demands or all(going_on)

    def _has_caught_up(self) -> bool:
        seen = self._seen
        looks = [look for look in self._record.looks if look.server == seen.victim]
        before = held(look for look in looks if look.time < seen.time_of("kill"))
        missed = seen.marks(seen.time_of("kill"), seen.time_of("restart")) if self._replicates() else []
        return before <= looks[-1].holds() and not not_fetched(seen, missed)
