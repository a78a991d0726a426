"""Rules about publications, and about what bots do."""

from __future__ import annotations

from itertools import groupby, pairwise
from statistics import median

from coreto.capture.meaning.words import says
from coreto.check.rules.system.rule import CASES_MIN, Conclusion, checked, doubt, last_lines, ok, unsure, worst, wrong
from coreto.check.system.coordination import System
from coreto.check.system.course import FRIEND, NOBODY, PERSON, SILENT_SECONDS
from coreto.check.system.seen import Call
from coreto.check.system.visitor import POLL_SECONDS
from coreto.compose.plan import VISITOR
from coreto.texts import _

PAUSE_SHARES = 0.5, 1.8
"""A pause counts as another one if it is outside these multiples of the demanded pause."""
LOST_SHARE = 0.25
QUIET_SECONDS = 4.0
"""A bot that reads publications until none comes is not held up by the check if it gets none for this long."""


def has_proxy(seen: System) -> Conclusion:
    numbers = seen.edition.numbers
    proxies = seen.having("proxy")
    is_plain = bool(proxies) and not (seen.port_of("XSUB") or seen.port_of("XPUB"))
    sockets = ("SUB", "PUB") if is_plain else ("XSUB", "XPUB")
    found = {
        socket: (seen.port_of(socket), port)
        for socket, port in zip(sockets, (numbers.xsub_port, numbers.xpub_port), strict=True)
    }
    for socket, (place, wanted) in found.items():
        if place and wanted and place[1] != wanted and f"{socket} :{wanted}" not in seen.hosts[place[0]].sockets:
            sentence = _("{name} has {socket} on port {port}.", name=place[0], socket=socket, port=place[1])
            return wrong(sentence, *seen.subscriptions[:1])
    if all(place for place, _wanted in found.values()):
        sentence = ", ".join(f"{socket} {place[0]}:{place[1]}" for socket, (place, _w) in found.items() if place) + "."
        if is_plain or not proxies:
            how = _("It has SUB and PUB sockets.") if is_plain else _("The proxy has no container of its own.")
            return Conclusion("differs", f"{sentence} {how}")
        return ok(sentence)
    has_sockets = any("PUB" in socket or "SUB" in socket for host in seen.hosts.values() for socket in host.sockets)
    if (place := seen.port_of("PUB")) and place[0] in seen.servers:
        return wrong(
            _("{name} publishes to the subscribers itself, without a proxy.", name=place[0]), *seen.deliveries[:1]
        )
    if has_sockets:
        return unsure(_("Publishers or subscribers exist, but no proxy with XSUB and XPUB was seen."), needs="P14 P16")
    if not seen.servers:
        return unsure(_("No server was recognised."))
    sentence = _("No container is a proxy, and no program publishes or subscribes.")
    return doubt(seen) or Conclusion("wrong", sentence, time=seen.began)


def publishes(seen: System) -> Conclusion:
    calls = [call for call in seen.calls_for("publish", seen.calm_until) if call.reply and call.channel]
    accepted = [call for call in calls if call.is_accepted]
    if (
        not accepted
        and sum(not call.mark for call in calls) >= 2 * CASES_MIN
        and not seen.posts
        and seen.channels & set().union(*map(seen.listed, seen.calls_for("list"))) >= {calls[-1].channel}
    ):
        return wrong(
            _("The servers refused all {count} messages.", count=len(calls)), calls[-1].request, calls[-1].reply
        )
    if not accepted:
        return unsure(_("No accepted request to publish was recognised."), needs="P4 P8 P19")
    if not seen.has_publisher:
        sentence = _(
            "The servers accepted {count} messages, but no publishing socket ever connected.", count=len(accepted)
        )
        return (doubt(seen) if seen.crashes else None) or wrong(sentence, accepted[0].request, accepted[0].reply)
    found = worst(_unpublished(seen, server, "publish") for server in seen.servers)
    return found or checked([post for call in accepted if (post := seen.post_of(call))], needs="P13")


