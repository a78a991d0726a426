"""The rules for the requests of clients and bots: their form, their clocks and their order."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby, pairwise

from coreto.texts import N_, _
from coreto.tools.check.dialects import FIELDS, WRITES, outcome_of
from coreto.tools.check.program_record import Call, Exchange, Message, body_of, is_covered, meaning_of, number_at
from coreto.tools.check.rules.judging import Finding, NotApplicableError, NotSeenError
from coreto.tools.check.rules.rule import Rule
from coreto.tools.check.rules.screen_rules import C10, C11, C12, C13, C14, C15, COMPLAINT
from coreto.wire.limits import CLOCK_MAX
from coreto.wire.names import printable
from coreto.wire.request_readers import READERS

ROUNDS_TO_ONE_MAX = 6
"""A bot that sends more rounds in a row to one channel does not choose. Among 8 channels, chance does that 4 times in a
million."""


def _requests(exchange: Exchange) -> list[Message]:
    requests = exchange.messages("broker", sent=True)
    if not requests:
        raise NotSeenError
    return requests


# What each request looks like.


def _is_one_map(exchange: Exchange) -> Iterator[Finding]:
    for message in _requests(exchange):
        content = body_of(message)
        if len(message.frames) != 1:
            yield Finding(_("A request had {count} frames instead of one.", count=len(message.frames)), (message,))
        elif not content.encoding:
            yield Finding(_("A request was neither MessagePack nor JSON."), (message,))
        elif "service" not in content.fields or not isinstance(content.fields.get("data", {}), dict):
            yield Finding(_("A request was not a map with 'service' and 'data'."), (message,))
        elif content.encoding == "json":
            yield Finding(_("A request was in JSON, not in MessagePack."), (message,), demand="format", blocks=False)


C1 = Rule(
    number="C1",
    demands=("envelope", "format"),
    title=N_("Each request is one frame: a MessagePack map with 'service' and 'data'"),
    broken=N_("Your requests have the wrong format."),
    why=N_("The server of another group can read a request only if both sides agree on its format."),
    do=N_("send each request as a single frame that contains only the MessagePack map"),
    example='socket.send(msgpack.packb({"service": "login", "data": {"user": "ana", "timestamp": t, "clock": 1}}))',
    judge=_is_one_map,
)


def _names_fields(exchange: Exchange) -> Iterator[Finding]:
    requests = _requests(exchange)
    used_services = {body_of(message).service for message in requests}
    for message in requests:
        service = body_of(message).service
        intended_service = _service(message)
        if intended_service in FIELDS and intended_service not in used_services:
            sentence = _(
                "The assignment calls this service '{right}', not '{service}'.",
                right=intended_service,
                service=printable(service),
            )
            yield Finding(sentence, (message,), "service")
        elif service not in READERS:
            sentence = _(
                "The assignment has no service '{service}': the servers of other groups do not know it.",
                service=printable(service),
            )
            yield Finding(sentence, (message,), "service", "differs")
        yield from _field_problems(message)


def _field_problems(message: Message) -> Iterator[Finding]:
    service = body_of(message).service
    data = body_of(message).data
    for field in FIELDS.get(service, ()):
        if field not in data:
            sent_fields = ", ".join(f"'{printable(key)}'" for key in data) or _("none")
            sentence = _(
                "'{service}' needs the field '{field}'. Fields that you sent: {there}.",
                service=service,
                field=field,
                there=sent_fields,
            )
            yield Finding(sentence, (message,), "data")
        elif not isinstance(data[field], str):
            sentence = _(
                "The field '{field}' of '{service}' must be text, but it is {kind}.",
                field=field,
                service=service,
                kind=type(data[field]).__name__,
            )
            yield Finding(sentence, (message,), field)


C2 = Rule(
    number="C2",
    demands=("envelope",),
    title=N_("Services and fields are named as in the assignment; user names, channel names and messages are text"),
    broken=N_("A service or a field has the wrong name or type."),
    why=N_("A server looks up the fields by name. It does not find 'username' where it expects 'user'."),
    do=N_("use the names from the assignment; in C and Java, pack text as strings, not as binary data"),
    example='{"service": "publish", "data": {"user": "ana", "channel": "geral", "message": "oi", …}}',
    judge=_names_fields,
    needs=("C1",),
)


def _has_timestamp_and_clock(exchange: Exchange) -> Iterator[Finding]:
    for message in _requests(exchange):
        content = body_of(message)
        for field, demand in (("timestamp", "timestamp"), ("clock", "clock-field")):
            if content.data.get(field) is None:
                sentence = _(
                    "The request '{service}' has no '{field}' in 'data'.", service=content.service, field=field
                )
                has_clock = any(number_at(body_of(other)) is not None for other in _requests(exchange))
                yield Finding(sentence, (message,), "data", demand=demand, blocks=not has_clock)


C3 = Rule(
    number="C3",
    demands=("timestamp", "clock-field"),
    title=N_("Every request has 'timestamp' and 'clock' in its data"),
    broken=N_("A request has no timestamp or no logical clock."),
    why=N_("Without these two values, nobody can put the messages of several machines in order."),
    do=N_("send every request through one function, and add 'timestamp' and 'clock' there"),
    example='data["timestamp"] = time.time(); data["clock"] = clock',
    judge=_has_timestamp_and_clock,
    needs=("C1",),
)


def _has_whole_clock(exchange: Exchange) -> Iterator[Finding]:
    for message in _requests(exchange):
        value = body_of(message).data.get("clock")
        number = number_at(body_of(message))
        if value is not None and (isinstance(value, str | bool) or number is None or not 0 <= number <= CLOCK_MAX):
            sentence = _(
                "In a request, 'clock' was {value}.", value=repr(value) if isinstance(value, str) else printable(value)
            )
            yield Finding(sentence, (message,), "clock")


C4 = Rule(
    number="C4",
    demands=("clock-field",),
    title=N_("The logical clock is a whole number, zero or greater"),
    broken=N_("Your logical clock is not a whole number."),
    why=N_(
        "If a clock value is text or NaN instead of a number, max() fails or returns a wrong result in every program "
        "that receives it."
    ),
    do=N_("start at 0; then only add 1, or take the larger of your own value and the received one"),
    example="clock = 0",
    judge=_has_whole_clock,
    needs=("C3",),
)


def _increments_clock(exchange: Exchange) -> Iterator[Finding]:
    calls = exchange.calls("broker")
    pairs = [pair for pair in pairwise(calls) if _is_in_order(*pair)] or list(_next_on_connection(calls))
    if not pairs:
        raise NotSeenError
    for earlier, later in pairs:
        before = earlier.asked
        after = later.asked
        first = number_at(body_of(before))
        second = number_at(body_of(after))
        if first is not None and second is not None and second <= first:
            sentence = _(
                "One request had the clock value {first}, and the next one had {second}.", first=first, second=second
            )
            is_repeated = before.withheld and before.frames == after.frames
            yield Finding(sentence, (before, after), "clock", "differs" if is_repeated else None)
    # Only the first reply is certainly far ahead. Later, a client that ignores replies may hit their value by chance.
    for earlier, later in list(_next_on_connection(calls))[:1]:
        request_clock = number_at(body_of(later.asked))
        if earlier.answer and request_clock is not None and request_clock == number_at(body_of(earlier.answer)):
            sentence = _("A reply had the clock value {value}, and so had your next request.", value=request_clock)
            yield Finding(sentence, (earlier.answer, later.asked), "clock")


def _is_in_order(before: Call, after: Call) -> bool:
    """Whether one process certainly sent these requests in this order. Two threads with a socket each may overtake."""
    first = before.asked
    second = after.asked
    is_one_process = first.connection.partition(":")[0] == second.connection.partition(":")[0]
    return first.connection == second.connection or (is_one_process and first.withheld)


C5 = Rule(
    number="C5",
    demands=("clock-send",),
    title=N_("The logical clock increases with every request"),
    broken=N_("Your logical clock does not increase."),
    why=N_("Two messages with the same clock value cannot be put in order."),
    do=N_("add 1 before each message that you send, and send the new value"),
    example="clock += 1; send(clock)",
    judge=_increments_clock,
    needs=("C4", "C17"),
)


def _follows_replies(exchange: Exchange) -> Iterator[Finding]:
    calls = exchange.calls("broker")
    has_compared = False
    for before, after in _next_on_connection(calls):
        assert before.answer is not None
        reply_clock = number_at(body_of(before.answer))
        request_clock = number_at(body_of(after.asked))
        if reply_clock is None or request_clock is None or reply_clock <= (number_at(body_of(before.asked)) or 0):
            continue
        has_compared = True
        if request_clock <= reply_clock:
            sentence = _(
                "The clock value was {got} in the reply to {service}, and {sent} in your next request. "
                "In the request it must be at least {least}.",
                service=body_of(before.asked).service,
                got=reply_clock,
                sent=request_clock,
                least=reply_clock + 1,
            )
            yield Finding(sentence, (before.answer, after.asked), "clock")
    if not has_compared:
        raise NotSeenError


def _next_on_connection(calls: list[Call]) -> Iterator[tuple[Call, Call]]:
    """Yield each pair of requests of which the second certainly followed the reply to the first.

    That is so on one connection. It is also so for a client that opens a new connection for each request.
    """
    has_connection_per_request = len({call.asked.connection for call in calls}) == len(calls)
    last_calls: dict[str, Call] = {}
    for call in calls:
        sender = call.asked.connection.partition(":")[0] if has_connection_per_request else call.asked.connection
        previous_call = last_calls.get(sender)
        if (
            previous_call is not None
            and previous_call.answer is not None
            and previous_call.answer.time < call.asked.time
        ):
            yield previous_call, call
        last_calls[sender] = call


_LAMPORT_ADVICE = N_("on receipt  clock = max(clock, received);  before sending  clock = clock + 1")

C6 = Rule(
    number="C6",
    demands=("clock-receive",),
    title=N_("The clock value of a request is greater than that of the last reply received"),
    broken=N_("Your clock value is not greater than that of the last reply received."),
    why=N_("Your next request may depend on the last reply, so it must have a greater clock value (Lamport 1978)."),
    do=_LAMPORT_ADVICE,
    example='clock = max(clock, reply["data"]["clock"])',
    judge=_follows_replies,
    needs=("C5",),
)


def _follows_publications(exchange: Exchange) -> Iterator[Finding]:
    if exchange.acts("bot") and not exchange.acts("lead shown"):
        raise NotApplicableError  # a bot need not read publications
    for action in exchange.acts("lead shown"):
        publications = exchange.publications(action.words["token"])[:1]
        later_requests = [
            request for request in _requests(exchange) if float(action.words["since"]) <= request.time <= action.time
        ]
        publication_clock = number_at(body_of(publications[0])) if publications else None
        if publication_clock is None:
            raise NotApplicableError  # the client reads a format in which the place of the clock is unknown
        request_clock = max((number_at(body_of(request)) or 0 for request in later_requests), default=0)
        if later_requests and request_clock <= publication_clock:
            sentence = _(
                "The clock value was {got} in a publication that you received, and {sent} in your next "
                "request. In the request it must be at least {least}.",
                got=publication_clock,
                sent=request_clock,
                least=publication_clock + 1,
            )
            yield Finding(sentence, (publications[0], later_requests[-1]), "clock")
        return
    raise NotSeenError


C7 = Rule(
    number="C7",
    demands=("clock-receive",),
    title=N_("The clock value of a request is greater than that of the last publication received"),
    broken=N_("Your clock value is not greater than that of the last publication received."),
    why=N_("A reply must have a higher clock value than the message that it answers."),
    do=_LAMPORT_ADVICE,
    example='clock = max(clock, publication["clock"])  # the same clock as for requests',
    judge=_follows_publications,
    needs=("C5", "C10"),
)


# Names and subscriptions.


def _logs_in(exchange: Exchange) -> Iterator[Finding]:
    names: set[str] = set()
    for message in _requests(exchange):
        content = meaning_of(message)
        key = "src" if content.service == "message" else "user"
        name = content.data.get(key)
        if content.service == "login":
            names.add(str(name))
        elif content.service in WRITES and not names:
            sentence = _("The client sent '{service}' before 'login'.", service=content.service)
            yield Finding(sentence, (message,), "service")
        elif content.service in WRITES and isinstance(name, str) and "None" not in names:
            if name.casefold() in {known_name.casefold() for known_name in (*names, *exchange.typed(), "")}:
                continue  # the checker may have typed another name than the program asked for
            sentence = _(
                "You logged in as {names}, but wrote as {writer}.", names=_name_list(names), writer=printable(name)
            )
            yield Finding(sentence, (message,), key)
    if not names:
        raise NotSeenError


def _name_list(names: set[str]) -> str:
    return ", ".join(sorted(map(printable, names)))


C8 = Rule(
    number="C8",
    demands=("login",),
    title=N_("The client logs in first, and writes under that name"),
    broken=N_("The client writes without a login, or under another name."),
    why=N_("The server remembers who has logged in, and refuses messages from unknown users."),
    do=N_("send 'login' once at the start, and use the same name in every message"),
    example='ask("login", user=name)',
    judge=_logs_in,
    needs=("C1",),
)


def _subscribes(exchange: Exchange) -> Iterator[Finding]:
    logins = [
        request for request in _requests(exchange) if _service(request) == "login" and request.time >= exchange.started
    ]
    name = meaning_of(logins[-1]).data.get("user") if logins else None
    if not isinstance(name, str):
        raise NotSeenError
    topics = exchange.topics()
    working = exchange.acts("working")[0]
    if not is_covered(name, topics):
        if complaint := COMPLAINT.search(exchange.printed(logins[-1].time, working.time)):
            line = complaint.string[complaint.start() :].partition("\n")[0]
            raise NotSeenError(_("The client reported an error after its login: {line}", line=printable(line, 100)))
        topic_list = ", ".join(map(repr, topics)) or _("nothing")
        yield Finding(
            _("You logged in as '{user}', but subscribed to: {there}.", user=printable(name), there=topic_list)
        )
    for action in exchange.acts("joined")[-1:]:
        other_topics = set(topics) - {name, "servers"}
        if (
            not other_topics
            and not is_covered(action.words["channel"], topics)
            and not COMPLAINT.search(action.words["printed"])
        ):
            yield Finding(_("The client joined a channel, but did not subscribe to it."))
    for action in exchange.acts("joins by creating"):
        sentence = _("The client joins a channel with 'channel', and gives up if the channel exists already.")
        yield Finding(sentence, action.evidence, result="differs")


def _service(message: Message) -> str:
    return meaning_of(message).service


C9 = Rule(
    number="C9",
    demands=("subscribe",),
    title=N_("The client subscribes to the topic named after its user, and to each channel that the user joins"),
    broken=N_("The client does not subscribe to all the topics that it needs."),
    why=N_("Publications arrive only for topics that the SUB socket has subscribed to."),
    do=N_("after the login, subscribe to the topic named after the user, and to each channel that the user joins"),
    example='sub.setsockopt_string(zmq.SUBSCRIBE, "ana")',
    judge=_subscribes,
    needs=("C8", "C17"),
    after="working",
    only="person",
)


def bot_rounds(exchange: Exchange) -> list[list[Message]]:
    """Group the messages of the bot that was watched: each group holds consecutive messages to the same channel."""
    observations = exchange.acts("bot watched")
    since = exchange.started
    until = float("inf")
    if observations:
        since = float(observations[0].words["since"])
        until = observations[0].time
    posts = (
        request for request in _requests(exchange) if _service(request) == "publish" and since <= request.time <= until
    )
    return [list(burst) for _channel, burst in groupby(posts, lambda request: meaning_of(request).data.get("channel"))]


def _sends_in_cycles(exchange: Exchange) -> Iterator[Finding]:
    rounds = bot_rounds(exchange)
    bot = exchange.acts("bot")[0]
    observation = exchange.acts("bot watched")[0]
    burst = int(bot.words["burst"])
    existing_channels = {*bot.words["channels"].split(",")}
    existing_channels |= {
        str(meaning_of(request).data.get("channel"))
        for request in _requests(exchange)
        if _service(request) == "channel"
    }
    for this_round, next_round in zip(rounds, [*rounds[1:], None], strict=False):
        name = meaning_of(this_round[0]).data.get("channel")
        placeholders = {"channel": printable(name), "count": len(this_round)}
        if isinstance(name, str) and name not in existing_channels:
            yield Finding(_("The bot wrote to '{channel}', which does not exist.", **placeholders), (this_round[0],))
        if next_round and burst and len(this_round) % burst:
            sentence = _("The bot sent {count} messages to '{channel}' and then chose another channel.", **placeholders)
            yield Finding(sentence, (this_round[-1], next_round[0]), "channel")
        if isinstance(name, str) and burst and len(this_round) > ROUNDS_TO_ONE_MAX * burst:
            sentence = _(
                "The bot sent {count} messages to '{channel}' and never chose another channel.", **placeholders
            )
            yield Finding(sentence, (this_round[-1],), "channel")
    if observation.words["ended"]:
        yield Finding(
            _("The bot must go on for ever. {reason}", reason=observation.words["ended"]), observation.evidence
        )
    if len(rounds) < 2:
        raise NotSeenError


C16 = Rule(
    number="C16",
    demands=("bot-cycle",),
    title=N_("A bot chooses an existing channel at random, sends 10 messages, and starts over"),
    broken=N_("The bot does not follow the cycle described in the assignment."),
    why=N_("Together, the bots of all groups produce the load that tests the servers."),
    do=N_("ask for the list of channels in every round, choose one, and send exactly 10 messages to it"),
    example='channel = random.choice(ask("channels")["channels"])',
    judge=_sends_in_cycles,
    needs=("C1",),
    after="bot watched",
    only="bot",
    unseen=N_("The bot never chose another channel during the check."),
)


def _reads_replies(exchange: Exchange) -> Iterator[Finding]:
    for action in exchange.acts("other replies"):
        sentence = _(
            "The client does not understand the reply to '{service}'. It works with replies in other words.",
            service=printable(_service(action.evidence[0])),
        )
        yield Finding(sentence, action.evidence, "status", blocks=False)
    for action in exchange.acts("exited on reply"):
        if not exchange.acts("joins by creating") and outcome_of(body_of(action.evidence[-1])) is not False:
            sentence = _(
                "The client stopped after a correct reply to '{service}'. {reason}",
                service=printable(_service(action.evidence[0])),
                reason=action.words["why"],
            )
            yield Finding(sentence, action.evidence, blocks=not exchange.acts("working"))
    if not exchange.acts("working"):
        raise NotSeenError


C17 = Rule(
    number="C17",
    demands=("envelope",),
    title=N_("The client understands the replies that the assignment defines"),
    broken=N_("Your client fails on a correct reply."),
    why=N_("The server of another group answers with the words of the assignment, and with no others."),
    do=N_("read 'status' and the lists from 'data'; success is 'sucesso' for login and channel, else 'OK'"),
    example='if reply["data"]["status"] == "sucesso": start_chat()',
    judge=_reads_replies,
    needs=("C1",),
)

CLIENT_RULES = (C1, C17, C2, C3, C4, C5, C6, C8, C9, C10, C7, C11, C12, C13, C14, C15, C16)
