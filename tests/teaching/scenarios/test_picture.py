"""The picture of a scenario follows its `picture` table."""

import msgspec
import pytest

from coreto.journal.events import FaultChanged, RoleChanged
from coreto.journal.traffic_events import Applied, AppliedEntry, Received, Sent
from coreto.teaching.scenarios.model import PicturePart
from coreto.teaching.scenarios.run import draw
from coreto.views.picture.windows import NothingToShowError

NAMES = {"first": "s2", "second": "s1"}


def fault(at, *, on=True):
    """The event of a pause of s2, or of its end."""
    return FaultChanged(role="cluster", lane="cluster", fault="pause", target="s2", time=at, on=on)


def told(at, kind, source="s1", target="s2"):
    """Both ends of a message."""
    name = f"{kind}.{at}"
    return [
        Sent(role="server", lane=source, peer=target, kind=kind, message=name, time=at),
        Received(role="server", lane=target, peer=source, kind=kind, message=name, time=at + 0.001),
    ]


RUN = [
    *told(1.0, "rank"),
    fault(2.0),
    *told(2.5, "leave"),
    *told(2.6, "hello", "s1", "s3"),
    fault(3.0, on=False),
    RoleChanged(role="server", lane="s2", name="s2", state="follower", epoch=2, coordinator="s1", reason="x", time=4.0),
    *told(5.0, "rank"),
]
PAUSED = {"event": "fault_changed", "fault": "pause", "target": "{first}"}


def shown(part):
    """Return the kinds of messages in a picture."""
    document = draw(part, RUN, NAMES, "a title")
    assert "a title" in document
    return {kind for kind in ("rank", "leave", "hello") if f">{kind}<" in document}


def test_scenario_diagram_starts_and_ends_at_the_given_events():
    assert shown(PicturePart(begin=PAUSED, end={**PAUSED, "on": False})) == {"leave", "hello"}
    assert shown(PicturePart(begin=PAUSED)) == {"leave", "hello", "rank"}
    assert shown(PicturePart(end=PAUSED)) == {"rank"}


def test_scenario_diagram_is_refused_if_its_end_event_precedes_its_start_event():
    late = PicturePart(begin={"event": "role_changed", "name": "{first}"}, end=PAUSED)
    with pytest.raises(NothingToShowError, match="pause"):
        shown(late)


def test_scenario_diagram_includes_the_requested_seconds_before_and_after_its_events():
    assert "rank" in shown(PicturePart(begin=PAUSED, end={**PAUSED, "on": False}, before=1.5))
    assert "rank" in shown(PicturePart(begin=PAUSED, end={**PAUSED, "on": False}, after=2.5))


def test_scenario_diagram_contains_only_the_selected_lanes_and_message_kinds():
    assert shown(PicturePart(begin=PAUSED, lanes=("{first}", "{second}"))) == {"leave", "rank"}
    assert shown(PicturePart(begin=PAUSED, kinds=("hello",))) == {"hello"}


def test_new_replica_is_drawn_on_the_lane_of_its_server():
    ends = told(2.5, "hello")
    run = [RUN[2], ends[0], msgspec.structs.replace(ends[1], peer="00c0ffee"), *RUN[-3:]]
    document = draw(PicturePart(begin=PAUSED, lanes=("s1", "s2")), run, NAMES, "a title")
    assert ">hello<" in document
    assert "no arrival" not in document


def test_scenario_plot_stops_at_the_configured_end_event():
    entries = (AppliedEntry(0, 0, "publish"),)
    run = [Applied(role="server", lane="s1", name="s1", time=at, first=int(at), entries=entries) for at in (1.0, 2.5)]
    whole = draw(PicturePart(plots=("log",)), [*run, fault(9.0)], NAMES, "a title")
    part = draw(PicturePart(plots=("log",), end=PAUSED), [*run, fault(3.0), fault(9.0)], NAMES, "a title")
    assert ("8.0 s" in whole, "2.0 s" in part) == (True, True)


def test_scenario_diagram_that_refers_to_a_missing_event_gives_a_clear_error():
    with pytest.raises(NothingToShowError, match="halted"):
        shown(PicturePart(begin={"event": "halted"}))