def _unpublished(seen: System, server: str, purpose: str) -> Conclusion | None:
    """Judge what a server took while the check's subscription had reached it and nothing was broken. If the bots'
    messages are published and only the check's are not, the server took those for repetitions."""
    since = min(
        seen.heard_since(one) for one in (server, *(() if seen.hosts[server].sockets.count("PUB") else seen.servers))
    )
    calls = [
        one.call
        for one in seen.answered(server, since + POLL_SECONDS / 2, seen.now - 2 * POLL_SECONDS)
        if one.call.purpose == purpose
        and one.call.channel != NOBODY
        and seen.is_calm(one.request.time, 2 * POLL_SECONDS)
        and seen.is_taken(one.call)
    ]
    lost = [call for call in calls if seen.post_of(call) is None]
    own = [call for call in calls if not call.mark and lost and call.time > lost[0].time]
    least = 2 if purpose == "direct" else CASES_MIN
    if len(lost) < max(least, LOST_SHARE * len(calls)) or (own and not set(own) & set(lost)):
        return None
    if astray := [said for said in seen.carriers(lost[0]) if lost[0].channel.encode() in said.wire.frames[0]]:
        return wrong(
            _("The topic is {topic}, not the plain name.", topic=astray[0].wire.topic), lost[0].request, astray[0]
        )
    sentence = _(
        "{names} accepted {count} messages, and did not publish them on their topic.", names=server, count=len(lost)
    )
    return wrong(sentence, lost[0].request, lost[0].reply)


def delivers_directly(seen: System) -> Conclusion:
    own = [
        call for call in seen.calls if call.request.sender == VISITOR and call.request.value_of("service") == "message"
    ]
    known, unknown = (
        [call for call in own if call.request.value_of("data", "dst") == dst and call.reply] for dst in (PERSON, NOBODY)
    )
    for server in () if any(call.is_accepted for call in known) else seen.servers:
        served = [one.call for one in seen.answered(server) if one.call.request.sender == VISITOR]
        if (refused := [call for call in served if call in known]) and {PERSON, FRIEND} <= {
            call.user for call in served if call.is_accepted
        }:
            sentence = _("{name} refused a direct message between two users who had logged in there.", name=server)
            return wrong(sentence, refused[0].request, refused[0].reply)
    if found := worst(_unpublished(seen, server, "direct") for server in seen.servers):
        return found
    carriers = [said for call in known for said in seen.carriers(call)]
    posts = [said for said in carriers if said.wire.topic.startswith(PERSON)]
    if not posts and (astray := [said for said in carriers if said.wire.topic == FRIEND]):
        return wrong(_("A direct message is published on its sender's topic."), known[0].request, astray[0])
    if posts and (
        taken := [call for call in unknown if seen.is_like(call, (one for one in known if seen.post_of(one)))]
    ):
        sentence = _("A direct message to {name}, who never logged in, was accepted.", name=NOBODY)
        return wrong(sentence, taken[0].request, taken[0].reply)
    if posts and not unknown:
        return unsure(_("Direct messages are published. One to an unknown user was not tried."), posts[0])
    if not posts:
        return checked(posts, needs="P8 P13 P14")
    return ok(_("A direct message is published, and one to an unknown user is refused."), posts[0], unknown[0].reply)


def _publishing(seen: System, name: str) -> list[Call]:
    """Return a bot's requests to publish before the first fault."""
    return [call for call in seen.bots[name] if call.purpose == "publish" and call.time < seen.calm_until]


def subscribes(seen: System) -> Conclusion:
    return worst(_subscription(seen, name) for name in seen.bots) or checked([], needs="P3")


