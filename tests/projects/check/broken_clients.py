"""For each rule about clients, a change that makes a good record break it."""

import msgspec

from coreto.projects.check.program_record import PrintedText, ProgramMessage, Subscribed, number_at
from coreto.projects.check.program_record import body_of as body
from coreto.projects.check.programs.relays import CLOCK_LEAD
from tests.projects.check.recordings import act, each, edited, good, mapped

GOOD = good("client")


def count_anew(exchange, followed):
    """Count the clock of the client again, which follows only what comes from the hops in `followed`."""
    clock = 0

    def change(happening):
        nonlocal clock
        if not isinstance(happening, ProgramMessage):
            return happening
        if not happening.sent:
            if happening.hop in followed:
                clock = max(clock, number_at(body(happening)) or 0)
            return happening
        clock += 1
        return edited(happening, lambda fields: fields["data"].update(clock=clock))

    return mapped(exchange, change)


def without_lead():
    """The client ignores the clock of the publication that was far ahead, so the replies stay behind too."""

    def behind(fields):
        fields["data"]["clock"] %= CLOCK_LEAD

    return count_anew(each(GOOD, behind, sent=False), {"broker"})


def printed_as(exchange, change, since=0.0):
    """Change what the client printed."""

    def look(happening):
        if not isinstance(happening, PrintedText) or happening.time < since:
            return happening
        return msgspec.structs.replace(happening, text=change(happening.text))

    return mapped(exchange, look)


def with_second_frame():
    def look(happening):
        is_request = isinstance(happening, ProgramMessage) and happening.hop == "broker" and happening.sent
        return msgspec.structs.replace(happening, frames=(*happening.frames, b"")) if is_request else happening

    return mapped(GOOD, look)


def with_old_clock_again():
    """The request that was sent again after the missing reply has a new time, but the clock of the first attempt."""
    lost = next(message for message in GOOD.messages("broker", sent=True) if message.withheld)
    clock = number_at(body(lost))
    return each(GOOD, lambda fields: fields["data"].update(clock=clock), since=lost.time)


def without_own_name():
    user = body(GOOD.messages("broker", sent=True)[0]).data["user"]
    return mapped(GOOD, lambda one: None if isinstance(one, Subscribed) and one.topic == user else one)


def without_complaint():
    begin, end = act(GOOD, "refused").evidence[0].time, act(GOOD, "refused").time
    return mapped(GOOD, lambda one: None if isinstance(one, PrintedText) and begin <= one.time <= end else one)


BROKEN = {
    "C1": with_second_frame,
    "C2": lambda: each(GOOD, lambda f: f["data"].update(username=f["data"].pop("user")), service="login"),
    "C3": lambda: each(GOOD, lambda f: f["data"].pop("timestamp")),
    "C4": lambda: each(GOOD, lambda f: f["data"].update(clock=str(f["data"]["clock"]))),
    "C5": with_old_clock_again,
    "C6": lambda: count_anew(GOOD, {"proxy"}),
    "C7": without_lead,
    "C8": lambda: each(GOOD, lambda f: f["data"].update(user="zeca"), service="publish"),
    "C9": without_own_name,
    "C10": lambda: printed_as(GOOD, lambda text: text.replace(act(GOOD, "said").details["user"], "")),
    "C12": without_complaint,
}
