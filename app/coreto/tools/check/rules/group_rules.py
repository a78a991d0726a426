"""The rules for what servers do together: reference, clocks, election and replication."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from coreto.texts import N_, _
from coreto.tools.check.dialects import coordinator_in, server_name
from coreto.tools.check.program_record import Act, Exchange, body_of
from coreto.tools.check.rules.judging import Finding, NotSeenError
from coreto.tools.check.rules.rule import Rule

CLOCK_TOLERANCE_SECONDS = 1.0
"""A server's clock is right if it is off by less than this many seconds."""
CHANGES_MAX = 4
"""The servers have not agreed if the announced coordinator changes more often than this after one crash."""


def _require_certainty(action: Act) -> None:
    """Raise `NotSeenError` if the environment of the check may be the reason why something did not happen."""
    if action.words["doubt"]:
        raise NotSeenError(action.words["doubt"])


def _actions_with_several_copies(exchange: Exchange, name: str) -> list[Act]:
    """Return the acts with this name; raise `NotSeenError` if there are none, or only one copy could run."""
    for action in exchange.acts("alone"):
        raise NotSeenError(action.words["why"])
    if not exchange.acts(name):
        raise NotSeenError
    return exchange.acts(name)


def _reports_to_reference(exchange: Exchange) -> Iterator[Finding]:
    action = exchange.acts("listened")[0]
    requests = exchange.messages("reference", sent=True)
    heartbeat_names = [
        server_name(body_of(request).data) for request in requests if body_of(request).service == "heartbeat"
    ]
    rank_requests = [request for request in requests if body_of(request).service == "rank"]
    if not requests:
        _require_certainty(action)
        yield Finding(_("The server never sent anything to the reference."))
    elif not rank_requests:
        yield Finding(_("The server never asked the reference for its 'rank'."), tuple(requests[:1]), "service")
    elif len(set(heartbeat_names)) == len(heartbeat_names):
        sentence = _("No copy of the server sent two heartbeats in {seconds} s.", **action.words)
        yield Finding(sentence, tuple(requests[-1:]), "service", demand="heartbeat", blocks=False)
    for message in requests:
        content = body_of(message)
        if content.service not in ("rank", "heartbeat"):
            continue
        for field, demand in (("user", "envelope"), ("clock", "clock-field")):
            if field not in content.data:
                sentence = _(
                    "The request '{service}' has no '{field}' in 'data'.", service=content.service, field=field
                )
                yield Finding(sentence, (message,), "data", demand=demand, blocks=False)


S7 = Rule(
    number="S7",
    demands=("rank", "heartbeat"),
    title=N_("The server asks the reference for its rank, then keeps sending heartbeats"),
    broken=N_("The reference does not know that your server is alive."),
    why=N_(
        "The reference removes a server from the list when its heartbeats stop. The other servers then stop sending "
        "requests to it."
    ),
    do=N_("ask for 'rank' at the start; send 'heartbeat' with your name every few seconds, in a thread of its own"),
    example='{"service": "heartbeat", "data": {"user": "servidor-1", "timestamp": t, "clock": 12}}',
    judge=_reports_to_reference,
    needs=("S2",),
    after="listened",
)


def _corrects_clock(exchange: Exchange) -> Iterator[Finding]:
    for action in exchange.acts("clock"):
        if abs(float(action.words["after"])) > CLOCK_TOLERANCE_SECONDS:
            yield Finding(
                _("The server's clock was {before} s off, and many messages later still {after} s.", **action.words)
            )
        return
    observations = _actions_with_several_copies(exchange, "time exchanged")
    if observations[0].words["how"] == "other":
        sentence = _("The servers exchange messages about the time, but not the request 'clock' of the assignment.")
        yield Finding(sentence, result="differs")
    elif not observations[0].words["how"]:
        _require_certainty(observations[0])
        requests = [
            request for request in exchange.messages("reference", sent=True) if body_of(request).service == "clock"
        ]
        if requests:
            yield Finding(_("The server asks the reference for the time, and never the coordinator."), (requests[0],))
        else:
            count = len(exchange.calls("broker", asked_by_program=False))
            yield Finding(_("The copies answered {count} requests, and none asked another for the time.", count=count))


