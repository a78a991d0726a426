"""Rules for every diagram: time goes down, labels do not overlap, and the document is well formed."""

import itertools
import re
from collections import Counter
from xml.etree import ElementTree

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coreto.journal.event import Event
from coreto.journal.events import RoleEnded, RoleStarted
from coreto.journal.traffic_events import Sent
from coreto.views.picture.coordinates import place_diagram
from coreto.views.picture.draw import draw_svg, draw_text, picture_of
from coreto.views.picture.event_selection import DiagramFilter, select_events
from coreto.views.picture.layout import lay_out
from coreto.views.picture.svg import Text, boxes_overlap, write_svg
from coreto.views.picture.windows import whole_window
from tests.support.journals import BEGUN, PICTURES, journals, real, received, sent

NAMES = ("s1", "s2", "s3", "broker")
LONG = tuple(f"a-server-with-a-very-long-name-{number}" for number in range(7))
REAL = ("kill-3.jsonl", "kill-5.jsonl")


def everything(events):
    """The options for a diagram of the whole journal."""
    return DiagramFilter(window=whole_window(events), max_events=10**6)


def overlaps(sheet):
    """Return the pairs of texts that overlap."""
    texts = sorted((text.box[1], text.box, text.text) for text in sheet.shapes if isinstance(text, Text))
    found = []
    for number, (_top, box, words) in enumerate(texts):
        for top, other, others in itertools.islice(texts, number + 1, None):
            if top >= box[3]:
                break
            if boxes_overlap(box, other):
                found.append((words, others))
    return found


def check(picture):
    """Check that time goes down, and that no position is used twice."""
    assert all(one.time <= other.time for one, other in itertools.pairwise(picture.rows))
    places = [(dot.lane, dot.row) for dot in picture.dots]
    assert len(set(places)) == len(places)
    for arrow in picture.arrows:
        if arrow.delivery in ("arrived", "again"):
            assert arrow.source[1] < arrow.target[1]
            assert {arrow.source, arrow.target} <= set(places)
    notices = {notice.row for notice in picture.notices}
    assert not notices & {dot.row for dot in picture.dots}
    last = len(picture.rows)
    assert all(0 <= span.first <= span.last < last for span in (*picture.bands, *picture.role_spans))


@settings(deadline=None, max_examples=40)
@given(st.sampled_from((NAMES, LONG)).flatmap(journals))
def test_labels_of_random_journals_do_not_overlap(events):
    picture = lay_out(select_events(events, everything(events)), "title")
    check(picture)
    assert overlaps(place_diagram(picture)) == []


@pytest.mark.parametrize("name", REAL)
def test_labels_of_a_real_election_do_not_overlap(name):
    picture = picture_of(real(name))
    check(picture)
    sheet = place_diagram(picture)
    assert overlaps(sheet) == []
    words = Counter(text.text for text in sheet.shapes if isinstance(text, Text))
    assert Counter(arrow.label for arrow in picture.arrows) <= words


def test_rows_move_apart_to_make_room_for_labels():
    events: list[Event] = []
    ways = (("s1", "s2"), ("s2", "s1"))
    for number in range(6):
        at, span = number / 1e4, {"first": 10**9 + number, "last": 2 * 10**9}
        events += [sent(one, other, "append", f"{one}{number}", at, **span) for one, other in ways]
        events += [received(other, one, "append", f"{one}{number}", at, **span) for one, other in ways]
    picture = lay_out(select_events(events, everything(events)), "title")
    sheet = place_diagram(picture)
    words = [shape.text for shape in sheet.shapes if isinstance(shape, Text)]
    assert sum(text.startswith("append") for text in words) == len(picture.arrows) == 12
    assert overlaps(sheet) == []


@pytest.mark.parametrize("count", [10, 500])
def test_labels_of_the_last_events_do_not_overlap(count):
    events = real("kill-5.jsonl")[-count:]
    picture = lay_out(select_events(events, everything(events)), "title")
    check(picture)
    assert overlaps(place_diagram(picture)) == []


@pytest.mark.parametrize("name", REAL)
def test_most_election_messages_in_the_journal_are_drawn_as_arrows(name):
    events = real(name)
    picture = lay_out(
        select_events(events, DiagramFilter(window=whole_window(events), kinds=("election", "log"), max_events=10**6)),
        "title",
    )
    drawn = sum(arrow.delivery in ("arrived", "again") for arrow in picture.arrows)
    names = {
        event.message for event in events if isinstance(event, Sent) and event.kind in ("prepare", "promise", "call")
    }
    assert drawn > len(names) / 2


