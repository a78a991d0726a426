"""Rules about the reference, the physical clocks and the election."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from statistics import median

from coreto.check.rules.system.rule import CASES_MIN, Conclusion, checked, doubt, last_lines, names, ok, unsure, wrong
from coreto.check.system.coordination import ELECTION_WORDS, HEARTBEAT_WORDS, TIME_WORDS, System
from coreto.check.system.course import OUTAGE_SECONDS, SETTLE_SECONDS
from coreto.check.system.said import Said
from coreto.check.system.seen import NEVER
from coreto.check.system.visitor import QUIET_SECONDS
from coreto.texts import _

SILENCE_SECONDS = 65.0
"""Without a number in the assignment, a heartbeat is missing if none came for this long."""
REGULAR_SHARE = 0.6
"""Share of the intervals that must be alike, before their length counts as the program's own number."""


def _no_reference(seen: System) -> Conclusion | None:
    if not seen.servers:
        return unsure(_("No server was recognised."))
    if seen.reference:
        return None
    return doubt(seen) or wrong(_("No container is a reference: the servers ask none."))


def has_ranks(seen: System) -> Conclusion:
    if found := _no_reference(seen):
        return found
    firsts: list[Said] = []
    ranks: dict[object, Said] = {}
    for server, requests in seen.to_reference.items():
        answered = [(said, seen.replies[said.number]) for said in requests if said.number in seen.replies]
        if not requests and seen.answered(server) and seen.now - seen.began > SILENCE_SECONDS:
            return wrong(_("{name} never sent anything to the reference.", name=server))
        if not answered:
            return unsure(_("The reference did not answer {name}.", name=server), *requests[:1])
        request, reply = answered[0]
        rank = next((leaf.value for leaf in reply.leaves if leaf.key == "rank" and not leaf.is_listed), None)
        if rank is not None and rank in ranks and "rank" in request.wire.kind.lower() and not reply.is_refusal:
            sentence = _(
                "Two servers got the rank {rank}: {names}.", rank=rank, names=names((server, ranks[rank].receiver))
            )
            return wrong(sentence, ranks[rank], request, reply)
        ranks[rank] = reply
        firsts.append(reply)
    return checked(firsts)


def keeps_list(seen: System) -> Conclusion:
    if not seen.reference or not seen.listings:
        return unsure(_("No list of servers was recognised."))
    if seen.removal is not None:
        seconds = round(seen.removal.time - seen.time_of("kill"))
        return ok(
            _("{name} left the list {seconds} s after its death.", name=seen.victim, seconds=seconds), seen.removal
        )
    if not seen.survivors and seen.victim:
        return checked([reply for _request, reply in seen.listings])
    during = [reply for _request, reply in seen.listings if reply.time < seen.time_of("restart")]
    sentence = _("The dead server was not seen to leave the list. The assignment sets no time limit for that.")
    return unsure(sentence, *during[-1:])


def _interval(seen: System, server: str, moments: Sequence[Said], wanted: int) -> Conclusion | None:
    """Return a conclusion if a server lets more than `wanted` messages pass. Groups disagree on which messages count,
    and on whether the last one does, so this counts the fewest."""
    gaps = seen.gaps(server, moments)
    fewest = seen.gaps(server, moments, only_publications=True) if seen.calls_for("publish") else gaps
    full = [gap for gap in gaps if gap]
    # A thread may send it late, and an interval may be full of other requests: go by what is usual.
    regular = [gap for gap in full if abs(gap - median(full)) <= 1]
    if (
        len(regular) >= max(2, REGULAR_SHARE * len(full))
        and median(gap for gap in fewest if gap or not any(fewest)) > wanted + 1
    ):
        sentence = _("{name} sends one every {count} client messages.", name=server, count=round(median(full)))
        return wrong(sentence, *moments[1:3])
    if fewest and max(fewest) > 2 * wanted + 1:
        sentence = _("{name} does not go by the number of messages: it let {count} pass without one.", name=server,
                     count=max(gaps))  # fmt: skip
        return Conclusion("differs", sentence, moments[1:3])
    return None


def _is_nameless(said: Said) -> bool:
    """Whether a request cannot keep its sender on the list, because it is for something else and has no name."""
    return bool(re.search("list|rank", said.wire.kind, re.IGNORECASE) or said.is_called(TIME_WORDS)) and not said.names


def _heartbeats(seen: System, requests: list[Said]) -> list[Said]:
    """Return the requests that are called heartbeats, or else the most frequent kind that could be one."""
    if named := [said for said in requests if said.is_called(HEARTBEAT_WORDS)]:
        return named
    kinds = defaultdict(list)
    for said in requests[1:]:
        if not said.wire.kind or ("envelope" not in seen.edition.demands and not _is_nameless(said)):
            kinds[said.shape].append(said)
    return max(kinds.values(), key=len, default=[])


