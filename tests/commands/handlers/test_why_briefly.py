"""At a terminal, every form of /why fits one screen, and the README shows a real answer."""

import re
from pathlib import Path

import pytest

from coreto.commands.handlers.cluster import brief_table
from coreto.journal.entry_lookup import events_about_entries
from coreto.journal.events import (
    Applied,
    ClockSet,
    FaultChanged,
    LogChanged,
    Received,
    RoleChanged,
    RoleStarted,
    Sent,
    Suspected,
    TimerSet,
)
from coreto.output.render import render
from coreto.simulator.random_runs.run import run as run_seed
from coreto.simulator.scripts.script import Run, parse
from coreto.texts import LANGUAGES, speaking
from coreto.views.why import introduce_history, why_clock, why_order
from coreto.views.why_briefly import clock_briefly, election_briefly, history_briefly, order_briefly, steps_briefly
from tests.support.explanations import local_history, why_coordinator

ROOT = Path(__file__).parents[3]
ROWS, COLUMNS = 21, 80
FURTHER = pytest.mark.nightly("further seeds")


def shown(title, steps, question="/why coordinator"):
    lines = render(brief_table(title, steps, question), COLUMNS - 1)
    assert len(lines) <= ROWS, lines
    assert max(map(len, lines)) < COLUMNS, lines
    return lines


def without_traffic(events):
    return [event for event in events if not isinstance(event, Sent | Received | Applied | LogChanged | TimerSet)]


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=FURTHER) for seed in range(2, 8))])
def test_every_why_explanation_for_a_five_server_run_fits_on_one_screen(seed):
    journal = []
    run_seed(seed, 5, sink=journal.append)
    events = without_traffic(journal)
    ends = [place + 1 for place, event in enumerate(events) if isinstance(event, RoleChanged)][:30]
    entry_events = events_about_entries(journal, [5])
    assert ends
    for language in LANGUAGES:
        with speaking(language):
            for end in ends:
                title, chain = why_coordinator(events[:end])
                steps = election_briefly(chain)
                lines = shown(title, steps)
                assert sum(line[2:3].isdigit() for line in lines if line.startswith("  ")) == len(steps), lines
                assert not re.search("pre-vote|pré-vot|noop", " ".join(lines)), lines
            histories = [local_history(events, f"s{n}", is_running=True) for n in range(1, 6)]
            introduced = [(introduce_history(chain, is_running=True), chain) for chain in histories]
            for title, chain in (why_clock(events), *introduced):
                shown(title, steps_briefly(chain))
            title, steps = why_order(entry_events, 5)
            brief = [event for event, _text in order_briefly(steps)]
            appliers = [event.name for event in brief if isinstance(event, Applied)]
            assert len(brief) >= 2
            assert len(brief) - len(appliers) <= 3
            assert len(appliers) == len(set(appliers))
            shown(title, order_briefly(steps))


def events_of_a_kill():
    events = []
    script = Run(events.append)
    for item in parse("stage 3\nrun 1\ncrash s3\nrun 2\n"):
        script.execute(item.command)
    return without_traffic(events)


def shape(lines):
    """Leave out what differs between runs: the times, and who noticed first and how."""
    return [re.sub(r"\d\d:\d\d:\d\d\.\d{3}(  s\d suspe\w+( de)? s3:.*)?", "TIME", line).rstrip() for line in lines]


@pytest.mark.parametrize(("language", "page"), [("en", "README.md"), ("pt", "README.pt.md")])
def test_why_coordinator_example_in_the_readme_matches_the_real_output(language, page):
    with speaking(language):
        title, chain = why_coordinator(events_of_a_kill())
        answer = shown(title, election_briefly(chain))
    transcript = (ROOT / page).read_text("utf-8").partition("> /why coordinator\n")[2].partition("```")[0]
    assert shape(transcript.splitlines()) == shape(answer)


def timed(steps):
    return [(event.time, text) for event, text in steps]


def fault(time, name, target, **fields):
    return FaultChanged(role="cluster", time=time, fault=name, target=target, **fields)


def test_why_output_groups_servers_in_one_row_only_if_their_timestamps_match():
    peers = ((1.0, "s1"), (1.0, "s4"), (7.0, "s3"))
    sends = [Sent(role="server", lane="s2", time=time, peer=name, kind="append") for time, name in peers]
    applications = [Applied(role="server", name=name, time=time + 0.5, first=1, entries=()) for time, name in peers]
    assert timed(order_briefly([(event, "") for event in (*sends, *applications)])) == [
        (1.0, "s2 adds the entry to its log, and sends it to s1, s4"),
        (1.5, "the entry is applied at s1, s4"),
        (7.5, "the entry is applied at s3"),
    ]


def test_why_output_lists_an_injected_clock_skew_only_once():
    skew = fault(1.0, "skew", "s1", amount=5.0)
    echo, by_hand = (ClockSet(role="server", name="s1", seconds=5.0, by=by) for by in ("", "10.0.0.5"))
    assert [event for event, _text in clock_briefly([skew, echo, by_hand])] == [skew, by_hand]


def test_explanation_of_a_missing_coordinator_lists_every_stopped_server():
    journal = [
        RoleChanged(role="server", name="s1", state="follower", epoch=1, reason="heard_coordinator", coordinator="s3"),
        RoleChanged(role="server", name="s3", state="coordinator", epoch=1, reason="established"),
        kill := fault(2.0, "kill", "s1"),
        fault(3.0, "kill", "proxy"),
        pause := fault(9.0, "pause", "s3"),
    ]
    for later, causes in (([], [kill, pause]), ([RoleStarted(role="server", name="s1", time=10.0)], [pause])):
        events = [*journal, *later]
        assert [event for event, _text in election_briefly(why_coordinator(events)[1], events)] == causes


def test_why_down_command_blames_a_partition_even_after_it_has_healed():
    cuts = [
        fault(time, "cut", target, source=source, on=on)
        for time, on in ((1.0, True), (3.0, False))
        for source, target in (("s1", "s2"), ("s2", "s1"))
    ]
    journal = [*cuts[:2], Suspected(role="server", name="s1", suspect="s2", reason="link_broken", time=2.0), *cuts[2:]]
    assert timed(history_briefly(local_history(journal, "s2", is_running=True), journal)) == [
        (1.0, "somebody cuts the network between s1 and s2"),
        (2.0, "s1 suspects s2: its connection was lost"),
    ]
