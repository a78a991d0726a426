"""Rules about the containers, and about the form of messages."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator

from coreto.check.rules.system.rule import CASES_MIN, Conclusion, checked, last_lines, names, ok, unsure, wrong
from coreto.check.system.coordination import System
from coreto.check.system.course import PERSON, SETTLE_SECONDS
from coreto.check.system.said import Said
from coreto.check.system.seen import listed_in
from coreto.compose.plan import VISITOR
from coreto.texts import _

REQUEST_FIELDS = {
    "login": ("user",),
    "channel": ("channel",),
    "publish": ("user", "channel", "message"),
    "message": ("src", "dst", "message"),
    "rank": ("user",),
    "heartbeat": ("user",),
}
REPLY_FIELDS = dict.fromkeys(("login", "channel", "publish", "message"), ("status",)) | {
    "users": ("users",),
    "channels": ("users", "channels"),  # the assignment says `users`, evidently by mistake
    "rank": ("rank",),
    "list": ("list",),
}
"""A reply needs one of these fields."""


def governed(seen: System, *, with_reference: bool = True) -> list[Said]:
    """Return the messages whose form the assignment fixes. That leaves out replication, whose format is free, and what
    a broker says by itself. `with_reference`: also the reference's replies."""
    requests = [call.request for calls in seen.bots.values() for call in calls]
    replies = [one.reply for served in seen.served.values() for one in served if one.reply]
    upward = [said for requests in seen.to_reference.values() for said in requests]
    answered = [*seen.sideways, *(upward if with_reference else ())]
    replies += [seen.replies[said.number] for said in answered if said.number in seen.replies]
    announced = [naming.said for naming in seen.announcements]
    found = {*requests, *replies, *upward, *seen.sideways, *announced, *seen.posts}
    return sorted(found, key=lambda said: said.number)


def lacking(messages: list[Said], lacks: Callable[[Said], bool]) -> list[Said]:
    return [said for said in messages if said.is_transparent and lacks(said)]


def examples(messages: list[Said]) -> list[Said]:
    """Return the first message of each of the first three kinds."""
    first = {(said.pattern, said.shape): said for said in reversed(messages)}
    return sorted(first.values(), key=lambda said: said.number)[:3]


def starts(seen: System) -> Conclusion:
    for crash in seen.crashes:
        sentence = _(
            "{name} exited with status {status} before any fault. The cause may be in the project, or in the check's "
            "limits: no internet, no published ports, limited memory.",
            name=crash.name,
            status=crash.number,
        )
        return Conclusion("no verdict", sentence, lines=last_lines(seen, crash.name, crash.time), time=crash.time)
    if not any(call.reply for call in seen.calls):
        lines = [line for member in seen.record.members for line in last_lines(seen, member.name, seen.now, 2)]
        return unsure(_("The containers started, but no request of a client was answered."), lines=lines)
    return ok(_("Containers started: {count}.", count=len(seen.record.members)))


def speaks_zeromq(seen: System) -> Conclusion:
    own = [said for said in seen.messages if VISITOR not in (said.author, said.receiver)]
    return checked(own) if own else unsure(_("No ZeroMQ message was seen."), lines=seen.summary.problems)


def has_replicas(seen: System) -> Conclusion:
    numbers = seen.edition.numbers
    sentence = _("Servers: {servers}. Bots: {bots}.", servers=len(seen.servers), bots=len(seen.bots))
    counts = [(seen.servers, numbers.servers or 1), (list(seen.bots), numbers.bots or 1)]
    if all(len(found) >= wanted for found, wanted in counts):
        return ok(sentence)
    idle = {*seen.unexplained, *(set(seen.clients) - set(seen.bots))}
    if any(found and len({*found, *idle}) < wanted for found, wanted in counts):
        return wrong(sentence, lines=[names(member.name for member in seen.record.members)])
    hint = _("If some services start only with a profile, add --profile.")
    return unsure(f"{sentence} {hint}", lines=[names(idle)] if idle else [])


