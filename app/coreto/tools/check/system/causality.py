"""Facts about logical clocks: the pairs of messages of which the first certainly happened before the second."""

from __future__ import annotations

from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise

from coreto.tools.capture.meaning.content import Message, is_counter
from coreto.tools.capture.meaning.lamport import OVERTAKEN_MAX
from coreto.tools.capture.meaning.words import says
from coreto.tools.check.system.facts import READ_SECONDS, Facts
from coreto.tools.check.system.requests import Call
from coreto.tools.check.system.step_actions import CLOCK_LEAD
from coreto.tools.check.system.timeline import NEVER
from coreto.tools.check.system.traffic import MARK, marks_in

ECHOES_MIN = 3

Pair = tuple[Message, Message]


def is_clock_guessed(facts: Facts) -> bool:
    """A number that replies merely repeat may number the requests, unless its key says otherwise."""
    clocks = (facts.meaning.clock(message.wire) for message in facts.clocked)
    is_named = any(leaf and says("logical clock", leaf.key) for leaf in clocks)
    return not is_named and bool(with_unclear_clock(facts) or echoed_clock(facts) or _may_number_requests(facts))


def _may_number_requests(facts: Facts) -> bool:
    """Whether most replies repeat what was taken for the request's clock, and have another number for their own."""
    pairs = [(facts.clock_of(call.request), call.reply) for call in facts.calls if call.reply]
    repeats = sum(
        clock != facts.clock_of(reply) and clock in [leaf.value for leaf in reply.content.counters]
        for clock, reply in pairs
    )
    return 2 * repeats > len(pairs)


def with_unclear_clock(facts: Facts) -> list[Message]:
    """Return the messages with numbers of which none is known to be the clock, if a program has sent many of them."""
    messages = [message for message in facts.clocked if message.is_transparent]
    unclear = [one for one in messages if facts.clock_of(one) is None and may_have_clock(facts, one)]
    totals = Counter((one.author, one.pattern) for one in messages)
    counts = Counter((one.author, one.pattern) for one in unclear)
    return unclear if any(count > max(2, totals[kind] / 10) for kind, count in counts.items()) else []


def jumps(facts: Facts) -> list[Pair]:
    """Return each received message that was ahead of its receiver's clock, with the next message of that receiver."""
    pairs = [pair for pair in _caused(facts) if have_clocks(facts, pair) and not _is_quoted(facts, pair)]
    pairs += [pair for bot in facts.bots for pair in after_publications(facts, bot)]
    before = {second: first for first, second in in_sequence(facts) if have_clocks(facts, (first, second))}
    return [
        (received, sent) for received, sent in pairs if sent not in before or not rises(facts, (received, before[sent]))
    ]


def may_have_clock(facts: Facts, message: Message) -> bool:
    """Whether anything in a message could be a logical clock, however it is written."""
    kind = facts.meaning.kind(message.wire)
    plain = [
        leaf
        for leaf in message.leaves
        if not (leaf.is_listed or says("other number", leaf.key) or leaf in message.content.times)
    ]
    numbers = [leaf for leaf in plain if is_counter(leaf.value) or str(leaf.value).isdigit()]
    has_number = len(numbers) > any(str(leaf.value) == kind for leaf in numbers)
    return has_number or any(
        says("logical clock", key) for leaf in message.leaves for key in leaf.path[-2:] if leaf.value and key != kind
    )


def have_clocks(facts: Facts, pair: Pair) -> bool:
    return all(facts.clock_of(message) is not None for message in pair)


def rises(facts: Facts, pair: Pair) -> bool:
    return (facts.clock_of(pair[0]) or 0) < (facts.clock_of(pair[1]) or 0)


def after_publications(facts: Facts, name: str) -> Iterator[Pair]:
    """Yield a publication that is far ahead of a bot's last reply, and the bot's next request. A bot may read its
    subscriptions late, so a request that stays behind counts only if the bot had printed the publication."""
    printed = {mark: entry.time for entry in reversed(facts.log(name)) for mark in MARK.findall(entry.text)}
    sent = {call.mark for call in facts.calls_for("publish")}
    got = [message for message in facts.deliveries if message.receiver == name and sent.intersection(marks_in(message))]
    for one, other in pairwise(facts.bots[name]):
        if (own := facts.clock_of(one.request)) is None or facts.clock_of(other.request) is None:
            continue
        known = max(own, facts.clock_of(one.reply) or 0) + CLOCK_LEAD / 2
        first, last = (bisect(got, call.request.number, key=lambda message: message.number) for call in (one, other))
        for message in (message for message in got[first:last] if (facts.clock_of(message) or 0) > known):
            shown = max(printed.get(mark, NEVER) for mark in sent.intersection(marks_in(message)))
            if rises(facts, (message, other.request)) or shown + READ_SECONDS < other.time:
                yield message, other.request
                break


def echoed_clock(facts: Facts) -> Pair | None:
    """Return a request and its reply, if a program answers every request with the value that it got. A counter of its
    own could match by chance only while the values go up in steps of 1."""
    answers: dict[str, list[Pair]] = defaultdict(list)
    free = "" if facts.has_fixed_names else facts.reference
    for pair in _caused(facts):
        if pair[1].wire.request and pair[1].sender != free and have_clocks(facts, pair):
            answers[pair[1].sender].append(pair)
    for pairs in answers.values():
        values = [facts.clock_of(request) or 0 for request, _reply in pairs]
        is_echo = values == [facts.clock_of(reply) for _request, reply in pairs]
        if is_echo and sum(abs(after - before) > 1 for before, after in pairwise(values)) >= ECHOES_MIN:
            return pairs[-1]
    return None


