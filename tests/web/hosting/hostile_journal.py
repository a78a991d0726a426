"""A journal whose texts try to become HTML."""

from coreto.journal.election_events import HandoverChanged, PreVoteEnded, RoleChanged
from coreto.journal.events import (
    ClockReading,
    ClockRound,
    Explained,
    FaultChanged,
    Halted,
    RoleEnded,
    ServerListed,
    Violated,
)
from tests.support.journals import BEGUN, sent

HTML = "<img src=x onerror=alert(1)></script><script>alert(2)</script>"


def hostile(text):
    """Return a journal that contains this text in every text field."""
    common = {"role": "server", "lane": text, "clock": 2**62}
    return [
        RoleChanged(**common, name=text, state=text, epoch=1, reason=text, time=BEGUN),
        RoleChanged(**common, name=text, state="coordinator", epoch=2**62, reason=text, time=BEGUN + 1),
        PreVoteEnded(**common, name=text, round=1, outcome=text, answered=(text,), time=BEGUN + 2),
        HandoverChanged(**common, name=text, asker=text, epoch=1, step=text, time=BEGUN + 2),
        Halted(**common, name=text, reason=text, fields={"who": text}, time=BEGUN + 3),
        RoleEnded(**common, name=text, reason=text, detail=text, time=BEGUN + 3),
        FaultChanged(**common, fault=text, target=text, source=text, kind=text, amount=1e308, time=BEGUN + 3),
        ServerListed(**common, name="__proto__", rank=1, time=BEGUN + 3),
        Violated(**common, rule=text, message=text, names=(text,), values=(1e308,), time=BEGUN + 4),
        ClockRound(**common, name=text, epoch=1, round=1, agreed=True, time=BEGUN + 4,
                   clocks=(ClockReading(name=text, left_out=text),)),
        Explained(**common, title=text, text=text, lines=(text,), time=BEGUN + 4),
        sent(text, text, text, text, 5),
        RoleChanged(**common, name=text, state="coordinator", epoch=3, reason=text, time=1e15),
    ]  # fmt: skip