def beats(seen: System) -> Conclusion:
    if not seen.reference:
        return unsure(_("No reference was recognised."))
    wanted, shown = seen.edition.numbers.heartbeat_messages, []
    for server, requests in seen.to_reference.items():
        sent = _heartbeats(seen, requests)
        served = seen.answered(server, until=seen.time_of("kill") if server == seen.victim else NEVER)
        seconds = served[-1].request.time - served[0].request.time if served else 0.0
        is_overdue = len(served) >= 3 * wanted if wanted else seconds > SILENCE_SECONDS
        if not sent and is_overdue and all(said.number in seen.replies for said in requests):
            sentence = _("{name} answered {count} requests in {seconds} s, and sent no heartbeat to the reference.",
                         name=server, count=len(served), seconds=round(seconds))  # fmt: skip
            return wrong(sentence, *requests[-1:])
        if wanted and (found := _interval(seen, server, sent, wanted)):
            return found
        shown.append(sent)
    if not all(shown):
        return unsure(_("Not every server was seen to send a heartbeat."))
    return checked([said for sent in shown for said in sent], 2)


def asks_for_time(seen: System) -> Conclusion:
    if len(seen.servers) < 2:
        return unsure(_("This needs at least two servers."))
    wanted = seen.edition.numbers.sync_messages or 1
    requests = [said for said in seen.time_requests if said.time < seen.calm_until]
    coordinator = seen.coordinator(seen.calm_until)
    if not requests:
        return _never_asks(seen, wanted)
    passed_on = [said for said in requests if said.sender != said.author and said.receiver != coordinator]
    if coordinator and passed_on:
        sentence = _("The request for the time goes through the broker, which gave it to {name}, not to the "
                     "coordinator {coordinator}.", name=passed_on[0].receiver, coordinator=coordinator)  # fmt: skip
        return Conclusion("fragile", sentence, passed_on[:1])
    for server in seen.servers:
        own = [said for said in requests if said.author == server and said.receiver == coordinator]
        if found := _interval(seen, server, own, wanted):
            return found
    involved = {name for said in requests for name in (said.author, said.receiver)}
    if left_out := set(seen.servers) - involved:
        return unsure(_("No exchange of the time was seen for {names}.", names=names(left_out)), requests[0])
    sentence = _("Requests for the time: {count}. Whether the clocks are then corrected cannot be seen from outside.",
                 count=len(requests))  # fmt: skip
    return ok(sentence, requests[-1], seen.replies.get(requests[-1].number))


def _never_asks(seen: System, wanted: int) -> Conclusion:
    announced = {naming.said for naming in seen.announcements}
    others = [said for said in seen.between if said not in announced and not said.is_called(ELECTION_WORDS)]
    if seen.time_requests:
        return unsure(_("The servers asked for the time only after the check had killed one."), seen.time_requests[0])
    by_topic = [said for said in others if said.is_called(TIME_WORDS)]
    if by_topic:
        return Conclusion("differs", _("The servers send messages about the time as publications."), by_topic[:2])
    counts = [len(seen.answered(server, until=seen.calm_until)) for server in seen.servers]
    if others or sorted(counts)[-2] < 3 * wanted:
        return unsure(_("No request for the time was recognised."), *others[:3])
    upward = [said for requests in seen.to_reference.values() for said in requests if said.is_called(TIME_WORDS)]
    if upward:
        return wrong(_("The servers ask the reference for the time, and never the coordinator."), upward[0])
    sentence = _("The servers answered {count} requests, and none asked another for the time.", count=sum(counts))
    early = [one for one in seen.announcements if one.said.time < seen.calm_until]
    rivals = {one.server: one.said for one in early if one.server == one.said.author}
    if len(rivals) < 2:
        return wrong(sentence)
    cause = _("Each of these announced itself as the coordinator: {names}. If one missed the announcement of another "
              "by chance, the next run may end differently.", names=names(rivals))  # fmt: skip
    return wrong(f"{sentence} {cause}", *list(rivals.values())[:2])


def _no_election(seen: System) -> Conclusion | None:
    """Return why the election cannot be judged, or None if the coordinator was killed."""
    if not seen.victim or not seen.survivors:
        return unsure(_("This needs at least two servers."))
    if not seen.has_publisher:  # then it is left to chance whether they agree
        return unsure(_("No server can announce a coordinator: no publishing socket ever connected."))
    if seen.coordinator(seen.time_of("kill")) != seen.victim:
        return unsure(_("No coordinator was recognised, so none could be killed."), *seen.on_servers[-2:])
    return None


