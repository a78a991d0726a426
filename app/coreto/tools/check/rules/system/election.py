"""Rules about the election of the coordinator, and its announcement."""

from __future__ import annotations

from itertools import pairwise

from coreto.texts import _
from coreto.tools.capture.delivery import matches
from coreto.tools.capture.meaning.content import Message
from coreto.tools.check.rules.system.rule import (
    CASES_MIN,
    Conclusion,
    differs,
    fragile,
    names,
    ok,
    question,
    too_few_servers,
    worst,
    wrong,
)
from coreto.tools.check.system.facts import Facts, Naming, chains_in, hubs_of, participants
from coreto.tools.check.system.step_actions import QUIET_SECONDS
from coreto.tools.check.system.steps import OUTAGE_SECONDS, SETTLE_SECONDS, SHORT_OUTAGE_SECONDS
from coreto.tools.check.system.timeline import Outage

TOPIC = "servers"
"""The topic that the assignment demands. A correction may name another one; that only says where to look."""
CHANGES_MAX = 10
"""More changes of the coordinator than this, beyond those of a start, are no race."""


def _cannot_announce() -> Conclusion:
    """Then it is left to chance whether the servers agree."""
    return question(_("No server can announce a coordinator: no publishing socket ever connected."), needs="P13 P14")


def _is_listed_as_alive(facts: Facts, outage: Outage) -> bool:
    """Whether survivors asked the reference for its list, and the dead server stayed on it."""
    survivors = facts.survivors_of(outage)
    removal = facts.removal(outage)
    asks = any(
        message.sender in survivors and outage.since < message.time < outage.until for message, _reply in facts.listings
    )
    return asks and (removal is None or outage.until - removal.time < QUIET_SECONDS / 2)


def _has_worked(facts: Facts, outage: Outage, seconds: float) -> bool:
    """Whether the survivors had enough time and work, and the reference enough time to remove the dead server."""
    survivors = facts.survivors_of(outage)
    request_count = 2 * (facts.edition.numbers.sync_messages or 1)
    has_worked = all(len(facts.answered(server, outage.since, outage.until)) >= request_count for server in survivors)
    return (
        bool(survivors)
        and outage.seconds >= seconds - 1
        and has_worked
        and not (_is_listed_as_alive(facts, outage) and outage.seconds < OUTAGE_SECONDS + SETTLE_SECONDS)
    )


def _nobody_coordinates(facts: Facts) -> list[Outage]:
    """Return the outages that show a system without any coordinator: the likely ones died in turn, and no server ever
    named one, called an election, or asked for the time."""
    long_outages = [outage for outage in facts.kills if _has_worked(facts, outage, SHORT_OUTAGE_SECONDS)]
    knows_a_coordinator = (
        facts.namings or facts.time_requests or facts.election_calls or facts.unread_peer_messages or facts.on_servers
    )
    return long_outages if not knows_a_coordinator and len({outage.name for outage in long_outages}) > 1 else []


def _not_killed(facts: Facts) -> Conclusion:
    if len(facts.servers) < 2:
        return too_few_servers()
    sentence = _("No coordinator was recognised, so none could be killed.")
    return question(sentence, *(facts.on_servers or facts.unread_peer_messages)[-2:], needs="P27 P29")


def elects(facts: Facts) -> Conclusion:
    if outages := _nobody_coordinates(facts):
        sentence = _(
            "The check killed {names} in turn. No server called an election, named a coordinator, or asked "
            "one for the time.",
            names=names(outage.name for outage in outages),
        )
        return wrong(sentence, time=outages[0].since)
    if not facts.has_publisher:
        return _cannot_announce()
    if (outage := facts.election) is None:
        return _not_killed(facts)
    survivors = facts.survivors_of(outage)
    survivor_messages = [
        message
        for message in facts.peer_messages
        if outage.since < message.time < outage.until and message.author in survivors
    ]
    if (winner := facts.successor(outage)) is None:
        return _no_successor(facts, outage, survivor_messages)
    if winner.message.author == facts.reference and not survivor_messages and len(survivors) > 1:
        sentence = _(
            "After {name} died, the reference named {chosen}. The servers sent each other nothing: they held "
            "no election.",
            name=outage.name,
            chosen=winner.server,
        )
        return wrong(sentence, winner.message)
    return _succession(facts, outage, winner)


