"""The diagram of a killed coordinator, from the suspicion to the first acknowledgement."""

from pathlib import Path

import pytest

from coreto.journal import events as ev
from coreto.texts import activate
from coreto.views.picture.draw import draw_text, picture_of
from coreto.views.picture.event_selection import DiagramFilter
from coreto.views.picture.windows import NothingToShowError, whole_window, window_around, window_of_last_events
from tests.support.journals import real

GOLDEN = Path(__file__).with_name("golden")
STEPS = {
    "en": ("suspects ", "pre-vote, round", "pre-vote granted", "candidate", "promise for epoch",
           "has enough promises", "coordinator", "announces itself", "first ack"),
    "pt": ("suspeita de ", "pré-votação, rodada", "vence a pré-votação", "candidato", "promessa: época",
           "promessas da maioria", "coordenador", "se anuncia", "1ª confirmação"),
}  # fmt: skip


@pytest.mark.parametrize("name", ["kill-3.jsonl", "kill-5.jsonl"])
@pytest.mark.parametrize("language", STEPS)
def test_events_appear_in_order_on_their_lanes(name, language):
    activate(language)
    picture = picture_of(real(name))
    labels = [(dot.row, " ".join(dot.label)) for dot in picture.dots if dot.label]
    rows = [min(row for row, label in labels if label.startswith(step)) for step in STEPS[language]]
    assert rows == sorted(rows)
    assert len(set(rows)) == len(rows)
    (promised,) = [label for _row, label in labels if label.startswith(STEPS[language][5])]
    assert "noop" in promised


@pytest.mark.parametrize("name", ["kill-3.jsonl", "kill-5.jsonl"])
def test_messages_are_drawn_as_arrows(name):
    events = real(name)
    picture = picture_of(
        events, DiagramFilter(window=window_around(events, "coordinator"), kinds=("election", "log", "clients"))
    )
    arrived = [arrow.label.split()[0] for arrow in picture.arrows if arrow.delivery == "arrived"]
    for kind in ("call", "call_answer", "prepare", "promise", "append", "ack", "announcement", "answers"):
        assert kind in arrived, kind
    assert any(arrow.label.startswith("replies") for arrow in picture.arrows)
    assert any(arrow.delivery == "lost" for arrow in picture.arrows)
    former = next(reign for reign in picture.role_spans if reign.first == 0 and reign.state == "coordinator")
    down = next(band for band in picture.bands if band.kind == "down")
    assert former.lane == down.lane
    assert former.last <= down.first


@pytest.mark.parametrize("story", ["coordinator", "kill"])
def test_diagram_of_an_election_contains_only_servers_and_election_messages(story):
    events = real("kill-3.jsonl")
    picture = picture_of(events, DiagramFilter(window=window_around(events, story)))
    assert picture.lanes == ("s1", "s2", "s3")
    assert {arrow.category for arrow in picture.arrows} == {"election"}


@pytest.mark.parametrize("language", STEPS)
def test_text_diagram_matches_its_golden_file(language):
    activate(language)
    assert draw_text(real("kill-3.jsonl")) == (GOLDEN / f"kill-3-{language}.txt").read_text("utf-8")


def test_heartbeats_are_omitted_by_default():
    events = real("kill-3.jsonl")
    labels = {arrow.label for arrow in picture_of(events).arrows}
    assert not labels & {"ready", "heartbeat", "append"}
    asked = picture_of(events, DiagramFilter(window=whole_window(events), kinds=("heartbeats",)))
    assert {"ready", "append"} & {arrow.label for arrow in asked.arrows}


def test_diagram_lists_what_it_leaves_out():
    assert "ready" in " ".join(picture_of(real("kill-3.jsonl")).footer)


def test_diagram_can_be_filtered_by_lane_and_kind_of_message():
    events = real("kill-5.jsonl")
    picture = picture_of(
        events, DiagramFilter(window=window_around(events, "coordinator"), lanes=("s1", "s2"), kinds=("promise",))
    )
    assert set(picture.lanes) <= {"s1", "s2", "s5"}
    assert {arrow.label.split()[0] for arrow in picture.arrows} <= {"promise"}


def test_diagram_of_an_entry_shows_its_path_from_the_broker_to_every_server():
    events = real("kill-3.jsonl")
    index = max(event.index for event in events if isinstance(event, ev.FirstAcknowledged))
    picture = picture_of(events, DiagramFilter(window=whole_window(events), entry=index))
    labels = [" ".join(dot.label) for dot in picture.dots]
    assert sum(label.startswith("applies") for label in labels) >= 2
    assert any(arrow.label.startswith("append") for arrow in picture.arrows)


def test_diagram_of_a_channel_contains_its_publications():
    events = real("kill-3.jsonl")
    topics = {entry.topic for event in events if isinstance(event, ev.Applied) for entry in event.entries} - {""}
    picture = picture_of(events, DiagramFilter(window=whole_window(events), channel=sorted(topics)[0]))
    assert any(arrow.label.startswith("append") for arrow in picture.arrows)
    with pytest.raises(NothingToShowError):
        picture_of(events, DiagramFilter(window=whole_window(events), channel="no such channel"))


def test_diagram_of_an_election_or_kill_that_never_happened_gives_a_clear_error():
    for story in ("coordinator", "kill"):
        with pytest.raises(NothingToShowError):
            window_around([], story)


def test_last_events_can_be_selected():
    events = real("kill-3.jsonl")
    picture = picture_of(events, DiagramFilter(window=window_of_last_events(events, 10)))
    assert 0 < len(picture.dots) + len(picture.notices) <= 20
    assert "10" in picture.subtitle


def test_diagram_without_a_coordinator_shows_the_last_election_that_was_won():
    events = list(real("kill-3.jsonl"))
    won = [event for event in events if isinstance(event, ev.RoleChanged) and event.state == "coordinator"][-1]
    killed = ev.RoleEnded(role="cluster", name=won.name, reason="killed", time=events[-1].time + 5)
    before, after = window_around(events, "coordinator"), window_around([*events, killed], "coordinator")
    assert (after.since, after.until) == (before.since, before.until)