def _had_time(seen: System) -> bool:
    """Whether the survivors had enough time and work, and no reason to believe that the dead server lives."""
    since, until = seen.time_of("kill"), min(seen.time_of("restart"), seen.now)
    wanted = 2 * (seen.edition.numbers.sync_messages or 1)
    is_still_listed = seen.listings and (seen.removal is None or until - seen.removal.time < QUIET_SECONDS)
    asks_for_list = any(said.sender in seen.survivors and since < said.time < until for said, _reply in seen.listings)
    has_worked = all(len(seen.answered(server, since, until)) >= wanted for server in seen.survivors)
    return until - since >= OUTAGE_SECONDS - 1 and has_worked and not (is_still_listed and asks_for_list)


def elects(seen: System) -> Conclusion:
    if found := _no_election(seen):
        return found
    since, until = seen.time_of("kill"), seen.time_of("restart")
    during = [naming for naming in seen.namings if since < naming.said.time < until]
    said_so = [naming for naming in seen.announcements if naming in during] or during
    chosen = said_so[-1] if said_so and said_so[-1].server in seen.survivors else None
    talk = [said for said in seen.between if since < said.time < until and said.author in seen.survivors]
    if chosen and chosen.said.author == seen.reference and not talk and len(seen.survivors) > 1:
        sentence = _("After {name} died, the reference named {chosen}. The servers sent each other nothing: they held "
                     "no election.", name=seen.victim, chosen=chosen.server)  # fmt: skip
        return wrong(sentence, chosen.said)
    if chosen:
        first = next(naming for naming in said_so if naming.server == chosen.server)
        sentence = _("{seconds} s after {name} died, {chosen} was the coordinator.", name=seen.victim,
                     chosen=chosen.server, seconds=round(first.said.time - since))  # fmt: skip
        return ok(sentence, first.said)
    polls = [said for said in seen.time_requests if since < said.time < until and said.number in seen.replies]
    if polls and all(said.sender == said.author for said in polls):
        return ok(_("After {name} died, the survivors exchange the time with each other.", name=seen.victim), polls[-1])
    sentence = _("{name} was the coordinator and died. In {seconds} s, no other server was named.", name=seen.victim,
                 seconds=round(min(until, seen.now) - since))  # fmt: skip
    is_silent = all(said.number not in seen.replies or said.sender != said.author for said in talk)
    # One survivor has nobody to ask, and may have made itself the coordinator without a word.
    is_certain = _had_time(seen) and is_silent and (len(seen.survivors) > 1 or bool(during))
    return Conclusion("wrong" if is_certain else "no verdict", sentence, talk[-2:], time=since)


def announces(seen: System) -> Conclusion:
    since = seen.time_of("kill")
    # A server that the check restarts later may announce itself as it does at every start.
    until = min((act.time for act in seen.record.acts if act.what == "kill" and act.time > since), default=NEVER)
    new = [one.said for one in seen.announcements if since < one.said.time < until and one.server != seen.victim]
    if new:
        return ok(_("The new coordinator was announced."), new[0])
    is_heard = any(
        b"servers".startswith(one.wire.topic.encode()) and one.receiver in seen.survivors for one in seen.subscriptions
    )
    named = [naming for naming in seen.namings if naming.said.time > since and naming.server in seen.survivors]
    late = [said for said in seen.on_servers if said.time > since]
    if not _no_election(seen) and is_heard and not late and named and seen.now - named[0].said.time > QUIET_SECONDS:
        sentence = _("{name} became the coordinator, but nothing was published on 'servers'.", name=named[0].server)
        return wrong(sentence, named[0].said)
    if not _no_election(seen) and is_heard and not late and _had_time(seen) and len(seen.survivors) == 1:
        return wrong(_("{name} died, and nothing was published on 'servers' after that.", name=seen.victim))
    if not _no_election(seen) and is_heard and (sign := _unannounced_successor(seen)):
        sentence = _("The survivors replaced {name}, but published nothing on 'servers' while it was down.",
                     name=seen.victim)  # fmt: skip
        return wrong(sentence, sign)
    if seen.announcements and not _no_election(seen):
        return unsure(_("No new coordinator was announced."), seen.announcements[-1].said)
    return checked([naming.said for naming in seen.announcements]) if seen.announcements else _no_announcement(seen)


def _unannounced_successor(seen: System) -> Said | None:
    """Return a request for the time that shows a new coordinator at work during an outage without any announcement.
    What the dead server announces when it returns says nothing about the survivors."""
    since, until = seen.time_of("kill"), min(seen.time_of("restart"), seen.now)
    if not _had_time(seen) or any(since < said.time < until for said in seen.on_servers):
        return None
    # Servers that exchanged the time before the death show nothing by going on with it.
    before = {(said.author, said.receiver) for said in seen.time_requests if said.time < since}
    new = [
        said
        for said in seen.time_requests
        if since < said.time < until
        and said.sender == said.author
        and said.number in seen.replies
        and {said.author, said.receiver} <= set(seen.survivors)
        and (said.author, said.receiver) not in before
    ]
    return new[0] if before and len(new) >= CASES_MIN and until - new[0].time > QUIET_SECONDS else None


