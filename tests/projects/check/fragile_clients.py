"""Records of clients that work, but miss one piece of advice each."""

from coreto.projects.check.program_record import (
    PrintedText,
    ProgramMessage,
)
from tests.projects.check.broken_clients import (
    GOOD,
    printed_as,
)
from tests.projects.check.recordings import act, mapped


def with_message_of_others():
    aside = act(GOOD, "said aside")
    shown = PrintedText(time=aside.time + 0.001, text=f"bia: {aside.details['token']}\n")
    return mapped(GOOD, lambda one: [one, shown] if one is aside else one)


def without_end_of_silence():
    lost = next(message for message in GOOD.messages("broker", sent=True) if message.withheld)
    return mapped(GOOD, lambda one: None if isinstance(one, ProgramMessage) and one.time > lost.time else one)


def with_double():
    token = act(GOOD, "repeated").details["token"]
    return printed_as(GOOD, lambda text: text * 2 if token in text else text)


def without_what_followed_garbage():
    tokens = [one.details["token"] for one in GOOD.actions("after garbage")]
    return printed_as(GOOD, lambda text: "" if any(token in text for token in tokens) else text)


def without_accents(text):
    return text.encode("ascii", "replace").decode()


FRAGILE = {
    "C10": lambda: printed_as(GOOD, without_accents),
    "C11": with_message_of_others,
    "C13": without_end_of_silence,
    "C14": with_double,
    "C15": without_what_followed_garbage,
}
