"""Rules about publications, and about what bots do."""

from __future__ import annotations

from itertools import groupby, pairwise
from math import prod
from statistics import median

from coreto.texts import _
from coreto.tools.capture.delivery import matches
from coreto.tools.capture.meaning.content import Message
from coreto.tools.capture.meaning.words import says
from coreto.tools.check.rules.system.rule import (
    CASES_MIN,
    Conclusion,
    checked,
    differs,
    doubt,
    last_lines,
    ok,
    question,
    worst,
    wrong,
)
from coreto.tools.check.system.facts import Facts
from coreto.tools.check.system.requests import Call
from coreto.tools.check.system.step_actions import POLL_SECONDS
from coreto.tools.check.system.steps import FRIEND, NOBODY, PERSON, SILENT_SECONDS
from coreto.tools.compose.plan import VISITOR

PAUSE_SHARES = 0.5, 1.8
"""A pause counts as another one if it is outside these multiples of the demanded pause."""
LOST_SHARE = 0.25
CHANCE_MAX = 0.01
"""What a bot that draws its channel does less often than this is no coincidence."""
QUIET_SECONDS = 4.0
"""A bot that reads publications until none comes is not held up by the check if it gets none for this long."""


def has_proxy(facts: Facts) -> Conclusion:
    numbers = facts.edition.numbers
    proxies = facts.having("proxy")
    is_plain = bool(proxies) and not (facts.port_of("XSUB") or facts.port_of("XPUB"))
    sockets = ("SUB", "PUB") if is_plain else ("XSUB", "XPUB")
    found = {
        socket: (facts.port_of(socket), port)
        for socket, port in zip(sockets, (numbers.xsub_port, numbers.xpub_port), strict=True)
    }
    for socket, (place, wanted) in found.items():
        if place and wanted and place[1] != wanted and f"{socket} :{wanted}" not in facts.hosts[place[0]].sockets:
            sentence = _("{name} has {socket} on port {port}.", name=place[0], socket=socket, port=place[1])
            return wrong(sentence, *facts.subscriptions[:1])
    if all(place for place, _wanted in found.values()):
        sentence = ", ".join(f"{socket} {place[0]}:{place[1]}" for socket, (place, _w) in found.items() if place) + "."
        if is_plain:
            return differs(sentence + " " + _("It has SUB and PUB sockets."))
        return (
            ok(sentence, cases=len(found))
            if proxies
            else differs(sentence + " " + _("The proxy has no container of its own."))
        )
    return _without_proxy(facts)


def _without_proxy(facts: Facts) -> Conclusion:
    has_sockets = any("PUB" in socket or "SUB" in socket for host in facts.hosts.values() for socket in host.sockets)
    if (place := facts.port_of("PUB")) and place[0] in facts.servers:
        return wrong(
            _("{name} publishes to the subscribers itself, without a proxy.", name=place[0]), *facts.deliveries[:1]
        )
    if has_sockets:
        return question(
            _("Publishers or subscribers exist, but no proxy with XSUB and XPUB was seen."), needs="P14 P16"
        )
    if not facts.servers:
        return question(_("No server was recognised."))
    sentence = _("No container is a proxy, and no program publishes or subscribes.")
    return doubt(facts) or wrong(sentence, time=facts.began)


def publishes(facts: Facts) -> Conclusion:
    calls = [call for call in facts.calls_for("publish", facts.first_fault_time) if call.reply and call.channel]
    accepted = [call for call in calls if call.is_accepted]
    if not accepted:
        return _accepts_nothing(facts, calls)
    if not facts.has_publisher:
        sentence = _(
            "The servers accepted {count} messages, but no publishing socket ever connected.", count=len(accepted)
        )
        fix = _("connect the server's PUB socket to the proxy's host name and XSUB port")
        return (doubt(facts) if facts.crashes else None) or wrong(
            sentence, accepted[0].request, accepted[0].reply, fix=fix
        )
    found = worst(_unpublished(facts, server, "publish") for server in facts.servers)
    return found or checked([post for call in accepted if (post := facts.post_of(call))], needs="P13")