def in_sequence(facts: Facts) -> Iterator[Pair]:
    """Yield each two messages in a row from a socket that must receive in between, so that they were made in order."""
    connections: dict[tuple[int, str], list[Message]] = defaultdict(list)
    for message in facts.clocked:
        if message.sender == message.author and (message.pattern == "reply" or message.sender in facts.bots):
            connections[message.wire.connection, message.sender].append(message)
    for messages in connections.values():
        yield from (
            (one, other) for one, other in pairwise(messages) if one.body != other.body or one.pattern == "reply"
        )


def setbacks(facts: Facts) -> list[Pair]:
    """Return each two replies in a row from a REP socket between which the clock fell far. A reply that is sent again
    from a cache has its old value."""
    copies = Counter((message.sender, message.body) for message in facts.clocked)
    return [
        (one, other)
        for one, other in in_sequence(facts)
        if other.wire.sender_socket == "REP"
        and copies[other.sender, other.body] == 1
        and have_clocks(facts, (one, other))
        and (facts.clock_of(one) or 0) - (facts.clock_of(other) or 0) >= OVERTAKEN_MAX
    ]


def against_highest(facts: Facts, messages: list[Message]) -> list[Pair]:
    """Pair each message with the one that had its author's highest value until then. A restart begins a new count, and
    a message that goes to several servers, or is sent again, counts once."""
    starts = {name: facts.starts_of(name) for name in {message.sender for message in messages}}
    highest: dict[tuple[str, int], Message] = {}
    seen: set[tuple[str, bytes]] = set()
    pairs = []
    for message in sorted(messages, key=lambda message: message.number):
        if facts.clock_of(message) is None or (message.sender, message.body) in seen:
            continue
        seen.add((message.sender, message.body))
        life = message.sender, bisect(starts[message.sender], message.time)
        if before := highest.get(life):
            pairs.append((before, message))
        if before is None or rises(facts, (before, message)):
            highest[life] = message
    return pairs


def in_turn(facts: Facts) -> Iterator[Pair]:
    """Yield each two replies in a row to different connections, if the second was asked for after the first had left.
    Many programs open a connection for each request."""
    last: dict[tuple[str, int], Message] = {}
    for message in facts.clocked:
        if message.sender == message.author and (request := message.wire.request) is not None:
            before = last.get((message.sender, message.wire.port))
            if before and before.wire.connection != message.wire.connection and before.number < request.number:
                yield before, message
            last[message.sender, message.wire.port] = message


def asked_and_published(facts: Facts) -> Iterator[Pair]:
    for server in facts.servers:
        for one in facts.answered(server):
            if (
                one.call.mark
                and one.call.purpose == "publish"
                and (post := facts.post_of(one.call))
                and post.sender == server
            ):
                yield one.request, post


def posts_in_turn(facts: Facts) -> Iterator[Pair]:
    """Yield each two publications of a server, if the second was asked for after the first had left."""
    for (_first, one), (request, other) in pairwise(asked_and_published(facts)):
        if one.wire.connection == other.wire.connection and one.number < request.number:
            yield one, other


def published_and_answered(facts: Facts) -> Iterator[Pair]:
    """Yield a publication and the reply that a server sent for the same request: one with the reply's clock value, if
    there is any. A value deep inside a copy for other servers may be data, and not the clock of the message."""
    posts = set(facts.posts)
    carriers: dict[tuple[str, str], list[Message]] = defaultdict(list)
    for message in facts.publications:
        if message in posts or ((leaf := facts.meaning.clock(message.wire)) and len(leaf.path) == 1):
            for text in message.texts:
                carriers[message.sender, text].append(message)
    for server, served in facts.served.items():
        for one in served:
            if one.call.mark and one.call.text and one.reply and (own := carriers.get((server, one.call.text))):
                yield (
                    next((message for message in own if facts.clock_of(message) == facts.clock_of(one.reply)), own[0]),
                    one.reply,
                )


def _is_quoted(facts: Facts, pair: Pair) -> bool:
    """Whether the first clock value is nested deeper than the second, and so belongs to a quoted message."""
    paths = [leaf.path for message in pair if (leaf := facts.meaning.clock(message.wire))]
    first, second = (sum(key != "data" for key in path) for path in paths)
    return first > second


def _caused(facts: Facts) -> Iterator[Pair]:
    """Yield each message that a program had certainly read before it made the second one."""
    for served in facts.served.values():
        yield from ((one.request, one.reply) for one in served if one.reply)
    for request in (*facts.peer_requests, *facts.reference_requests):
        yield from ((request, reply) for reply in facts.replies_to([request]))
    for server, requests in facts.to_reference.items():
        served = facts.answered(server)
        for reply in facts.replies_to(requests):
            later = next((one.reply for one in served if one.request.time > reply.time + READ_SECONDS), None)
            if later and facts.next_fault(reply.time) > later.time:
                yield reply, later
    for calls in facts.bots.values():
        yield from _in_lockstep(calls)


def _in_lockstep(calls: list[Call]) -> Iterator[Pair]:
    """A DEALER socket need not wait for a reply, but a bot that never fails to do so does wait."""
    pairs = [(one.request, one.reply, other.request) for one, other in pairwise(calls) if one.reply]
    waits = all(reply.number < request.number for _earlier, reply, request in pairs)
    for earlier, reply, request in pairs:
        has_waited = reply.number < request.number and (waits or request.wire.sender_socket == "REQ")
        if has_waited and reply.wire.connection == request.wire.connection and earlier.body != request.body:
            yield reply, request
