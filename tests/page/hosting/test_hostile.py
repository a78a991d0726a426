"""A journal that somebody wrote to do harm, shown by `coreto open` and `coreto export page`."""

import re

import msgspec
import pytest

from coreto.journal.election_events import CallEnded, HandoverChanged, RoleChanged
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
from coreto.page.hosting.journal_page import write_page
from coreto.page.timeline.diagrams import KINDS, draw
from coreto.page.timeline.frames import recorded
from coreto.views.picture.event_selection import usual, whole
from tests.support.journals import BEGUN, sent

HTML = "<img src=x onerror=alert(1)></script><script>alert(2)</script>"
FORMAT = "{who.__class__} {who:>999999999} {0} {"


def hostile(text):
    """Return a journal that contains this text in every text field."""
    common = {"role": "server", "lane": text, "clock": 2**62}
    return [
        RoleChanged(**common, name=text, state=text, epoch=1, reason=text, time=BEGUN),
        RoleChanged(**common, name=text, state="coordinator", epoch=2**62, reason=text, time=BEGUN + 1),
        CallEnded(**common, name=text, round=1, outcome=text, answered=(text,), time=BEGUN + 2),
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


@pytest.mark.parametrize("text", [HTML, FORMAT, "\x1b[2J\x00", "a\nb c", "x" * 10_000])
def test_every_event_of_a_hostile_journal_is_shown(text):
    events = hostile(text)
    told = [told for frame in recorded(events) for told in frame.told]
    assert len(told) == len(events) - 1
    assert max(len(words) for one in told for words in one.words.values()) < 100_000


def test_exported_page_contains_no_script_from_the_journal():
    page = write_page(hostile(HTML))
    assert len(re.findall("<script", page)) == 2
    assert "<img src=x" not in page
    assert re.search(r"script-src 'sha256-[^' ]+';", page)


@pytest.mark.parametrize("kind", KINDS)
def test_diagram_of_a_hostile_journal_does_not_contain_injected_html(kind):
    events = [event for event in hostile(HTML) if event.time < 1e15]
    window = whole(events) if kind == "plots" else usual(events)
    svg = draw(events, kind, window.since, window.until, "en", window.last)
    assert "<img" not in svg
    assert "<script" not in svg


def test_every_frame_of_a_hostile_journal_is_valid_json():
    for frame in recorded(hostile(FORMAT)):
        assert msgspec.json.decode(msgspec.json.encode(frame))["number"] == frame.number