def _accepts_nothing(facts: Facts, calls: list[Call]) -> Conclusion:
    refused = [call for call in calls if call.is_refused and not call.mark and call.channel in facts.listed_channels]
    if facts.posts or len(refused) < 2 * CASES_MIN:
        return question(_("No accepted request to publish was recognised."), needs="P4 P8 P19")
    sentence = _("The servers refused all {count} messages.", count=len(calls))
    return wrong(sentence, refused[-1].request, refused[-1].reply, fix=_("read in the reply why the server refused"))


def _owed_publications(facts: Facts, server: str, purpose: str) -> list[Call]:
    """Return what a server accepted while the check's subscription had reached it, and nothing was broken."""
    publishers = [server] if "PUB" in facts.hosts[server].sockets else facts.servers
    since = min(map(facts.heard_since, publishers)) + POLL_SECONDS / 2
    served = facts.answered(server, since, facts.now - 2 * POLL_SECONDS)
    calls = [one.call for one in served if facts.is_fault_free(one.request.time, 2 * POLL_SECONDS)]
    return [call for call in calls if call.purpose == purpose and call.is_accepted and call.channel != NOBODY]


def _unpublished(facts: Facts, server: str, purpose: str) -> Conclusion | None:
    """If the bots' messages are published and only the check's are not, the server took those for repetitions."""
    calls = _owed_publications(facts, server, purpose)
    lost = [call for call in calls if facts.post_of(call) is None]
    own = [call for call in calls if not call.mark and lost and call.time > lost[0].time]
    least = 2 if purpose == "direct" else CASES_MIN
    is_habit = len(lost) >= max(least, LOST_SHARE * len(calls)) and (not own or set(own) & set(lost))
    if not is_habit and not any(_is_in_another_channel(facts, call) for call in lost):
        return None
    if astray := [message for message in facts.carriers(lost[0]) if lost[0].channel.encode() in message.wire.frames[0]]:
        return wrong(
            _("The topic is {topic}, not the plain name.", topic=astray[0].wire.topic), lost[0].request, astray[0]
        )
    sentence = _(
        "{names} accepted {count} messages, and did not publish them on their topic.", names=server, count=len(lost)
    )
    return wrong(sentence, lost[0].request, lost[0].reply)


def _is_in_another_channel(facts: Facts, call: Call) -> bool:
    return bool(call.mark) and any(post.wire.topic in facts.channels for post in facts.carriers(call))


def delivers_directly(facts: Facts) -> Conclusion:
    known, unknown = _direct_messages(facts, PERSON), _direct_messages(facts, NOBODY)
    if found := _refuses_direct(facts, known) or worst(_unpublished(facts, one, "direct") for one in facts.servers):
        return found
    carriers = [post for call in known for post in facts.carriers(call)]
    posts = [post for post in carriers if matches(PERSON, post.wire.topic)]
    if not posts and (astray := [post for post in carriers if post.wire.topic == FRIEND]):
        return wrong(_("A direct message is published on its sender's topic."), known[0].request, astray[0])
    if not posts:
        return checked(posts, needs="P8 P13 P14")
    if accepted := [call for call in unknown if call.is_accepted]:
        sentence = _("A direct message to {name}, who never logged in, was accepted.", name=NOBODY)
        return wrong(sentence, accepted[0].request, accepted[0].reply, fix=_("refuse a message to an unknown user"))
    if not any(call.is_refused for call in unknown):
        return question(_("Direct messages are published. One to an unknown user was not tried."), posts[0])
    return ok(
        _("A direct message is published, and one to an unknown user is refused."),
        posts[0],
        unknown[0].reply,
        cases=len(known) + len(unknown),
    )


def _direct_messages(facts: Facts, recipient: str) -> list[Call]:
    own = [call for call in facts.calls if call.request.sender == VISITOR and call.reply]
    return [call for call in own if call.request.value_of("data", "dst") == recipient]