def _succession(facts: Facts, outage: Outage, winner: Naming) -> Conclusion:
    survivors = facts.survivors_of(outage)
    sentence = _(
        "{seconds} s after {name} died, {chosen} was the coordinator.",
        name=outage.name,
        chosen=winner.server,
        seconds=round(winner.message.time - outage.since),
    )
    request_count = 2 * (facts.edition.numbers.sync_messages or 1)
    claimants = facts.rivals(outage.until).keys() & set(survivors)
    if (
        len(claimants) > 1
        and not facts.time_exchanges(winner.message.time, outage.until)
        and facts.is_coordinated(outage.since)
    ):
        if all(len(facts.answered(server, winner.message.time, outage.until)) >= request_count for server in survivors):
            sentence = _(
                "After {name} died, each of these made itself the coordinator: {names}.",
                name=outage.name,
                names=names(claimants),
            )
            return wrong(sentence, *(facts.rivals(outage.until)[server] for server in sorted(claimants)[:2]))
        return question(sentence, winner.message)
    if len(survivors) > 1 and not facts.election_calls and not facts.unread_peer_messages:
        return differs(sentence + " " + _("No server ever asked another for an election."), winner.message)
    return ok(sentence, winner.message)


def _no_successor(facts: Facts, outage: Outage, survivor_messages: list[Message]) -> Conclusion:
    sentence = _(
        "{name} was the coordinator and died. In {seconds} s, no other server was named.",
        name=outage.name,
        seconds=round(outage.seconds),
    )
    if not _has_worked(facts, outage, OUTAGE_SECONDS) or _may_have_won_silently(facts, outage):
        return question(sentence, *survivor_messages[-2:], needs="P25 P29")._replace(time=outage.since)
    # The winner of an election would be asked for the time, as the dead one was.
    used_to_ask = any(request.time < outage.since for request in facts.time_requests)
    unclear_messages = {*facts.unread_peer_messages, *(() if used_to_ask else facts.election_calls)}
    answered = [
        message for message in survivor_messages if message in unclear_messages and message.number in facts.replies
    ]
    return wrong(sentence, *survivor_messages[-2:], time=outage.since, unless=answered)._replace(needs=("P25", "P29"))


def _may_have_won_silently(facts: Facts, outage: Outage) -> bool:
    """A lone survivor has nobody to ask. It has not taken over if it still names the dead server, or asks it for the
    time as soon as it is back."""
    if len(facts.survivors_of(outage)) != 1:
        return False
    later_messages = [
        message
        for message in facts.peer_messages
        if message.time > outage.until and facts.purpose(message) != "heartbeat"
    ]
    still_asks_the_dead = (
        bool(later_messages) and later_messages[0] in facts.time_requests and later_messages[0].receiver == outage.name
    )
    named_servers = {
        naming.server for naming in facts.namings if outage.until - QUIET_SECONDS < naming.message.time < outage.until
    }
    can_elect = facts.election_calls or facts.unread_peer_messages or facts.announcements
    return bool(can_elect) and not still_asks_the_dead and outage.name not in named_servers


def announces(facts: Facts) -> Conclusion:
    if not facts.has_publisher:
        return _cannot_announce()
    if _is_topic_heard(facts) and (outages := _nobody_coordinates(facts)):
        killed = names(outage.name for outage in outages)
        sentence = _("The check killed {names} in turn, and nothing was ever announced on 'servers'.", names=killed)
        return wrong(sentence, time=outages[0].since)
    if (outage := facts.election) is None:
        return _unannounced(facts) if _is_topic_heard(facts) and not facts.announcements else _not_killed(facts)
    new_announcements = [
        naming.message for naming in facts.announced(outage.since, outage.until) if naming.server != outage.name
    ]
    if not new_announcements:
        return _no_announcement(facts, outage)
    if not any(matches(TOPIC, message.wire.topic) for message in new_announcements):
        return _announced_elsewhere(facts, outage, new_announcements[0])
    if all(message.sender not in facts.servers for message in new_announcements):
        return differs(
            _("The new coordinator was announced by {name}, and not by a server.", name=new_announcements[0].sender),
            new_announcements[0],
        )
    return ok(_("The new coordinator was announced."), new_announcements[0])


def _announced_elsewhere(facts: Facts, outage: Outage, announcement: Message) -> Conclusion:
    sentence = _(
        "The new coordinator was announced on '{topic}'. The assignment demands 'servers'.",
        topic=announcement.wire.topic,
    )
    publications = (publication for publication in facts.publications if outage.since < publication.time < outage.until)
    return wrong(
        sentence,
        announcement,
        unless=[publication for publication in publications if matches(TOPIC, publication.wire.topic)],
    )