def answers(seen: System) -> Conclusion:
    for server, served in seen.served.items():
        calm = [one for one in served if one.request.time < seen.calm_until - SETTLE_SECONDS]
        by_bots = [one for one in calm if one.call.request.sender != VISITOR]
        if by_bots and not any(one.reply for one in served) and not seen.crashes:
            sentence = _("{name} received requests, and answered none.", name=server)
            if seen.now - by_bots[0].request.time > SETTLE_SECONDS:
                return wrong(sentence, by_bots[0].request, lines=last_lines(seen, server, seen.calm_until))
    counts = {server: len(seen.answered(server)) for server in seen.servers}
    if not any(counts.values()):
        return unsure(_("No server was seen to answer a client."), *(call.request for call in seen.calls[:1]))
    shares = ", ".join(f"{server}: {count}" for server, count in counts.items())
    return ok(_("Requests answered: {shares}.", shares=shares))


def logs_in(seen: System) -> Conclusion:
    firsts = []
    for name, calls in seen.bots.items():
        logins = [call for call in calls if call.purpose == "login"]
        login = next((call for call in logins if call.reply), next(iter(logins), None))  # a bot may try again
        if login is None and len(calls) >= CASES_MIN and all(call.purpose for call in calls):
            return wrong(
                _("{name} sent {count} requests, and none is a login.", name=name, count=len(calls)), calls[0].request
            )
        if login is None or login.reply is None:
            return unsure(_("No login of {name} with a reply was recognised.", name=name), calls[0].request)
        firsts.append(login.request)
    return checked(firsts or [call.request for call in seen.calls_for("login") if call.is_accepted])


def lists_channels(seen: System) -> Conclusion:
    lists = [call for call in seen.calls_for("list") if call.is_accepted]
    created = [call for call in seen.calls if call.purpose in ("create", "") and call.is_accepted]
    listed = [(call, {name.lower().lstrip("#") for name in listed_in(call.reply)}) for call in lists if call.reply]
    for create in created:
        wanted = {str(leaf.value).lower().lstrip("#") for leaf in create.request.names}
        for call, found in listed:
            if call.time > create.time and wanted & found:
                return ok(_("A channel that was created is then listed."), create.request, call.reply)
    for create in (call for call in created if call.purpose == "create"):
        later = [call for call in lists if create.time < call.time < seen.calm_until and call.reply]
        askers = {server for server, served in seen.served.items() if any(one.call in later for one in served)}
        needle = create.channel.lstrip("#").lower().encode()
        is_absent = all(
            call.reply and call.reply.is_transparent and needle not in call.reply.body.lower() for call in later
        )
        if needle and len(later) >= CASES_MIN and askers == set(seen.servers) and is_absent and _says_ok(create.reply):
            sentence = _("The channel {name} was created, but no server lists it.", name=create.channel)
            return wrong(sentence, create.request, create.reply, later[-1].reply)
    return unsure(_("No creation of a channel, followed by a list, was recognised."), *(c.reply for c in lists[:1]))


def _says_ok(reply: Said | None) -> bool:
    words = ("ok", "sucesso", "success", "true")
    return reply is not None and any(str(leaf.value).lower() in words for leaf in reply.leaves)


def lists_users(seen: System) -> Conclusion:
    logins = [call for call in seen.calls_for("login") if call.user == PERSON and _says_ok(call.reply)]
    asked = [call for call in seen.calls_for("users") if call.request.sender == VISITOR and call.reply]
    for call in asked:
        if call.reply and call.reply.contains(PERSON):
            return ok(_("A user who logged in is then listed."), call.reply)
    if logins and len(asked) >= 2 * len(seen.servers):
        return wrong(
            _("{name} logged in, but no reply to 'users' lists that name.", name=PERSON),
            logins[0].reply,
            asked[-1].reply,
        )
    return unsure(_("The check's own login and 'users' were not answered."))


def has_envelope(seen: System) -> Conclusion:
    examined = []
    for said, service, fields, needs_all in _with_fields(seen):
        data = said.value_of("data")
        if not isinstance(said.value_of("service"), str) or not isinstance(data, dict):
            return wrong(_("{name} sent a message without 'service' and 'data'.", name=said.author), said)
        missing = [field for field in fields if field not in data]
        if missing and (needs_all or (len(missing) == len(fields) and not said.is_refusal)):
            sentence = _(
                "{name} sent '{service}' without '{field}'.", name=said.author, service=service, field=missing[0]
            )
            return wrong(sentence, said)
        examined.append(said)
    return checked(examined)