def _subscription(seen: System, name: str) -> Conclusion:
    own = [said for said in seen.subscriptions if said.sender == name]
    user = next((call.user for call in reversed(seen.bots[name]) if call.user), "")
    if "direct" in seen.edition.demands:
        if fitting := [said for said in own if user.startswith(said.wire.topic) and user]:
            return ok(_("{name} subscribed to {topic}.", name=name, topic=user), fitting[0])
        if not user:
            return unsure(_("No login of {name} with a reply was recognised.", name=name), needs="P5")
        sentence = _("{name} did not subscribe to its own name, {user}. The assignment does not clearly ask that "
                     "of a bot.", name=name, user=user)  # fmt: skip
        return Conclusion("differs", sentence, own[:1])
    topics = {*seen.channels, *(said.wire.topic for call in seen.marks()[:20] for said in seen.carriers(call))}
    if fitting := [
        said
        for said in own
        if any(one.startswith(said.wire.topic) for one in topics)
        or any(one in said.wire.topic for one in seen.channels)
    ]:
        return ok(_("{name} subscribed to {topic}.", name=name, topic=repr(fitting[0].wire.topic)), fitting[0])
    sent = _publishing(seen, name)
    if len(sent) > (seen.edition.numbers.burst or 1) and seen.subscriptions and not doubt(seen):
        sentence = _("{name} sent {count} messages, and never subscribed to a channel.", name=name, count=len(sent))
        return wrong(sentence, *own[:1], sent[-1].request)
    return unsure(_("No subscription of {name} was seen.", name=name), needs="P13 P19")


def creates_channels(seen: System) -> Conclusion:
    wanted = seen.edition.numbers.channels or 1
    lists = [call for call in seen.calls_for("list") if call.reply]
    known = set().union(*map(seen.listed, lists), (post.wire.topic for post in seen.posts))
    if found := worst(_creates_nothing(seen, name, wanted) for name in seen.bots):
        return found
    for call in (
        call for calls in seen.bots.values() for call in calls if call.purpose == "create" and call.is_accepted
    ):
        if any(call.channel.lower().lstrip("#") == name.lower().lstrip("#") for name in known) and not _existed(
            seen, call
        ):
            return ok(
                _("{name} created the channel {channel}.", name=call.request.sender, channel=call.channel), call.request
            )
    firsts = [
        next((call for call in calls if call.purpose == "list" and call.reply), None) for calls in seen.bots.values()
    ]
    if firsts and all(call and len(seen.listed(call)) >= wanted for call in firsts) and firsts[0]:
        return ok(_("Channels listed: {count}.", count=len(seen.listed(firsts[0]))), firsts[0].reply)
    return unsure(_("No creation of a channel, followed by a list, was recognised."), needs="P4 P6")


def _existed(seen: System, create: Call) -> bool:
    """Whether a bot asked for a channel that its own last list had."""
    earlier = [call for call in seen.bots[create.request.sender] if call.purpose == "list" and call.time < create.time]
    return bool(earlier) and create.channel in seen.listed(earlier[-1])


def _creates_nothing(seen: System, name: str, wanted: int) -> Conclusion | None:
    """Conclude if a bot began to publish with too few channels in its list, and never asked for a new one."""
    calls = seen.bots[name]
    created = [call for call in calls if call.purpose == "create"]
    # A request that was not understood creates nothing if it has no name but those that were there before.
    known = {
        text
        for call in calls
        if call.purpose in ("login", "list")
        for text in (*call.request.texts, *seen.listed(call))
    }
    unknown = [call.request for call in calls if not call.purpose]
    is_understood = all(
        said.is_transparent and {leaf.value for leaf in said.content.names} <= {*known, seen.meaning.kind(said.wire)}
        for said in unknown
    )
    if not is_understood or not all(_existed(seen, call) for call in created):
        return None
    turns = [call for call in calls if call.purpose in ("list", "publish")]
    for call, following in pairwise(turns):
        if call.purpose == "list" and following.purpose == "publish" and 0 < len(seen.listed(call)) < wanted:
            sentence = _(
                "{name} got a list of {count} channels, and created no new one.",
                name=name,
                count=len(seen.listed(call)),
            )
            return wrong(sentence, call.reply, *(one.request for one in created[:1]))
    return None


def cycles(seen: System) -> Conclusion:
    return worst(_cycle(seen, name) for name in seen.bots) or checked([], needs="P3")


