"""Rules about the containers, and about the form of messages."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator

from coreto.texts import _
from coreto.tools.capture.formats.payloads import FORMATS
from coreto.tools.capture.meaning.content import Message
from coreto.tools.capture.meaning.words import says
from coreto.tools.check.rules.system.rule import CASES_MIN, Conclusion, checked, last_lines, names, ok, question, wrong
from coreto.tools.check.system.facts import Facts
from coreto.tools.check.system.reading import SERVICES
from coreto.tools.compose.plan import VISITOR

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
FROZEN_SECONDS = 10.0
"""A timestamp with seconds that stays the same for this long is not the time of sending."""


def lacking(messages: list[Message], lacks: Callable[[Message], bool]) -> list[Message]:
    """Now and then, the bytes of one binary format happen to be a value of another. They prove nothing."""
    formats = Counter(message.wire.format for message in messages)
    usual = {name for name, count in formats.items() if name == "json" or count > len(messages) / 20}
    return [
        message for message in messages if message.wire.format in usual and message.is_transparent and lacks(message)
    ]


def examples(facts: Facts, messages: list[Message]) -> list[Message]:
    """Return the first message of each of the first three kinds."""
    first = {(message.pattern, facts.meaning.shape(message.wire)): message for message in reversed(messages)}
    return sorted(first.values(), key=lambda message: message.number)[:3]


def starts(facts: Facts) -> Conclusion:
    for crash in facts.crashes:
        sentence = _(
            "{name} exited with status {status} before any fault. The cause may be in the project, or in the check's "
            "limits: no internet, no published ports, limited memory.",
            name=crash.name,
            status=crash.number,
        )
        return Conclusion("no verdict", sentence, lines=last_lines(facts, crash.name, crash.time), time=crash.time)
    if not any(call.reply for call in facts.calls):
        lines = [line for member in facts.record.members for line in last_lines(facts, member.name, facts.now, 2)]
        return question(_("The containers started, but no request of a client was answered."), lines=lines)
    if not facts.has_fixed_names and not facts.bots:
        return question(_("No client sent requests by itself."))
    return ok(_("Containers started: {count}.", count=len(facts.record.members)))


def speaks_zeromq(facts: Facts) -> Conclusion:
    own = [message for message in facts.messages if VISITOR not in (message.author, message.receiver)]
    return checked(own) if own else question(_("No ZeroMQ message was seen."), lines=facts.summary.problems)


def has_replicas(facts: Facts) -> Conclusion:
    numbers = facts.edition.numbers
    return _has_enough(facts, numbers.servers or 1, numbers.bots or 1, "")


def has_replicas_for_members(facts: Facts) -> Conclusion:
    numbers = facts.edition.numbers
    members = numbers.members or 1
    servers, bots = members * (numbers.servers or 1), members * (numbers.bots or 1)
    sentence = _(
        "A group of {count} needs {servers} servers and {bots} clients.", count=members, servers=servers, bots=bots
    )
    return _has_enough(facts, servers, bots, f" {sentence}")


def _has_enough(facts: Facts, servers: int, bots: int, reason: str) -> Conclusion:
    sentence = _("Servers: {servers}. Bots: {bots}.", servers=len(facts.servers), bots=len(facts.bots)) + reason
    counts = [(facts.servers, servers, "server"), (list(facts.bots), bots, "client")]
    if all(len(found) >= wanted for found, wanted, _role in counts):
        return ok(sentence)
    failed = {entry.name for entry in facts.record.entries if entry.what == "exited" and entry.number}
    idle = {*facts.unexplained, *(set(facts.clients) - set(facts.bots) - facts.persons), *(failed & facts.persons)}
    for found, wanted, role in counts:
        if found and len({*found, *(name for name in idle if facts.presumed_role(name) in (role, "unknown"))}) < wanted:
            lines = [names(member.name for member in facts.record.members)]
            return wrong(sentence, lines=lines, time=facts.began)
    hint = _("If some services start only with a profile, add --profile.")
    return question(f"{sentence} {hint}", lines=[names(idle)] if idle else [])


def has_envelope(facts: Facts) -> Conclusion:
    examined = []
    for message, service, fields, is_request in _with_fields(facts):
        data, called = message.value_of("data"), message.value_of("service")
        if not isinstance(called, str) or not isinstance(data, dict):
            return wrong(_("{name} sent a message without 'service' and 'data'.", name=message.author), message)
        if is_request and service and called != service:
            sentence = _(
                "{name} calls the service '{called}'. The assignment calls it '{service}'.",
                name=message.author,
                called=called,
                service=service,
            )
            return wrong(sentence, message)
        missing = [field for field in fields if field not in data]
        if missing and (is_request or (len(missing) == len(fields) and not facts.meaning.is_refusal(message.wire))):
            sentence = _(
                "{name} sent '{service}' without '{field}'.", name=message.author, service=service, field=missing[0]
            )
            return wrong(sentence, message)
        examined += [message] if service else []
    return checked(examined)


def _with_fields(facts: Facts) -> Iterator[tuple[Message, str, tuple[str, ...], bool]]:
    """Yield each request and reply with the service that it should have, its fields, and whether it is a request."""
    requests = [*(call.request for calls in facts.bots.values() for call in calls), *facts.reference_requests]
    used = {(request.sender, str(request.value_of("service"))) for request in requests}
    for request in requests:
        if request.is_transparent and ((service := _due_service(facts, request, used)) or request.sender in facts.bots):
            yield request, service, REQUEST_FIELDS.get(service, ()), True
    pairs = [(one.request, one.reply) for served in facts.served.values() for one in served]
    pairs += [(request, facts.replies.get(request.number)) for request in facts.reference_requests]
    for request, reply in pairs:
        if reply is not None and reply.is_transparent and request.wire.kind in REPLY_FIELDS:
            yield reply, request.wire.kind, REPLY_FIELDS[request.wire.kind], False


def _due_service(facts: Facts, request: Message, used: set[tuple[str, str]]) -> str:
    """A request with a name of its own is an addition if its sender also uses the assignment's name for that purpose.
    Servers may also ask the reference for more than the assignment names."""
    called, due = str(request.value_of("service")), SERVICES.get(facts.purpose(request), "")
    if called in SERVICES.values():
        return called
    is_further = request.receiver == facts.reference and facts.meaning.reason(request.wire) != "first"
    is_addition = is_further and not says("list" if due == "list" else "heartbeat", called)
    return "" if (request.sender, due) in used or is_addition else due


def has_format(facts: Facts) -> Conclusion:
    allowed: set[str] = {*facts.edition.formats}
    allowed |= {name for name, one in FORMATS.items() if one.is_binary} if "binary" in allowed else set()
    messages = [message for message in facts.specified if message.wire.format != "empty"]
    others = [message for message in messages if message.wire.format not in allowed]
    if certain := _of_certain_format(others, len(messages)):
        format_ = _("plain text") if certain[0].wire.format == "text" else FORMATS[certain[0].wire.format].title
        sentence = _("Messages in {format}: {count}, from {names}.", format=format_, count=len(certain),
                     names=names(message.author for message in certain))  # fmt: skip
        return wrong(sentence, *examples(facts, certain))
    if len(others) > len(messages) / 10:
        sentence = _("Coreto does not know the format of {count} messages.", count=len(others))
        return question(sentence, *examples(facts, others))
    if not messages:
        return checked(messages)
    counts = Counter(message.wire.format for message in messages)
    return ok(", ".join(f"{format_}: {count}" for format_, count in counts.most_common()) + ".", messages[0])


def _of_certain_format(messages: list[Message], total: int) -> list[Message]:
    """A short Protobuf message can consist of letters and line breaks, and look like text. Anything can be Protobuf."""
    decoded = [one for one in messages if one.wire.format not in ("text", "bytes", "protobuf")]
    if structured := [one for one in decoded if isinstance(one.wire.value, dict | list)]:
        return structured
    texts = [one for one in messages if one.wire.format == "text" and min(one.body, default=0) >= 0x20]
    if len(texts) >= CASES_MIN:
        return texts
    protobuf = [one for one in messages if one.wire.format == "protobuf"]
    return protobuf if len(protobuf) > total / 2 else []


def has_timestamps(facts: Facts) -> Conclusion:
    messages = [message for message in facts.specified if message.is_transparent]
    if facts.has_fixed_names:  # that edition leaves the shape of a channel's publication open
        posts = set(facts.posts)
        messages = [message for message in messages if message not in posts]
    if without := lacking(
        messages, lambda message: not message.content.times and not any(map(message.may_be_time, message.leaves))
    ):
        sentence = _("Messages without a timestamp: {count} of {total}, from {names}.", count=len(without),
                     total=len(messages), names=names(message.author for message in without))  # fmt: skip
        return wrong(sentence, *examples(facts, without))
    for server in facts.servers:
        copies = [one for one in facts.answered(server) if one.call.mark and one.call.purpose == "publish"]
        if len(copies) > 2 * CASES_MIN and all(one.reply and _echoes_time(one.request, one.reply) for one in copies):
            sentence = _("{name} repeats the timestamp of the request in its reply, even if that is seconds old.",
                         name=server)  # fmt: skip
            return wrong(sentence, copies[-1].request, copies[-1].reply, fix=_("read the clock anew for each message"))
    return _frozen(messages) or checked(messages, needs="P9")


def _precise_times(message: Message) -> frozenset[object]:
    """Return what could be a time, unless one is without seconds: such a time may just be equal to another."""
    times = frozenset(
        leaf.value for leaf in message.leaves if message.may_be_time(leaf) and not isinstance(leaf.value, list | dict)
    )
    is_coarse = any(isinstance(value, str) and not re.search(r"\d:\d\d:\d\d|^\d{10}", value) for value in times)
    return frozenset() if is_coarse else times


def _echoes_time(request: Message, reply: Message) -> bool:
    """Whether nothing in a reply could be a time but the request's own."""
    times = _precise_times(reply) if reply.is_transparent else frozenset()
    return bool(times) and times <= _precise_times(request)


def _frozen(messages: list[Message]) -> Conclusion | None:
    """Conclude if a program keeps one timestamp for long, in messages at several moments. A single message may have
    waited before it left, and a float of 32 bits has steps of two minutes."""
    sent: dict[tuple[str, frozenset[object]], list[Message]] = defaultdict(list)
    for message in messages:
        times, request = _precise_times(message), message.wire.request
        if times and message.pattern != "publication" and not (request and times <= _precise_times(Message(request))):
            sent[message.author, times].append(message)
    for (name, times), same in sent.items():
        is_coarse = any(isinstance(value, float) and value % 128 == 0 for value in times)
        moments = {
            message.time // (FROZEN_SECONDS / 5) for message in {message.body: message for message in same}.values()
        }
        is_only = all(other == times for author, other in sent if author == name)
        if not is_coarse and len(moments) >= (CASES_MIN if is_only else CASES_MIN + 2):
            seconds = round(same[-1].time - same[0].time)
            return wrong(
                _("{name} sent the same timestamp for {seconds} s.", name=name, seconds=seconds),
                same[0],
                same[-1],
                fix=_("read the clock anew for each message"),
            )
    return None
