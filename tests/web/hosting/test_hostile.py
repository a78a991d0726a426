"""A journal that somebody wrote to do harm, shown by `coreto open` and `coreto export page`."""

import re

import msgspec
import pytest

from coreto.views.picture.windows import default_window, whole_window
from coreto.web.hosting.journal_page import write_page
from coreto.web.timeline.diagrams import KINDS, draw
from coreto.web.timeline.frames import frames_of_journal
from tests.web.hosting.hostile_journal import HTML, hostile

FORMAT = "{who.__class__} {who:>999999999} {0} {"


@pytest.mark.parametrize("text", [HTML, FORMAT, "\x1b[2J\x00", "a\nb c", "x" * 10_000])
def test_every_event_of_a_hostile_journal_is_shown(text):
    events = hostile(text)
    told = [told for frame in frames_of_journal(events) for told in frame.told]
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
    window = whole_window(events) if kind == "plots" else default_window(events)
    svg = draw(events, kind, window.since, window.until, "en")
    assert "<img" not in svg
    assert "<script" not in svg


def test_every_frame_of_a_hostile_journal_is_valid_json():
    for frame in frames_of_journal(hostile(FORMAT)):
        assert msgspec.json.decode(msgspec.json.encode(frame))["number"] == frame.number
