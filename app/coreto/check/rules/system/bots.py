"""Rules about publications, and about what bots do."""

from __future__ import annotations

from itertools import groupby, pairwise
from statistics import median

from coreto.check.rules.system.rule import CASES_MIN, Conclusion, checked, doubt, last_lines, names, ok, unsure, wrong
from coreto.check.system.coordination import System
from coreto.check.system.course import FRIEND, PERSON
from coreto.check.system.seen import MARK, Call, listed_in
from coreto.check.system.visitor import POLL_SECONDS, QUIET_SECONDS
from coreto.compose.plan import VISITOR
from coreto.texts import _

PAUSE_SHARES = 0.5, 1.8
"""A pause counts as another one if it is outside these multiples of the demanded pause."""


def has_proxy(seen: System) -> Conclusion:
    numbers = seen.edition.numbers
    found = {"XSUB": (seen.port_of("XSUB"), numbers.xsub_port), "XPUB": (seen.port_of("XPUB"), numbers.xpub_port)}
    for socket, (place, wanted) in found.items():
        if place and wanted and place[1] != wanted and f"{socket} :{wanted}" not in seen.hosts[place[0]].sockets:
            return wrong(_("{name} has {socket} on port {port}.", name=place[0], socket=socket, port=place[1]))
    if all(place for place, _wanted in found.values()):
        return ok(", ".join(f"{socket} {place[0]}:{place[1]}" for socket, (place, _w) in found.items() if place) + ".")
    if any("PUB" in socket or "SUB" in socket for host in seen.hosts.values() for socket in host.sockets):
        return unsure(_("Publishers or subscribers exist, but no proxy with XSUB and XPUB was seen."))
    if not seen.servers:
        return unsure(_("No server was recognised."))
    return doubt(seen) or wrong(_("No container is a proxy, and no program publishes or subscribes."))


def publishes(seen: System) -> Conclusion:
    accepted = [call for call in seen.calls_for("publish", seen.calm_until) if call.is_accepted and call.channel]
    if not accepted:
        return unsure(_("No accepted request to publish was recognised."))
    if not seen.has_publisher:
        sentence = _(
            "The servers accepted {count} messages, but no publishing socket ever connected.", count=len(accepted)
        )
        return (doubt(seen) if seen.crashes else None) or wrong(sentence, accepted[0].request, accepted[0].reply)
    return _on_its_topic(seen, [call for call in accepted if call.mark], accepted)


def delivers_directly(seen: System) -> Conclusion:
    calls = [call for call in seen.calls_for("direct") if call.request.sender == VISITOR and call.is_accepted]
    for server in () if calls else seen.servers:
        own = [one for one in seen.answered(server) if one.call.request.sender == VISITOR]
        refused = [one for one in own if one.call.purpose == "direct" and one.reply and one.reply.is_refusal]
        if refused and {PERSON, FRIEND} <= {one.call.user for one in own if one.reply and not one.reply.is_refusal}:
            sentence = _("{name} refused a direct message between two users who had logged in there.", name=server)
            return wrong(sentence, refused[0].request, refused[0].reply)
    return _on_its_topic(seen, calls, [], PERSON)