def _refuses_direct(facts: Facts, messages: list[Call]) -> Conclusion | None:
    for server in facts.servers if all(call.is_refused for call in messages) else ():
        calls = [one.call for one in facts.answered(server)]
        refused = [call for call in calls if call in messages]
        if refused and {PERSON, FRIEND} <= {call.user for call in calls if call.is_accepted}:
            sentence = _("{name} refused a direct message between two users who had logged in there.", name=server)
            return wrong(
                sentence, refused[0].request, refused[0].reply, fix=_("read in the reply why the server refused")
            )
    return None


def _publishing(facts: Facts, name: str) -> list[Call]:
    return facts.sent_by(name, "publish", until=facts.first_fault_time)


def subscribes(facts: Facts) -> Conclusion:
    judge = _subscribes_to_itself if "direct" in facts.edition.demands else _subscribes_to_a_channel
    return worst(judge(facts, name) for name in facts.bots) or checked([], needs="P3")


def _subscribes_to_itself(facts: Facts, name: str) -> Conclusion:
    if not (user := facts.user_of(name)):
        return question(_("No login of {name} with a reply was recognised.", name=name), needs="P5")
    own = [message for message in facts.subscriptions if message.sender == name]
    if fitting := [message for message in own if matches(message.wire.topic, user)]:
        return ok(_("{name} subscribed to {topic}.", name=name, topic=user), fitting[0])
    sentence = _("{name} did not subscribe to its own name, {user}. The assignment does not clearly ask that "
                 "of a bot.", name=name, user=user)  # fmt: skip
    return differs(sentence, *own[:1])


def _subscribes_to_a_channel(facts: Facts, name: str) -> Conclusion:
    own = [message for message in facts.subscriptions if message.sender == name]
    topics = {*facts.channels, *(message.wire.topic for call in facts.marks()[:20] for message in facts.carriers(call))}
    if fitting := [
        message
        for message in own
        if any(matches(message.wire.topic, one) for one in topics)
        or any(one in message.wire.topic for one in facts.channels)
    ]:
        return ok(_("{name} subscribed to {topic}.", name=name, topic=repr(fitting[0].wire.topic)), fitting[0])
    sent = _publishing(facts, name)
    if len(sent) > (facts.edition.numbers.burst or 1) and facts.subscriptions and not doubt(facts):
        sentence = _("{name} sent {count} messages, and never subscribed to a channel.", name=name, count=len(sent))
        return wrong(sentence, *own[:1], sent[-1].request)
    return question(_("No subscription of {name} was seen.", name=name), needs="P13 P19")


def creates_channels(facts: Facts) -> Conclusion:
    wanted = facts.edition.numbers.channels or 1
    if found := worst(_creates_nothing(facts, name, wanted) for name in facts.bots):
        return found
    known = {name.lower().lstrip("#") for name in (*facts.listed_channels, *(post.wire.topic for post in facts.posts))}
    for name in facts.bots:
        for call in facts.sent_by(name, "create"):
            if call.is_accepted and call.channel.lower().lstrip("#") in known and not _existed(facts, call):
                return ok(_("{name} created the channel {channel}.", name=name, channel=call.channel), call.request)
    lists = [[call for call in facts.sent_by(name, "list") if call.reply] for name in facts.bots]
    if lists and all(own and len(facts.listed(own[0])) >= wanted for own in lists):
        return ok(_("Channels listed: {count}.", count=len(facts.listed(lists[0][0]))), lists[0][0].reply)
    return question(_("No creation of a channel, followed by a list, was recognised."), needs="P4 P6")


def _existed(facts: Facts, create: Call) -> bool:
    """Whether a bot asked for a channel that its own last list had."""
    earlier = [call for call in facts.bots[create.request.sender] if call.purpose == "list" and call.time < create.time]
    return bool(earlier) and create.channel in facts.listed(earlier[-1])