def _no_announcement(seen: System) -> Conclusion:
    return unsure(_("No announcement was recognised."), *seen.on_servers[:2])


def keeps_one_coordinator(seen: System) -> Conclusion:
    if found := _no_election(seen):
        return found
    since = seen.time_of("restart")
    until = min((act.time for act in seen.record.acts if act.time > since), default=NEVER)
    back = seen.answered(seen.victim, since, until)
    if len(back) <= (seen.edition.numbers.sync_messages or 1):
        return unsure(_("{name} did too little after its restart.", name=seen.victim))
    settled = back[len(back) // 2].request.time
    claims = [one for one in seen.announcements if settled < one.said.time < until and one.server == one.said.author]
    if sum(one.server != other.server for one, other in pairwise(claims)) >= 2:
        sentence = _("After the restart, several servers keep announcing themselves: {names}.",
                     names=names(one.server for one in claims))  # fmt: skip
        return Conclusion("fragile", sentence, [one.said for one in claims[-2:]])
    sentence = _("After the restart, no server asks another for the time: each acts as the coordinator.")
    if _nobody_follows(seen, seen.victim, since, until):
        return Conclusion("fragile", sentence, [naming.said for naming in seen.announcements[-2:]])
    # An announcement that is sent right after a start is lost only sometimes, so an earlier restart counts too.
    for act, following in pairwise(seen.record.acts):
        is_silent = not any(act.time < one.said.time < following.time for one in seen.announcements)
        is_earlier = act.what == "restart" and act.time < since
        if is_earlier and is_silent and _nobody_follows(seen, act.name, act.time, following.time):
            return Conclusion("fragile", sentence, time=act.time)
    # If several have announced themselves, only an exchange of the time shows that the others accept the last one.
    rivals = {one.server for one in seen.announcements if one.server == one.said.author}
    is_unheeded = len(rivals) > 1 and not any(said.is_called(TIME_WORDS) for said in seen.between)
    if (coordinator := seen.coordinator(until)) and not (is_unheeded and not seen.time_requests):
        last = [naming.said for naming in seen.namings if naming.said.time < until][-1:]
        return ok(_("After the restart, {name} is the coordinator.", name=coordinator), *last)
    return unsure(_("No coordinator was recognised after the restart."))


def _nobody_follows(seen: System, returned: str, since: float, until: float) -> bool:
    """Whether servers that otherwise ask for the time did much work without that, after one of them had returned."""
    asked = [said.time for said in seen.time_requests if said.sender == said.author]
    back, wanted = seen.answered(returned, since, until), 2 * (seen.edition.numbers.sync_messages or 1)
    has_worked = back and all(len(seen.answered(one, back[0].request.time, until)) >= wanted for one in seen.servers)
    used_to_ask = any(time < seen.calm_until for time in asked)
    return bool(has_worked) and used_to_ask and not any(since < time < until for time in asked)


def stays_available(seen: System) -> Conclusion:
    if not seen.victim or not seen.survivors:
        return unsure(_("This needs at least two servers."))
    since, until = seen.time_of("kill"), min(seen.time_of("restart"), seen.now)
    # A request that the server took to its grave was bad luck: the assignment asks no client to repeat it.
    unlucky = {
        one.call.request.sender
        for one in seen.served[seen.victim]
        if not one.reply and one.request.time < seen.died + 1
    }
    gone = {entry.name for entry in seen.exits if entry.time < since}
    active = {name for name, calls in seen.bots.items() if calls[-1].time > since - QUIET_SECONDS} - unlucky - gone
    going = {name for name in active if sum(bool(one.reply) and one.time > seen.died for one in seen.bots[name]) > 1}
    exited = {entry.name: entry for entry in seen.exits if entry.name in active and entry.number and entry.time < until}
    stopped = (active - going) | set(exited)
    if stopped and until - since >= SETTLE_SECONDS:
        name = min(stopped)
        sentence = _("After {name} died, these bots got no more replies, or exited: {names}.", name=seen.victim,
                     names=names(stopped))  # fmt: skip
        lines = last_lines(seen, name, seen.now, 3)
        return Conclusion("wrong" if stopped == active else "fragile", sentence, (seen.bots[name][-1].request,), lines)
    answered = [call for call in seen.calls if since < call.time < until and call.is_accepted]
    if not answered or not seen.answered(seen.victim, until):
        return unsure(_("Too few requests were answered after the kill, or after the restart."))
    return ok(
        _("Requests answered while {name} was down: {count}.", name=seen.victim, count=len(answered)), answered[0].reply
    )