S8 = Rule(
    number="S8",
    demands=("clock-sync",),
    title=N_("The server asks the coordinator for the time, again and again"),
    broken=N_("The server's physical clock is not corrected."),
    why=N_(
        "The servers agree on the time through their coordinator (Berkeley), so that the times of messages can be "
        "compared."
    ),
    do=N_("every 10 messages, send a 'clock' request to the coordinator, and store the difference from your own clock"),
    example='offset = ask(coordinator, "clock")["time"] - time.time()',
    judge=_corrects_clock,
    only="copies",
    needs=("S7",),
    unseen=N_("On this system, the checker cannot see the messages between the servers."),
)


def _elects(exchange: Exchange) -> Iterator[Finding]:
    action = _actions_with_several_copies(exchange, "election")[0]
    names = [coordinator_in(message) for message in action.evidence]
    if not names:
        _require_certainty(action)
        yield Finding(
            _(
                "The checker killed {killed}. In {seconds} s, no other coordinator was announced on 'servers'.",
                **action.words,
            )
        )
    elif not names[0]:
        sentence = _("The new coordinator was announced without the field 'coordinator'.")
        yield Finding(sentence, action.evidence, demand="envelope")
    elif sum(before != after for before, after in pairwise(names)) > CHANGES_MAX:
        sentence = _(
            "The servers do not agree: they keep announcing {names} in turn.", names=", ".join(sorted({*names}))
        )
        yield Finding(sentence, action.evidence[-4:], "coordinator")


S9 = Rule(
    number="S9",
    demands=("election", "announcement"),
    title=N_("When the coordinator crashes, the others elect a new one, and announce it on 'servers'"),
    broken=N_("There is no new coordinator."),
    why=N_(
        "Without a coordinator nobody corrects the clocks, and the servers may disagree about which of them is the "
        "coordinator."
    ),
    do=N_("if the coordinator does not answer, send 'election' to the other servers; the winner publishes its name"),
    example='pub.send_multipart([b"servers", packb({"service": "election", "data": {"coordinator": name, …}})])',
    judge=_elects,
    needs=("S7",),
    only="copies",
    unseen=N_("The copies did not ask for their ranks under different names, so the checker cannot tell them apart."),
)


def _replicates(exchange: Exchange) -> Iterator[Finding]:
    action = _actions_with_several_copies(exchange, "spread")[0]
    if exchange.acts("shares files"):
        sentence = _("The copies have the same data only if they share one folder. If that disk fails, all is lost.")
        yield Finding(sentence, demand="own-files")
        yield Finding(sentence, result="fragile")
    elif action.words["missing"]:
        _require_certainty(action)
        yield Finding(_(_MISSING_TEXTS[action.words["missing"]], **action.words))
    for missed in exchange.acts("missed"):
        if missed.words["missing"]:
            sentence = _(
                "Copy {copy} was down when '{name}' was written, and did not receive it later.", **missed.words
            )
            yield Finding(sentence, demand="availability")
            yield Finding(sentence, result="fragile")


_MISSING_TEXTS = {
    "channels": N_("The channel '{name}' was created on copy 1, but was missing on copy {copy}."),
    "users": N_("The user '{name}' logged in on copy 1, but was missing on copy {copy}."),
    "messages": N_("The message '{name}' is in the files of copy 1, but not in those of copy {copy}."),
}

S11 = Rule(
    number="S11",
    demands=("replication",),
    title=N_("Data stored on one copy of the server can be read from all the others; a copy that was down catches up"),
    broken=N_("The copies of the server do not have the same data."),
    why=N_(
        "The broker may send each request to a different copy of the server. A channel that appeared in one reply "
        "must also appear in the next."
    ),
    do=N_(
        "send every write to the other servers before you reply; after a restart, ask one of them for the missing data"
    ),
    example='for other in others: ask(other, "replicate", entry=entry)',
    judge=_replicates,
    needs=("S2",),
    only="copies",
)