def _creates_nothing(facts: Facts, name: str, wanted: int) -> Conclusion | None:
    """Conclude if a bot began to publish with too few channels in its list, and never asked for a new one."""
    created = facts.sent_by(name, "create")
    if not all(_existed(facts, call) for call in created):
        return None
    for call, following in pairwise(facts.sent_by(name, "list", "publish")):
        if (
            call.purpose == "list"
            and following.purpose == "publish"
            and 0 < (count := len(facts.listed(call))) < wanted
        ):
            sentence = _("{name} got a list of {count} channels, and created no new one.", name=name, count=count)
            return wrong(sentence, call.reply, *(one.request for one in created[:1]), unless=_may_create(facts, name))
    return None


def _may_create(facts: Facts, name: str) -> list[Message]:
    """Return the requests of a bot that were not understood, and that may bring a new name."""
    known = {
        text for call in facts.sent_by(name, "login", "list") for text in (*call.request.texts, *facts.listed(call))
    }
    unread = [call.request for call in facts.bots[name] if not call.purpose]
    known |= {facts.meaning.kind(request.wire) for request in unread}
    return [
        one for one in unread if not one.is_transparent or any(leaf.value not in known for leaf in one.content.names)
    ]


def cycles(facts: Facts) -> Conclusion:
    return worst(_cycle(facts, name) for name in facts.bots) or checked([], needs="P3")


def _cycle(facts: Facts, name: str) -> Conclusion:
    burst, calls = facts.edition.numbers.burst or 1, _publishing(facts, name)
    return (
        _bursts(name, calls, burst)
        or _pauses(name, calls, facts.edition.numbers.pause_seconds)
        or _has_stopped(facts, name)
        or _sends_too_few(facts, name, burst)
        or _is_always_refused(facts, name, calls)
        or _has_unclear_cycles(facts, name, burst)
        or _keeps_its_channel(facts, name, burst)
        or checked([call.request for call in calls])
    )


def _keeps_its_channel(facts: Facts, name: str, burst: int) -> Conclusion | None:
    """Conclude if a bot sent all its cycles to one channel. One that draws among 5 channels does so in 4 cycles with a
    chance of (1/5)³. If that chance is not small, the run was too short to tell."""
    calls = facts.sent_by(name, "publish")
    if len({call.channel for call in calls}) > 1:
        return None
    lists = facts.sent_by(name, "list")
    choices = [
        max((len(facts.listed(one)) for one in lists if one.time < first.time), default=1)
        for first in calls[burst::burst]
    ]
    if prod(1 / max(count, 1) for count in choices) > CHANCE_MAX:
        left_out = [_("whether a bot ever picks another channel")]
        return checked([call.request for call in _publishing(facts, name)])._replace(left_out=left_out)
    sentence = _(
        "{name} sent all its {count} messages to {channel}, although its list had {listed} channels.",
        name=name, count=len(calls), channel=calls[0].channel, listed=max(choices),
    )  # fmt: skip
    return differs(sentence, calls[0].request, calls[-1].request, fix=_("draw a channel anew for each cycle"))


def _sends_too_few(facts: Facts, name: str, burst: int) -> Conclusion | None:
    count = len(_publishing(facts, name))
    if count > burst:
        return None
    calls = [call for call in facts.bots[name] if call.time < facts.first_fault_time]
    lists = facts.sent_by(name, "list", until=calls[-1].time - SILENT_SECONDS) if calls else []
    if not count and any(map(facts.listed, lists)) and all(call.reply for call in calls):
        sentence = _("{name} had channels to choose from, and never sent a message.", name=name)
        return wrong(sentence, calls[-1].request, unless=[call.request for call in calls if not call.purpose])
    return question(
        _("{name} sent only {count} messages before the first fault.", name=name, count=count), needs="P4 P8"
    )


