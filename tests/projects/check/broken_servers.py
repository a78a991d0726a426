"""Records of servers and references that break one rule each."""

import msgpack
import msgspec

from coreto.projects.check.program_record import CheckerAction, ProgramMessage, ProgramRecord, body_of, topic_of
from tests.projects.check.recordings import act, each, edited, good, mapped, with_act

SERVER, REFERENCE = good("server"), good("reference")
THIRTIETH = act(SERVER, "published").details["tokens"].split(",")[29].encode()


def without(exchange, unwanted):
    return mapped(exchange, lambda one: None if isinstance(one, ProgramMessage) and unwanted(one) else one)


def reply_of(exchange, chosen, change):
    """Change the reply in the evidence of an act."""
    frames = chosen.evidence[-1].frames
    return mapped(
        exchange, lambda one: edited(one, change) if isinstance(one, ProgramMessage) and one.frames == frames else one
    )


def with_further_act(exchange, name, evidence=(), /, **words):
    return ProgramRecord((*exchange.entries, CheckerAction(time=99.0, name=name, details=words, evidence=evidence)))


def unanswered(exchange, hop, name, **words):
    return with_further_act(exchange, name, tuple(exchange.messages(hop, sent=False)[:1]), ended="", **words)


def with_status(status):
    return lambda fields: fields["data"].update(status=status)


def on_other_topics():
    def look(one):
        if not isinstance(one, ProgramMessage) or one.hop != "proxy" or topic_of(one) == "servers":
            return one
        return msgspec.structs.replace(one, frames=(b"canal/" + one.frames[0], one.frames[1]))

    return mapped(SERVER, look)


def with_announcements(names):
    def announcement(name):
        frames = b"servers", msgpack.packb({"service": "election", "data": {"coordinator": name}})
        return ProgramMessage(time=1.0, program="server", hop="proxy", sent=True, frames=frames)

    election = act(SERVER, "election")
    changed = msgspec.structs.replace(election, evidence=tuple(map(announcement, names)))
    return mapped(SERVER, lambda one: changed if one is election else one)


def with_private_text_on(topic):
    private = SERVER.actions("published")[-1]
    body = msgpack.packb({"entry": private.details["token"]})
    told = ProgramMessage(time=private.time, program="server", hop="proxy", sent=True, frames=(topic, body))
    return mapped(SERVER, lambda one: [one, told] if one is private else one)


BROKEN = {
    "S1": lambda: unanswered(SERVER, "broker", "unanswered", service="login"),
    "S2": lambda: each(SERVER, lambda f: f["data"].update(status=f["data"]["status"].lower()), service="message"),
    "S3": lambda: each(SERVER, lambda f: f["data"].update(clock=1)),
    "S4": lambda: reply_of(SERVER, act(SERVER, "impossible"), with_status("OK")),
    "S5": on_other_topics,
    "S6": lambda: without(SERVER, lambda one: one.hop == "proxy" and THIRTIETH in one.frames[-1]),
    "S7": lambda: without(SERVER, lambda one: body_of(one).service == "heartbeat"),
    "S8": lambda: with_act(SERVER, "clock moved", moved="-60"),
    "S9": lambda: with_announcements(""),
    "S10": lambda: with_act(SERVER, "restarted", lost="users"),
    "S11": lambda: with_act(SERVER, "spread", missing="channels", copy="2", name="x"),
}
FRAGILE = {
    "S12": lambda: with_private_text_on(b"replica"),
    "S13": lambda: with_further_act(SERVER, "reserved name"),
    "S1": lambda: unanswered(SERVER, "broker", "no reply to nonsense"),
    "S11": lambda: with_act(SERVER, "missed", missing="channels", copy="3", name="x"),
}


def ranked_anew():
    rank = 0

    def change(fields):
        nonlocal rank
        rank += 1
        fields["data"]["rank"] = rank

    return each(REFERENCE, change, hop="server", service="rank")


BROKEN_REFERENCES = {
    "R1": ranked_anew,
    "R2": lambda: with_further_act(REFERENCE, "never removed", name="servidor-a", seconds="100"),
    "R3": lambda: unanswered(REFERENCE, "server", "unanswered", service="rank"),
    "R4": lambda: each(REFERENCE, lambda f: f["data"].update(clock=1), hop="server"),
}
