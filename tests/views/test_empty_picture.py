"""A diagram of a time in which nothing happened."""

from coreto.journal.events import FaultChanged
from coreto.views.picture.draw import svg_of
from coreto.views.picture.event_selection import DiagramFilter, select_events
from coreto.views.picture.windows import Window


def test_diagram_of_a_period_without_events_is_empty_even_during_a_partition():
    cut = FaultChanged(role="cluster", time=100.0, fault="cut", source="s1", target="s2")
    assert "no events in this period" in svg_of(select_events([cut], DiagramFilter(window=Window(200.0, 203.0))))
