"""For each finding of the tap: what happened, and what to do."""

from __future__ import annotations

from string import Formatter

from coreto.journal.tapped import Found
from coreto.texts import N_, _

FINDINGS = {
    "unresolved": N_("{host} looks for the host name “{wanted}”, which does not resolve."),
    "wrong_socket": N_(
        "{host} connects its {socket} socket to port {port} of {peer}, where the socket is {other}. These do not fit, "
        "so no message passes."
    ),
    "not_zeromq": N_("{host} connects to port {port} of {peer}, but the program there does not speak ZeroMQ."),
    "refused": N_("{host} tries to connect to port {port} of {peer}, where nothing listens."),
    "unreachable": N_("{host} tries to connect to port {port} of {peer}, and gets no answer at all."),
    "mixed_formats": N_("{host} writes to {peer} in {format}, but {peer} uses {other}."),
    "exited": N_("{host} exited with status {status}."),
    "same_name": N_("Two servers have the same name: {host} and {peer} both call themselves “{name}”."),
    "no_server": N_(
        "{host} got no reply to its request “{kind}”: {peer} passed it to nobody, and no server is connected to it."
    ),
    "no_client": N_("Servers are connected to {host}, but no client is."),
    "no_subscription": N_("{host} connects a SUB socket to {peer}, but never subscribes, so it receives nothing."),
    "no_publisher": N_("{host} subscribed to “{topic}” and receives nothing: no publisher is connected to {peer}."),
    "wrong_topic": N_("{host} subscribed to “{topic}” at {peer} and receives nothing. No message has that topic."),
    "gone": N_("{host} closed all its connections and did not come back, while the others went on."),
    "unanswered": N_("{host} got no reply from {peer} to its request “{kind}”."),
    "silent": N_("{host} stopped sending after {sent} messages, although it is connected and waits for no reply."),
    "two_coordinators": N_(
        "Two servers announce themselves as coordinator: {peer} did so while {host} was still running, and {host} was "
        "not seen to give way."
    ),
    "no_heartbeat": N_("{host} never sent a heartbeat to {peer}."),
    "unheard": N_("{host} published on “{topic}”, and {peer} passed it on to no subscriber."),
    "clock_fell": N_("The Lamport value of {host} fell from {before} to {after}, in messages to {peer}."),
    "clock_ignored": N_(
        "{host} seems to ignore the Lamport values that it receives: it got {before} from {peer}, and then sent "
        "{after}."
    ),
}
_CAUSES = {
    ("unanswered", "closed"): N_("{host} got no reply to its request “{kind}”: {peer} went down or closed the "
                                 "connection."),
    ("wrong_socket", "own_unknown"): N_(
        "{host} connects a socket to port {port} of {peer} that does not fit the {other} socket there, so no message "
        "passes."
    ),
    ("wrong_socket", "other_unknown"): N_(
        "{host} connects its {socket} socket to port {port} of {peer}, whose socket does not fit it, so no message "
        "passes."
    ),
    ("refused", "both_connect"): N_("{host} and {peer} both try to connect to port {port} of the other; neither "
                                    "listens."),
    ("no_client", "idle"): N_("Servers are connected to {host}, but no client is. These never connected to it: "
                              "{idle}."),
    ("wrong_topic", "same"): N_(
        "{host} subscribed to “{topic}” at {peer} and receives nothing on that topic, although many requests name it."
    ),
    ("wrong_topic", "alike"): N_(
        "{host} subscribed to “{topic}” at {peer} and receives nothing on that topic; the requests say “{word}”."
    ),
}  # fmt: skip
_CURES = {
    "unresolved": (N_("Correct the address in {host}: use the name of a service in the compose file, or localhost "
                      "outside Docker."),),
    "wrong_socket": (
        N_("Connect it to port {better_port} of {better}, or correct the ports that {peer} binds."),
        N_("A {socket} socket needs {needed}. Connect it to the port at which {peer} binds such a socket."),
        N_("That port takes only {fitting}. Check the socket type in {host}, and whether two ports of {peer} are "
           "swapped."),
        N_("Check the socket type in {host}, and whether two ports of {peer} are swapped."),
    ),
    "not_zeromq": (N_("Correct the port in {host}, or stop the other program that has taken it."),),
    "refused": (
        N_("The program there must run, and call bind (not connect) with the address * (not 127.0.0.1). Or correct the "
           "port in {host}: {peer} listens on {ports}."),
        N_("The program there must run, and call bind (not connect) with the address * (not 127.0.0.1). Or correct the "
           "host and the port in {host}."),
    ),
    "unreachable": (N_("Check the address in {host}, and let the firewall of {peer} accept that port."),),
    "mixed_formats": (N_("Encode and decode with the same format at both ends."),),
    "same_name": (N_("Give each server a name of its own, for example from its host name or an environment "
                     "variable."),),
    "no_server": (
        N_("If {peer} is the broker, a server must call connect (not bind) with the broker's host name and its other "
           "port."),
    ),
    "no_client": (
        N_("Start a client, and check its address. Inside a container, localhost is that container itself: use the "
           "name of the broker's service."),
    ),
    "no_subscription": (N_("Subscribe to a topic in {host}; the empty topic receives everything."),),
    "no_publisher": (N_("Let the server's PUB socket call connect, not bind, on the other port of {peer}."),),
    "wrong_topic": (N_("A publication must begin with exactly the bytes of the subscription. Compare the topic in "
                       "{host} with the one that is published."),),
    "gone": (N_("If {host} should still run, read the last lines that it printed."),),
    "unanswered": (N_("Read what {peer} printed at that moment. It must answer every request, also one that it "
                      "cannot handle."),),
    "silent": (N_("If {host} should go on, look for an endless loop, a wait for input, or a receive without a "
                  "timeout."),),
    "two_coordinators": (N_("Let every server subscribe to the announcements, and accept the coordinator that they "
                            "name."),),
    "no_heartbeat": (N_("Let {host} repeat its heartbeat for as long as it runs."),),
    "unheard": (N_("If somebody should get it, compare this topic with the subscriptions."),),
    "clock_fell": (N_("Keep one counter for the whole program, and never assign it a lower value."),),
    "clock_ignored": (N_("On receiving, set the counter to the maximum of its own value and the one received."),),
}  # fmt: skip
"""The first sentence for which a finding has all values is used."""


def describe_finding(found: Found) -> str:
    """Return the sentence for a finding. An unknown code is returned unchanged."""
    if found.finding not in FINDINGS:
        return found.finding
    fields = _fields(found)
    text = _CAUSES.get((found.finding, fields.get("cause", "")), FINDINGS[found.finding])
    sentence = _(text, **{name: fields.get(name, "?") for name in _placeholders(text)})
    if found.count > 1:
        sentence = _("{finding} ({count} times)", finding=sentence.removesuffix("."), count=found.count) + "."
    return sentence if found.on else _("No longer true: {finding}", finding=sentence)


def describe_cure(found: Found) -> str:
    """Return what to do about a finding, or an empty string."""
    fields = _fields(found)
    for text in _CURES.get(found.finding, ()):
        values = {name: fields.get(name, "") for name in _placeholders(text)}
        if all(values.values()):
            return _(text, **values)
    return ""


def _fields(found: Found) -> dict[str, str]:
    return found.fields | dict(zip(("host", "peer"), found.names, strict=False))


def _placeholders(text: str) -> list[str]:
    return [name for _text, name, _spec, _conversion in Formatter().parse(text) if name]