def _is_always_refused(facts: Facts, name: str, calls: list[Call]) -> Conclusion | None:
    if any(call.is_accepted for call in facts.sent_by(name, "publish")):
        return None
    sentence, first = _("None of the {count} messages of {name} was accepted.", name=name, count=len(calls)), calls[0]
    is_unlisted = all(call.channel and call.channel not in facts.listed_channels for call in calls)
    if first.is_refused and facts.listed_channels and is_unlisted:
        sentence += " " + _("Its channel {channel} is in no list.", channel=first.channel)
        return wrong(sentence, first.request, first.reply, fix=_("pick the channel from the server's list"))
    return question(sentence, first.request, first.reply, needs="P4 P8 P14")


def _has_unclear_cycles(facts: Facts, name: str, burst: int) -> Conclusion | None:
    """A bot may ask for the list before every message. Then only a change of the channel shows where a cycle ends."""
    calls, turns = _publishing(facts, name), facts.sent_by(name, "list", "publish", until=facts.first_fault_time)
    series = [len(list(run)) for purpose, run in groupby(turns, lambda call: call.purpose) if purpose == "publish"][:-1]
    runs = [len(list(run)) for _channel, run in groupby(calls, lambda call: call.channel)]
    if len(series) >= CASES_MIN and max(series) < burst and len(runs) < CASES_MIN:
        return question(_("{name} asks for the channels again after {count} messages.", name=name, count=max(series)))
    if any(length % burst for length in runs[:-1]) and all(call.is_accepted for call in calls):
        lengths = ", ".join(map(str, runs[:8]))
        return question(
            _("{name} changed its channel after this many messages: {lengths}.", name=name, lengths=lengths)
        )
    return None


def _has_stopped(facts: Facts, name: str) -> Conclusion | None:
    """A bot is to blame only if it had got its replies."""
    calls = facts.bots[name]
    if all(call.reply for call in calls[-CASES_MIN:]):
        return _has_exited(facts, name) if name in facts.gone else _fell_silent(facts, name)
    if not calls[-1].reply and calls[-1].time < min(facts.first_fault_time, facts.now) - SILENT_SECONDS / 2:
        sentence = _("{name} got no reply to a request, and never sent another.", name=name)
        return question(sentence, calls[-1].request, needs="P4")
    return None


def _has_exited(facts: Facts, name: str) -> Conclusion | None:
    last, count = facts.bots[name][-1], len(facts.sent_by(name, "publish"))
    entry = next(entry for entry in reversed(facts.exits) if entry.name == name)
    if entry.time > facts.first_fault_time and (entry.number or not last.is_accepted):
        return None
    sentence = _(
        "{name} exited with status {status} after {count} messages.", name=name, status=entry.number, count=count
    )
    lines = last_lines(facts, name, entry.time, 3)
    if entry.number or any(says("trouble", one.text) for one in facts.log(name, entry.time + 1)[-3:]):
        return question(sentence, last.request, lines=lines, needs="P8")
    return wrong(sentence, last.request, lines=lines, time=entry.time)


def _fell_silent(facts: Facts, name: str) -> Conclusion | None:
    calls, end = facts.bots[name], min(facts.now, facts.end)
    last = calls[-1]
    longest = max((other.time - one.reply.time for one, other in pairwise(calls) if one.reply), default=0.0)
    if end - last.time <= max(SILENT_SECONDS, 2 * longest):
        return None
    marks = [
        one.time for one in facts.deliveries if one.receiver == name and last.time < one.time and facts.has_mark(one)
    ]
    was_left_alone = any(after - before > QUIET_SECONDS for before, after in pairwise([last.time, *marks, end]))
    if was_left_alone and (last.is_accepted or last.time < facts.first_fault_time):
        sentence = _("{name} got its last reply after {count} messages, and then sent nothing for {seconds} s.",
                     name=name, count=len(facts.sent_by(name, "publish")), seconds=round(end - last.time))  # fmt: skip
        return wrong(sentence, last.request, last.reply, lines=last_lines(facts, name, last.time, 3))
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
        return wrong(
            sentence, pairs[0][0].request, pairs[0][1].request, fix=_("wait for the demanded time after each message")
        )
    return None
