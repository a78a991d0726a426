"""The rules for what a client shows its user, and for how it copes with faults of the network."""

from __future__ import annotations

import re
from collections.abc import Iterator

from coreto.texts import N_, _
from coreto.tools.capture.meaning.words import pattern
from coreto.tools.check.program_record import Act, Exchange, Message, body_of
from coreto.tools.check.rules.judging import Finding, NotSeenError
from coreto.tools.check.rules.rule import Rule

_MISSING_VALUE = pattern("missing value")
"""Matches what programs print for a field that a publication does not have."""
COMPLAINT = pattern("complaint")
_RAW_BYTES = re.compile(r"\ufffd|\\x[89a-f][0-9a-f]|<Buffer |\[B@")
"""Matches bytes that were printed without being decoded, in Python, Node.js, Java or C."""


def is_raw(output: str) -> bool:
    return _RAW_BYTES.search(output) is not None and ("timestamp" in output or "<Buffer " in output or "[B@" in output)


def is_shown(output: str, action: Act) -> bool:
    """Whether the output has the sender and the unique word of a test message, and is not just its bytes."""
    return action.words["token"] in output and action.words["user"] in output and not is_raw(output)


# What the user sees.


def _shows_messages(exchange: Exchange) -> Iterator[Finding]:
    test_messages = exchange.acts("said")
    first = test_messages[0]
    last = test_messages[-1]
    if shown_messages := [action for action in test_messages if is_shown(_printed_after(exchange, action), action)]:
        output = _printed_after(exchange, shown_messages[0])
        text = shown_messages[0].words["text"]
        if missing_words := [word for word in text.split() if word not in output]:
            sentence = _("The message appeared without '{missing}'.", missing=missing_words[0])
            yield Finding(sentence, _publication_of(exchange, shown_messages[0]), result="fragile")
        return
    output = _printed_after(exchange, first)
    evidence = _publication_of(exchange, first)
    for action in exchange.acts("understood"):
        if action.words["format"] != "msgpack":
            sentence = _(
                "The client cannot read a publication in MessagePack. It shows one in this format: {format}.",
                format=action.words["format"],
            )
            yield Finding(sentence, evidence, demand="format", blocks=False)
        else:
            yield Finding(
                _("The client shows publications only with its own names for their fields."), result="differs"
            )
        return
    user = last.words["user"]
    token = last.words["token"]
    line = next((line for line in _printed_after(exchange, last).splitlines() if token in line), "")
    if is_raw(output):
        yield Finding(_("The client printed the bytes of a publication without decoding them."), evidence)
    elif line and not _MISSING_VALUE.search(line.partition(token)[0]):
        yield Finding(_("The message appeared without the name of its sender, {user}.", user=user), evidence)
    elif exchange.acts("pair"):
        text = _one_line(last.words["text"])
        yield Finding(_("{user} wrote '{text}', but the message did not appear.", user=user, text=text), evidence)
    else:
        raise NotSeenError(
            _(
                "The client showed no publication, in none of the formats that Coreto knows. The "
                "assignment leaves that format open: try the client with its own server."
            )
        )


def _printed_after(exchange: Exchange, action: Act) -> str:
    """Return what the client printed after an act, until it was started again or other formats were tried."""
    end_times = [
        later_action.time
        for name in ("started", "tried", "said aside", "garbage")
        for later_action in exchange.acts(name)
        if later_action.time > action.time
    ]
    return exchange.printed(action.time, min(end_times, default=float("inf")))


def _one_line(text: str) -> str:
    return " ".join(text.split())


def _publication_of(exchange: Exchange, action: Act) -> tuple[Message, ...]:
    """Return the publication that an action of the checker caused."""
    return tuple(exchange.publications(action.words["token"])[:1])


C10 = Rule(
    number="C10",
    demands=("display",),
    title=N_("The client shows the sender and the text, with accents, emoji and line breaks"),
    broken=N_("Other people's messages appear with a different text."),
    why=N_("A chat that shows only what you wrote yourself is not a chat."),
    do=N_("read the SUB socket in a thread of its own, decode the second frame, and print 'user' and 'message'"),
    example='topic, body = sub.recv_multipart(); m = msgpack.unpackb(body); print(m["user"], m["message"])',
    judge=_shows_messages,
    needs=("C9",),
    after="said",
    only="person",
)


def _compares_topics(exchange: Exchange) -> Iterator[Finding]:
    action = exchange.acts("said aside")[-1]
    if action.words["token"] in exchange.printed(action.time):
        sentence = _(
            "You subscribed only to '{topic}', but a message for '{other}' appeared.",
            other=action.words["other"],
            topic=action.words["topic"],
        )
        yield Finding(sentence, _publication_of(exchange, action))
    if not any(
        next_message.words["token"] in exchange.printed(action.time) for next_message in exchange.acts("after aside")
    ):
        raise NotSeenError  # until the next message for the user appears, this one may still arrive


C11 = Rule(
    number="C11",
    title=N_("'ana' does not receive the messages for 'anabela'"),
    broken=N_("The client shows messages that are for somebody else."),
    why=N_(
        "A SUB socket matches the beginning of a topic: a subscription to 'ana' also receives the messages for "
        "'anabela'."
    ),
    do=N_("compare the first frame with the topics that you subscribed to, and drop messages for any other topic"),
    example='if topic.decode() == "ana": show(body)',
    judge=_compares_topics,
    needs=("C10",),
    after="said aside",
    result="fragile",
    only="person",
)