def _is_topic_heard(facts: Facts) -> bool:
    """Whether announcements would have been on the wire: a publisher sends nothing without a subscriber."""
    times = [facts.heard_since(server, facts.meaning.topic) for server in facts.servers]
    return bool(times) and max(times) < facts.first_fault_time


def _no_announcement(facts: Facts, outage: Outage) -> Conclusion:
    unread = [
        message
        for message in facts.on_servers
        if outage.since < message.time < outage.until and message in facts.unread_peer_messages
    ]
    successor = facts.successor(outage)
    is_heard = _is_topic_heard(facts)
    if is_heard and successor and outage.until - successor.message.time > QUIET_SECONDS - 1:
        sentence = _("{name} became the coordinator, but nothing was published on 'servers'.", name=successor.server)
        return wrong(sentence, successor.message, unless=unread)
    if facts.announcements and _is_listed_as_alive(facts, outage):
        return question(_("No new coordinator was announced."), *unread[:2], needs="P25 P28")
    is_first_cause = len(facts.survivors_of(outage)) == 1 or not facts.announcements
    if is_heard and is_first_cause and _has_worked(facts, outage, OUTAGE_SECONDS):
        sentence = _("{name} died, and no new coordinator was announced on 'servers'.", name=outage.name)
        return wrong(sentence, time=outage.since, unless=unread)
    return question(_("No new coordinator was announced."), *unread[:2], needs="P28")


def _unannounced(facts: Facts) -> Conclusion:
    """Conclude if an election was held while the check listened, and nothing came on the topic."""
    since = max(facts.heard_since(server, facts.meaning.topic) for server in facts.servers)
    calls = [
        message
        for message in facts.election_calls
        if since < message.time < facts.now - QUIET_SECONDS and facts.is_fault_free(message.time)
    ]
    if (
        calls
        and not any(message in facts.unread_peer_messages for message in facts.on_servers)
        and len({outage.name for outage in facts.kills}) > 1
    ):
        return wrong(_("The servers held an election, and announced nothing on 'servers'."), calls[-1])
    return _not_killed(facts)