@settings(deadline=None, max_examples=15)
@given(journals())
def test_svg_diagram_is_well_formed_and_reproducible(events):
    picture = lay_out(select_events(events, everything(events)), "<title> & more")
    svg = write_svg(place_diagram(picture))
    assert svg == write_svg(place_diagram(picture))
    assert ElementTree.fromstring(svg).tag == "{http://www.w3.org/2000/svg}svg"


def test_picture_is_self_contained_and_supports_dark_mode():
    svg = draw_svg(real("kill-3.jsonl"))
    assert re.findall(r"https?://[^\"< ]+", svg) == ["http://www.w3.org/2000/svg"]
    assert "<script" not in svg
    assert "href" not in svg
    assert "@media screen and (prefers-color-scheme:dark)" in svg


def test_every_message_and_state_event_has_a_tooltip():
    svg = draw_svg(real("kill-3.jsonl"))
    titles = {title.text or "" for title in ElementTree.fromstring(svg).iter("{http://www.w3.org/2000/svg}title")}
    assert any(title.startswith("promise · epoch 2") and "Lamport" in title for title in titles)
    assert any("suspects" in title and "connection was lost" in title for title in titles)


def test_special_characters_in_names_are_escaped_in_the_picture():
    name = "<b>&\x1b[31m\u202e"
    events = [sent(name, "s2", "append", "m", 1.0, clock=3, stamp=3), received("s2", name, "append", "m", 2.0, clock=4)]
    svg = draw_svg(events, everything(events))
    ElementTree.fromstring(svg)
    assert "\x1b" not in svg
    assert "<b>" not in svg


def test_lost_and_duplicated_messages_are_marked():
    events = [
        sent("s1", "s2", "append", "a", 1.0, first=1, last=1),
        sent("s1", "s2", "append", "b", 1.1, first=2, last=2),
        received("s2", "s1", "append", "b", 1.2, first=2, last=2),
        received("s2", "s1", "append", "b", 1.3, first=2, last=2),
    ]
    picture = lay_out(select_events(events, everything(events)), "title")
    assert sorted(arrow.delivery for arrow in picture.arrows) == ["again", "arrived", "lost"]


def test_message_to_a_role_without_events_is_not_marked_as_lost():
    events = [
        sent("s1", "far", "append", "a", 1.0, first=1, last=1),
        received("s1", "far", "ack", "b", 2.0, last=1),
    ]
    picture = lay_out(select_events(events, everything(events)), "title")
    assert [arrow.delivery for arrow in picture.arrows] == ["unseen", "unseen"]


def test_message_at_the_end_of_a_journal_is_not_marked_as_lost():
    events = [
        received("s2", "s1", "append", "a", 1.0, first=1, last=1),
        sent("s1", "s2", "append", "b", 1.001, first=2, last=2),
    ]
    picture = lay_out(select_events(events, everything(events)), "title")
    assert "lost" not in {arrow.delivery for arrow in picture.arrows}


def test_message_to_a_restarted_role_is_lost_only_if_it_was_sent_before_the_restart():
    about_s2 = {"role": "cluster", "lane": "cluster", "name": "s2"}
    events = [
        RoleEnded(**about_s2, time=BEGUN + 1.0, reason="killed"),
        sent("s1", "s2", "append", "a", 1.5, first=1, last=1),
        RoleStarted(**about_s2, time=BEGUN + 2.0),
        sent("s1", "s2", "append", "b", 3.0, first=1, last=1),
    ]
    picture = lay_out(select_events(events, everything(events)), "title")
    assert [arrow.delivery for arrow in picture.arrows] == ["lost", "unseen"]


def test_announcement_is_marked_as_sent_through_the_proxy():
    labels = {arrow.label for arrow in picture_of(real("kill-3.jsonl")).arrows}
    assert "announcement · via the proxy" in labels


def test_journal_without_messages_can_be_drawn():
    events = [event for event in real("kill-3.jsonl") if not hasattr(event, "peer")]
    assert "suspects" in draw_text(events)


def test_generated_documentation_diagrams_are_up_to_date():
    from scripts.generating.drawings import pictures

    for drawn in pictures.PICTURES:
        assert (PICTURES / drawn.name).read_text("utf-8") == pictures.picture(drawn), "run scripts/pictures"
