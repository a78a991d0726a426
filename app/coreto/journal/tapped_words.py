"""Sentences for the codes in the events of a tapped system."""

from __future__ import annotations

from coreto.journal.tapped import Found
from coreto.texts import N_, _

ROLE_NAMES = {
    "client": N_("client"),
    "broker": N_("broker"),
    "proxy": N_("proxy"),
    "reference": N_("reference"),
    "server": N_("server"),
    "unknown": N_("unknown"),
}
ROLE_GUESSES = {
    "passes_requests": N_("it passes requests on"),
    "passes_publications": N_("it passes publications on"),
    "behind_broker": N_("it answers the requests that a broker passes on"),
    "answers_clients": N_("it answers the requests of clients"),
    "answers_servers": N_("it answers only servers, and no client"),
    "like_servers": N_("it uses the proxy and the reference as the servers do"),
    "like_replicas": N_("the other replicas of its service have this role"),
    "only_asks": N_("it sends requests, and answers none"),
    "only_subscribes": N_("it only subscribes"),
    "several": N_("its sockets belong to several roles"),
    "unclear": N_("its sockets fit no role"),
    "silent": N_("no ZeroMQ connection of it was seen"),
    "corrected": N_("check.toml says so"),
}
GUESSES = {
    "follows": N_("it rises along every connection, and jumps when a greater value arrives"),
    "named": N_("it rises along every connection, and has the name of a clock"),
    "none": N_("no field rises like a Lamport clock"),
    "unread": N_("most payloads could not be decoded, so their fields were not read"),
    "decoded": N_("the messages can be read in this format"),
    "corrected": N_("check.toml says so"),
}
FINDINGS = {
    "unanswered": N_("{host} got no reply from {peer} to its request “{kind}”."),
    "unheard": N_("{host} published on “{topic}”, and {peer} passed it on to no subscriber."),
    "clock_fell": N_("The Lamport value of {host} fell from {before} to {after}, in messages to {peer}."),
    "clock_ignored": N_(
        "{host} seems to ignore the Lamport values that it receives: it got {before} from {peer}, and then sent "
        "{after}."
    ),
    "two_coordinators": N_(
        "Two servers announce themselves as coordinator: {peer} did so while {host} was still running, and {host} was "
        "not seen to give way."
    ),
    "no_heartbeat": N_("{host} never sent a heartbeat to {peer}."),
    "unresolved": N_("{host} looks for the host name “{wanted}”, which does not resolve."),
    "refused": N_("{host} tries to connect to port {port} of {peer}, where nothing listens."),
    "exited": N_("{host} exited with status {status}."),
}
_CLOSED = N_("{host} got no reply to its request “{kind}”: {peer} went down or closed the connection.")
_PLACEHOLDERS = ("host", "peer", "kind", "topic", "before", "after", "wanted", "port", "status")


def describe_finding(found: Found) -> str:
    """Return the sentence for a finding. An unknown code is returned unchanged."""
    if found.finding not in FINDINGS:
        return found.finding
    fields = found.fields | dict(zip(("host", "peer"), found.names, strict=False))
    text = _CLOSED if fields.get("cause") == "closed" else FINDINGS[found.finding]
    sentence = _(text, **{name: fields.get(name, "?") for name in _PLACEHOLDERS})
    if found.count > 1:
        sentence = _("{finding} ({count} times)", finding=sentence.removesuffix("."), count=found.count) + "."
    return sentence if found.on else _("No longer true: {finding}", finding=sentence)