def _with_fields(seen: System) -> Iterator[tuple[Said, str, tuple[str, ...], bool]]:
    """Yield each request and reply with its service, its fields, and whether it needs all of them."""
    upward = [said for requests in seen.to_reference.values() for said in requests]
    requests = [*(call.request for calls in seen.bots.values() for call in calls), *upward]
    replies = [(one.request, one.reply) for served in seen.served.values() for one in served]
    replies += [(said, seen.replies.get(said.number)) for said in upward]
    for said in requests:
        if said.is_transparent and said.wire.kind in {*REQUEST_FIELDS, *REPLY_FIELDS}:
            yield said, said.wire.kind, REQUEST_FIELDS.get(said.wire.kind, ()), True
        elif said.is_transparent and said.sender in seen.bots:
            yield said, "", (), True
    for request, reply in replies:
        if reply is not None and reply.is_transparent and request.wire.kind in REPLY_FIELDS:
            yield reply, request.wire.kind, REPLY_FIELDS[request.wire.kind], False


def has_format(seen: System) -> Conclusion:
    allowed = {*seen.edition.formats, *(("msgpack", "protobuf") if "binary" in seen.edition.formats else ())}
    messages = [said for said in governed(seen) if said.wire.format != "empty"]
    others = [said for said in messages if said.wire.format not in allowed]
    # A short Protobuf message can consist of letters and line breaks, and so look like text.
    texts = [said for said in others if said.wire.format == "text" and min(said.body, default=0) >= 0x20]
    certain = [said for said in others if said.wire.format == "json"] or (texts if len(texts) >= CASES_MIN else [])
    certain = certain or [
        said for said in others if said.wire.format == "msgpack" and isinstance(said.wire.value, dict)
    ]
    if certain:
        format_ = {"json": "JSON", "msgpack": "MessagePack"}.get(certain[0].wire.format) or _("plain text")
        sentence = _("Messages in {format}: {count}, from {names}.", format=format_, count=len(certain),
                     names=names(said.author for said in certain))  # fmt: skip
        return wrong(sentence, *examples(certain))
    if len(others) > len(messages) / 10:
        return unsure(_("Coreto does not know the format of {count} messages.", count=len(others)), *examples(others))
    if not messages:
        return checked(messages)
    counts = Counter(said.wire.format for said in messages)
    return ok(", ".join(f"{format_}: {count}" for format_, count in counts.most_common()) + ".", messages[0])


def has_timestamps(seen: System) -> Conclusion:
    messages = [said for said in governed(seen) if said.is_transparent]
    if "envelope" in seen.edition.demands:  # that edition leaves the shape of a channel's publication open
        posts = set(seen.posts)
        messages = [said for said in messages if said not in posts]
    if without := lacking(messages, lambda said: not said.may_have_time()):
        sentence = _("Messages without a timestamp: {count} of {total}, from {names}.", count=len(without),
                     total=len(messages), names=names(said.author for said in without))  # fmt: skip
        return wrong(sentence, *examples(without))
    for server in seen.servers:
        copies = [one for one in seen.answered(server) if one.call.mark and one.call.purpose == "publish"]
        if len(copies) > 2 * CASES_MIN and all(one.reply and _echoes_time(one.request, one.reply) for one in copies):
            sentence = _("{name} repeats the timestamp of the request in its reply, even if that is seconds old.",
                         name=server)  # fmt: skip
            return wrong(sentence, copies[-1].request, copies[-1].reply)
    return checked(messages)


def _echoes_time(request: Said, reply: Said) -> bool:
    """Whether nothing in a reply could be a time but the request's own. A time without seconds may just be equal."""
    asked = {leaf.value for leaf in request.leaves if request.is_time(leaf)}
    asked = {value for value in asked if not isinstance(value, str) or re.search(r"\d:\d\d:\d\d|^\d{10}", value)}
    times = {leaf.value for leaf in reply.leaves if reply.may_be_time(leaf)} if reply.is_transparent else set()
    return bool(times) and times <= asked