def keeps_one_coordinator(facts: Facts) -> Conclusion:
    if not facts.has_publisher:
        return _cannot_announce()
    if (outage := facts.election) is None:
        return _not_killed(facts)._replace(needs=("P28", "P27", "P3"))
    request_count = facts.edition.numbers.sync_messages or 1
    served_after_restart = facts.answered(outage.name, outage.until, outage.next_fault_time)
    if len(served_after_restart) <= request_count:
        return question(_("{name} did too little after its restart.", name=outage.name))
    settled_at = served_after_restart[len(served_after_restart) // 3].request.time
    # An announcement that is sent right after a start is lost only sometimes, so every return counts.
    relevant_outages = [
        kill
        for kill in facts.kills
        if kill == outage or facts.is_coordinated(kill.since) or not facts.announced(kill.until, kill.next_fault_time)
    ]
    return (
        _keeps_changing(facts)
        or _has_rivals(facts, settled_at, outage.next_fault_time)
        or worst(_left_out(facts, kill) or _asks_a_follower(facts, kill) for kill in relevant_outages)
        or _all_ask_one(facts, outage, settled_at)
        or _all_name_one(facts, outage, settled_at)
        or question(_("No coordinator was recognised after the restart."), needs="P27")
    )


def _keeps_changing(facts: Facts) -> Conclusion | None:
    for span in facts.fault_free_spans:
        changes = [new.message for old, new in pairwise(facts.announced(*span)) if old.server != new.server]
        if len(changes) > CHANGES_MAX + len(facts.servers):
            return question(
                _("The coordinator changed {count} times while no server was down.", count=len(changes)), *changes[-3:]
            )
    return None


def _claims(facts: Facts, since: float, until: float) -> list[Naming]:
    return [naming for naming in facts.announced(since, until) if naming.server == naming.message.author]


def _has_rivals(facts: Facts, since: float, until: float) -> Conclusion | None:
    claims = _claims(facts, since, until)
    if sum(claim.server != next_claim.server for claim, next_claim in pairwise(claims)) < 2:
        return None
    claimants = names(claim.server for claim in claims)
    sentence = _("After the restart, several servers keep announcing themselves: {names}.", names=claimants)
    return fragile(
        sentence, claims[-2].message, claims[-1].message, fix=_("let each server accept the announced winner")
    )


def _asks_a_follower(facts: Facts, outage: Outage) -> Conclusion | None:
    """Conclude if the servers still form a chain after a return and its last announcement. The two requests must take
    turns: C→B and then B→A may be a change of the coordinator, but C→B, B→A, C→B is none."""
    until = outage.next_fault_time
    since = max([outage.until, *(naming.message.time for naming in facts.announced(outage.until, until))])
    exchanges = facts.time_exchanges(since, until)[-4 * len(facts.servers) :]
    for chain in chains_in(exchanges):
        routes = {(message.sender, message.receiver) for message in chain}
        senders = [message.sender for message in exchanges if (message.sender, message.receiver) in routes]
        if sum(sender != next_sender for sender, next_sender in pairwise(senders)) > 1:
            sentence = _(
                "After the restart, {name} asks {middle} for the time, but {middle} asks {coordinator}. They disagree "
                "on who is the coordinator.",
                name=chain.to_middle.sender,
                middle=chain.middle,
                coordinator=chain.from_middle.receiver,
            )
            return fragile(sentence, *sorted(chain, key=lambda message: message.number))
    return None


def _all_ask_one(facts: Facts, outage: Outage, settled_at: float) -> Conclusion | None:
    until = outage.next_fault_time
    since = max([settled_at, *(naming.message.time for naming in facts.announced(settled_at, until))])
    exchanges = facts.time_exchanges(since, until) or facts.time_exchanges(settled_at, until)
    involved = participants(exchanges)
    coordinator = facts.coordinator(until)
    if (
        not exchanges
        or set(facts.servers) - facts.gone - involved
        or not _is_centre(facts, coordinator, exchanges, outage)
    ):
        return None
    if facts.successor(outage) is None:
        return question(_("{name} was never replaced, so its return shows nothing.", name=outage.name), needs="P28 P29")
    return ok(_("After the restart, {name} is the coordinator.", name=coordinator), exchanges[-1], cases=len(exchanges))


def _all_name_one(facts: Facts, outage: Outage, settled_at: float) -> Conclusion | None:
    """Conclude if all followers name one coordinator, or it alone keeps announcing itself."""
    namings = [naming for naming in facts.namings if settled_at < naming.message.time < outage.next_fault_time]
    agreed = {naming.server for naming in namings}
    is_unanimous = {naming.message.author for naming in namings} | agreed >= set(facts.servers)
    is_repeated = len(_claims(facts, settled_at, outage.next_fault_time)) >= CASES_MIN
    if len(agreed) == 1 and (is_unanimous or is_repeated) and facts.successor(outage):
        return ok(
            _("After the restart, {name} is the coordinator.", name=agreed.pop()),
            namings[-1].message,
            cases=len(namings),
        )
    return None


def _is_centre(facts: Facts, server: str, exchanges: list[Message], outage: Outage) -> bool:
    """Whether the last exchanges of the time have this server for their one coordinator. Two servers that ask each
    other may both take themselves for it, unless one was named after the return."""
    recent_exchanges = exchanges[-2 * len(facts.servers) :]
    hubs = hubs_of(recent_exchanges)
    is_mutual = len(hubs) > 1 and len({message.receiver for message in recent_exchanges}) > 1
    return server in hubs and (not is_mutual or any(naming.message.time > outage.until for naming in facts.namings))


def _left_out(facts: Facts, outage: Outage) -> Conclusion | None:
    """Conclude if, after a return, servers that otherwise exchange the time do much work without one coordinator."""
    request_count = facts.edition.numbers.sync_messages or 1
    served_after_restart = facts.answered(outage.name, outage.until, outage.next_fault_time)
    if len(served_after_restart) < 3 * request_count or not facts.time_exchanges(0.0, facts.now):
        return None
    since = served_after_restart[len(served_after_restart) // 3].request.time
    until = outage.next_fault_time
    gaps = []
    for server in facts.servers:
        time_requests = [request for request in facts.time_requests if request.author == server]
        for span in facts.fault_free_spans:
            gaps += facts.gaps(server, time_requests, span)
    if (
        not gaps
        or max(gaps) > request_count + 1
        or any(since < naming.message.time < until for naming in facts.announcements)
    ):
        return None
    exchanges = facts.time_exchanges(since, until)
    involved = participants(exchanges)
    left_out_servers = [
        server
        for server in facts.servers
        if server not in involved and len(facts.answered(server, since, until)) > request_count + 1
    ]
    if len(left_out_servers) >= (1 if exchanges else 2):
        sentence = _(
            "After the restart, these servers ask nobody for the time, as only the coordinator should: {names}.",
            names=names(left_out_servers),
        )
        return Conclusion("fragile", sentence, exchanges[-1:], time=since)
    return None