def _cycle(seen: System, name: str) -> Conclusion:
    burst, calls = seen.edition.numbers.burst or 1, _publishing(seen, name)
    if (
        found := _bursts(name, calls, burst)
        or _pauses(name, calls, seen.edition.numbers.pause_seconds)
        or _has_stopped(seen, name)
    ):
        return found
    if len(calls) <= burst:
        every = [call for call in seen.bots[name] if call.time < seen.calm_until]
        has_channels = any(
            seen.listed(call)
            for call in every
            if call.purpose == "list" and call.time < every[-1].time - SILENT_SECONDS
        )
        if not calls and has_channels and all(call.purpose and call.reply for call in every):
            return wrong(
                _("{name} had channels to choose from, and never sent a message.", name=name), every[-1].request
            )
        return unsure(
            _("{name} sent only {count} messages before the first fault.", name=name, count=len(calls)), needs="P4 P8"
        )
    every = [call for call in seen.bots[name] if call.purpose in ("list", "publish") and call.time < seen.calm_until]
    between = [len(list(run)) for purpose, run in groupby(every, lambda call: call.purpose) if purpose == "publish"][
        :-1
    ]
    runs = [len(list(run)) for _channel, run in groupby(calls, lambda call: call.channel)]
    # It may ask for the list before every message. Then only a change of the channel shows where a cycle ends.
    if len(between) >= CASES_MIN and max(between) < burst and len(runs) < CASES_MIN:
        sentence = _("{name} asks for the channels again after {count} messages.", name=name, count=max(between))
        return unsure(sentence, calls[0].request)
    if any(length % burst for length in runs[:-1]) and all(call.is_accepted for call in calls):
        lengths = ", ".join(map(str, runs[:8]))
        return unsure(_("{name} changed its channel after this many messages: {lengths}.", name=name, lengths=lengths))
    return ok(
        _("Cases examined: {count}.", count=sum(len(_publishing(seen, one)) for one in seen.bots)), calls[0].request
    )


def _has_stopped(seen: System, name: str) -> Conclusion | None:
    """Conclude if a bot ended or fell silent although it had got every reply."""
    calls = seen.bots[name]
    last, count = calls[-1], sum(call.purpose == "publish" for call in calls)
    if not all(call.reply for call in calls[-CASES_MIN:]):
        return None
    if name in seen.gone:
        entry = next(entry for entry in reversed(seen.exits) if entry.name == name)
        lines = last_lines(seen, name, entry.time, 3)
        if entry.time > seen.calm_until and (entry.number or not last.is_accepted):
            return None
        sentence = _(
            "{name} exited with status {status} after {count} messages.", name=name, status=entry.number, count=count
        )
        is_clean = not entry.number and not any(
            says("trouble", one.text) for one in seen.log(name, entry.time + 1)[-3:]
        )
        return Conclusion(
            "wrong" if is_clean else "no verdict", sentence, (last.request,), lines, entry.time, needs=["P8"]
        )
    end = min(seen.now, seen.time_of("stop"))
    got = [
        last.time,
        *(
            said.time
            for said in seen.deliveries
            if said.receiver == name and last.time < said.time < end and seen.has_mark(said)
        ),
        end,
    ]
    was_left_alone = any(after - before > QUIET_SECONDS for before, after in pairwise(got))
    longest = max((other.time - one.reply.time for one, other in pairwise(calls) if one.reply), default=0.0)
    if (
        end - last.time > max(SILENT_SECONDS, 2 * longest)
        and was_left_alone
        and (last.is_accepted or last.time < seen.calm_until)
    ):
        sentence = _("{name} got its last reply after {count} messages, and then sent nothing for {seconds} s.",
                     name=name, count=count, seconds=round(end - last.time))  # fmt: skip
        return wrong(sentence, last.request, last.reply, lines=last_lines(seen, name, seen.now, 3))
    return None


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
    if pause is None or len(pairs) < 2 * CASES_MIN - 1:
        return None
    usual = median(other.time - one.time for one, other in pairs)
    shortest = min(other.time - one.reply.time for one, other in pairs if one.reply)
    if usual < PAUSE_SHARES[0] * pause or shortest > PAUSE_SHARES[1] * pause:
        sentence = _("{name} sends its messages {seconds} s apart.", name=name, seconds=round(usual, 2))
        return wrong(sentence, pairs[0][0].request, pairs[0][1].request)
    return None