def _reports_errors(exchange: Exchange) -> Iterator[Finding]:
    action = exchange.acts("refused")[-1]
    output = exchange.printed(action.evidence[0].time, action.time).replace(action.words["text"], "")
    if not COMPLAINT.search(output) and not any(
        word in output for word in action.words["reason"].split() if len(word) > 6
    ):
        yield Finding(_("The server refused a message, and the user was not told."), action.evidence, "status")
    if action.words["ended"]:
        sentence = _("The client stopped after the reply 'erro'. {reason}", reason=action.words["ended"])
        yield Finding(sentence, action.evidence, result="fragile")


C12 = Rule(
    number="C12",
    demands=("publish",),
    title=N_("The client tells the user about a reply with 'erro', and keeps working"),
    broken=N_("The client does not handle refused messages."),
    why=N_("Without a warning, the user believes that the message was sent."),
    do=N_("look at 'status' in every reply; if it is 'erro', print the error message, and return to the prompt"),
    example='if reply["data"]["status"] == "erro": print("!", reply["data"]["message"])',
    judge=_reports_errors,
    needs=("C8", "C17"),
    after="refused",
    only="person",
)


# What goes wrong in a network.


def _survives_missing_reply(exchange: Exchange) -> Iterator[Finding]:
    silence = exchange.acts("silence")[0]
    withheld = tuple(message for message in exchange.messages("broker", sent=True) if message.withheld)[:1]
    if _after_unanswered(exchange):
        return
    if silence.words["ended"]:
        yield Finding(_("A request got no reply. {reason}", reason=silence.words["ended"]), withheld)
    sentence = _("A request got no reply, and the program sent nothing more in the next {seconds} s.", **silence.words)
    yield Finding(sentence, withheld)


def _after_unanswered(exchange: Exchange) -> list[Message]:
    """Find the first request that the checker left unanswered, and return the requests after it."""
    until = min((action.time for action in exchange.acts("silence")), default=0.0)
    requests = [message for message in exchange.messages("broker", sent=True) if message.time <= until]
    withheld_request = next((message for message in requests if message.withheld), None)
    return [message for message in requests if withheld_request is not None and message.time > withheld_request.time]


C13 = Rule(
    number="C13",
    advice_for="publish",
    title=N_("The client does not wait for ever when a reply is lost"),
    broken=N_("One lost reply stops your program for ever."),
    why=N_("When the broker dies, the request is lost with it. A REQ socket then waits for ever and can send nothing."),
    do=N_("wait 10 seconds at most; then close the socket, open a new one, and send the request again"),
    example="if not socket.poll(10_000): socket.close(); socket = connect(); ask_again()",
    judge=_survives_missing_reply,
    needs=("C8", "C17"),
    after="silence",
    result="fragile",
)


def _does_things_once(exchange: Exchange) -> Iterator[Finding]:
    later_requests = _after_unanswered(exchange)
    withheld_request = next((message for message in exchange.messages("broker", sent=True) if message.withheld), None)
    if later_requests and withheld_request is not None:
        first = body_of(withheld_request)
        second = body_of(later_requests[0])
        is_same = first.service == second.service and first.data.get("message") == second.data.get("message")
        if is_same and (first.data.get("id") is None or first.data.get("id") != second.data.get("id")):
            sentence = _(
                "The client sent the same message again, but not with the same 'id': the message may be stored twice."
            )
            yield Finding(sentence, (withheld_request, later_requests[0]), "id")
    for action in exchange.acts("repeated"):
        if exchange.printed(action.time).count(action.words["token"]) > 1:
            yield Finding(
                _("A publication that arrived twice was shown twice."), _publication_of(exchange, action), "seq"
            )
    for action in exchange.acts("dropped"):
        if action.words["token"] not in exchange.printed(action.time):
            sentence = _("A publication was lost. Your client received the next one, but never fetched the lost one.")
            yield Finding(sentence, _publication_of(exchange, exchange.acts("after drop")[0]), "seq")


C14 = Rule(
    number="C14",
    title=N_(
        "Each message appears once: a repeated request keeps its 'id', duplicates are dropped, and gaps are "
        "filled from 'history'"
    ),
    broken=N_("Messages can be duplicated or missing."),
    why=N_("PUB/SUB may lose a message or deliver it twice, and a request without a reply may have taken effect."),
    do=N_(
        "put an 'id' into every message, and use the same one when you send it again; compare 'seq' with that of the "
        "last message shown, and get missing messages with 'history'"
    ),
    example='if m["seq"] > last + 1: for old in ask("history", channel=c, after=last): show(old)',
    judge=_does_things_once,
    needs=("C10",),
    after="repeated",
    result="fragile",
    only="person",
)


def _survives_garbage(exchange: Exchange) -> Iterator[Finding]:
    garbage = exchange.acts("garbage")[0]
    if exit_reason := exchange.acts("garbage over")[0].words["ended"]:
        yield Finding(_("The program received bytes that are not a message. {reason}", reason=exit_reason))
    if not any(action.words["token"] in exchange.printed(action.time) for action in exchange.acts("after garbage")):
        publications = [message for message in exchange.messages("proxy", sent=False) if message.time >= garbage.time]
        yield Finding(
            _("The program received bytes that are not a message, and showed nothing more."), tuple(publications[:1])
        )


C15 = Rule(
    number="C15",
    title=N_("The client keeps working after it receives bytes that are not a message"),
    broken=N_("If bytes arrive that are not a message, your client stops receiving messages."),
    why=N_("Anybody can publish on the proxy, even a faulty program from another group."),
    do=N_("catch decoding errors, drop only that message, and keep reading"),
    example="try: m = msgpack.unpackb(body)\nexcept Exception: continue",
    judge=_survives_garbage,
    needs=("C10",),
    after="garbage over",
    result="fragile",
    only="person",
)