def _on_its_topic(seen: System, marked: list[Call], others: list[Call], topic: str = "") -> Conclusion:
    """Judge the check's own messages, since only for them is a subscriber certain."""
    by_mark: dict[str, list[int]] = {}
    for place, said in enumerate(seen.publications):
        for mark in MARK.findall(b" ".join(said.wire.frames).decode("latin-1"))[:3]:
            by_mark.setdefault(mark, []).append(place)
    good, lost, astray = [], [], []
    for call in marked:
        carriers = [seen.publications[place] for place in by_mark.get(call.mark, ())]
        proper = [said for said in carriers if said.wire.frames[0].startswith((topic or call.channel).encode())]
        near = [said for said in carriers if (topic or call.channel).encode() in said.wire.frames[0]]
        good += proper[:1]
        if not proper and _was_heard(seen, call):
            lost.append(call)
            astray += near[:1]
    if astray and not good:
        return wrong(
            _("The topic is {topic}, not the plain name.", topic=astray[0].wire.topic), lost[0].request, astray[0]
        )
    silent = [server for server, served in seen.served.items() if _lost_all(lost, [one.call for one in served], marked)]
    if silent or (len(lost) >= max(2, min(CASES_MIN, 2 * len(seen.servers))) and not good):
        sentence = _("{names} accepted {count} messages, and did not publish them on their topic.",
                     names=names(silent or seen.servers), count=len(lost))  # fmt: skip
        return wrong(sentence, lost[0].request, lost[0].reply)
    texts = {call.text for call in others if call.text}
    good = good or [said for said in seen.posts if not texts.isdisjoint(said.texts)]
    return checked(good)


def _was_heard(seen: System, call: Call) -> bool:
    """Whether the check's subscription had reached a publisher, and the server said yes in so many words."""
    words = {str(leaf.value).lower() for leaf in call.reply.leaves} if call.reply else set()
    passed_on = [one.time for one in seen.subscriptions if not one.wire.topic and one.receiver in seen.servers]
    is_subscribed = bool(passed_on) and min(passed_on) + POLL_SECONDS / 2 < call.time
    return is_subscribed and not words.isdisjoint(("ok", "sucesso", "success", "true"))


def _lost_all(lost: list[Call], served: list[Call], marked: list[Call]) -> bool:
    own = set(served) & set(marked)
    return len(own) >= 2 * CASES_MIN and own <= set(lost)


def _publishing(seen: System) -> dict[str, list[Call]]:
    """Return each bot's requests to publish before the first fault."""
    found = {}
    for name, calls in seen.bots.items():
        sent = [call for call in calls if call.purpose == "publish" and call.time < seen.calm_until]
        if sent:
            found[name] = sent
    return found


def subscribes(seen: System) -> Conclusion:
    has_own_topic = "direct" in seen.edition.demands
    shown = []
    for name, calls in seen.bots.items():
        own = [said for said in seen.subscriptions if said.sender == name]
        user = next((call.user for call in reversed(calls) if call.user), "")
        if has_own_topic and user and not any(user.startswith(said.wire.topic) for said in own):
            sentence = _("{name} did not subscribe to its own name, {user}. The assignment does not clearly ask that "
                         "of a bot.", name=name, user=user)  # fmt: skip
            return Conclusion("differs", sentence, own[:1])
        sent = _publishing(seen).get(name, [])
        if not own and len(sent) > 2 * (seen.edition.numbers.burst or 1) and not has_own_topic and not seen.crashes:
            return wrong(
                _("{name} sent {count} messages, and never subscribed to anything.", name=name, count=len(sent))
            )
        if not own:
            return unsure(_("No subscription of {name} was seen.", name=name))
        shown.append(own[0])
    return checked(shown)


def displays(seen: System) -> Conclusion:
    shown = []
    for name in seen.bots:
        got, printed, log = seen.marks_delivered(name), seen.marks_printed(name), seen.log(name)
        shown += [said for mark, said in got.items() if mark in printed]
        first = min((said.time for said in got.values()), default=0.0)
        later = [entry for entry in log if entry.time > first + QUIET_SECONDS]
        # Output that waits in a buffer comes out in order: later lines prove that nothing is waiting.
        if len(got) >= 2 * CASES_MIN and not printed and len(later) >= CASES_MIN and len(log) < 5_000:
            sentence = _(
                "{name} received {count} of the check's messages, and printed none.", name=name, count=len(got)
            )
            conclude = unsure if _prints_for_others(seen, name) else wrong
            return conclude(sentence, next(iter(got.values())), lines=last_lines(seen, name, seen.now, 3))
    return checked(shown)


def _prints_for_others(seen: System, name: str) -> bool:
    """Whether a bot printed a text that only others sent. It may read slowly, or leave out its own user's messages,
    which the check's copies can seem to be."""
    own = {call.text for call in seen.bots[name]}
    output = "\n".join(entry.text for entry in seen.log(name))
    return any(text and text in output for text in {call.text for call in seen.calls_for("publish")} - own)


def creates_channels(seen: System) -> Conclusion:
    wanted = seen.edition.numbers.channels or 1
    lists = [call for calls in seen.bots.values() for call in calls if call.purpose == "list" and call.reply]
    counted = sorted(
        ((call.time, len(set(listed_in(call.reply))), call) for call in lists if call.reply), key=lambda row: row[0]
    )
    created = [call for calls in seen.bots.values() for call in calls if call.purpose == "create"]
    if created:
        return ok(_("Requests to create a channel: {count}.", count=len(created)), created[0].request)
    if counted and counted[-1][1] >= wanted:
        return ok(_("Channels listed: {count}.", count=counted[-1][1]), counted[-1][2].reply)
    is_understood = all(call.purpose for calls in seen.bots.values() for call in calls)
    if counted and counted[-1][1] and is_understood and _publishing(seen):
        sentence = _("The list has only {count} channels, and no bot created one.", count=counted[-1][1])
        return wrong(sentence, counted[-1][2].reply)
    return unsure(_("No creation of a channel, followed by a list, was recognised."))


def cycles(seen: System) -> Conclusion:
    burst = seen.edition.numbers.burst or 1
    bots = _publishing(seen)
    for name, calls in bots.items():
        if found := _bursts(name, calls, burst) or _pauses(name, calls, seen.edition.numbers.pause_seconds):
            return found
    for entry in seen.exits:
        if entry.name in bots and entry.number == 0 and entry.time < seen.calm_until:
            sentence = _(
                "{name} exited with status 0 after {count} messages.", name=entry.name, count=len(bots[entry.name])
            )
            lines = last_lines(seen, entry.name, entry.time, 3)
            is_clean = not any(
                word in line.lower() for line in lines for word in ("err", "exception", "timeout", "at ")
            )
            return Conclusion("wrong" if is_clean else "no verdict", sentence, (bots[entry.name][-1].request,), lines)
    short = [name for name in seen.bots if len(bots.get(name, ())) <= burst]
    if short or not bots:
        return unsure(_("No bot, or not every bot, sent more than {count} messages.", count=burst))
    return checked([call.request for calls in bots.values() for call in calls])


def _bursts(name: str, calls: list[Call], burst: int) -> Conclusion | None:
    """A bot may pick the same channel again, and may give up a channel after a refusal."""
    runs = [list(run) for _channel, run in groupby(calls, lambda call: call.channel)][:-1]
    clean = [run for run in runs if all(call.is_accepted and call.channel for call in run)]
    odd = [run for run in clean if len(run) % burst]
    if len(odd) < 2 or len(odd) <= len(clean) / 2:
        return None
    lengths = ", ".join(str(len(run)) for run in runs[:8])
    sentence = _("{name} changed its channel after this many messages: {lengths}.", name=name, lengths=lengths)
    return wrong(sentence, odd[0][-1].request, calls[calls.index(odd[0][-1]) + 1].request)


def _pauses(name: str, calls: list[Call], pause: float | None) -> Conclusion | None:
    """A busy computer lengthens some pauses, but not the shortest, and it shortens none."""
    pairs = [(one, other) for one, other in pairwise(calls) if one.reply and one.channel == other.channel]
    if pause is None or len(pairs) < 2 * CASES_MIN:
        return None
    usual = median(other.time - one.time for one, other in pairs)
    shortest = min(other.time - one.reply.time for one, other in pairs if one.reply)
    if usual < PAUSE_SHARES[0] * pause or shortest > PAUSE_SHARES[1] * pause:
        sentence = _("{name} sends its messages {seconds} s apart.", name=name, seconds=round(usual, 2))
        return wrong(sentence, pairs[0][0].request, pairs[0][1].request)
    return None
