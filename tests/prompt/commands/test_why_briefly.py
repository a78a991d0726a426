"""At a terminal, every form of /why fits one screen, and the README shows a real answer."""

import re
from pathlib import Path

import pytest

from coreto.journal.entry_lookup import events_about_entry
from coreto.journal.events import Applied, LogChanged, Received, RoleChanged, Sent, TimerSet
from coreto.output.render import render
from coreto.prompt.commands.cluster import brief_table
from coreto.simulator.run import run as run_seed
from coreto.simulator.script import Run, parse
from coreto.texts import LANGUAGES, speaking
from coreto.views.why import why_clock, why_coordinator, why_down, why_order
from coreto.views.why_briefly import election_briefly, order_briefly, steps_briefly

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
def test_every_explanation_of_a_run_with_five_servers_fits_one_screen_in_plain_words(seed):
    journal = []
    run_seed(seed, 5, sink=journal.append)
    events = without_traffic(journal)
    ends = [place + 1 for place, event in enumerate(events) if isinstance(event, RoleChanged)][:30]
    entry_events = events_about_entry(journal, 5)
    assert ends
    for language in LANGUAGES:
        with speaking(language):
            for end in ends:
                title, chain = why_coordinator(events[:end])
                steps = election_briefly(chain)
                lines = shown(title, steps)
                assert sum(line[2:3].isdigit() for line in lines if line.startswith("  ")) == len(steps), lines
                assert not re.search("pre-vote|pré-vot|noop", " ".join(lines)), lines
            for title, chain in (why_clock(events), *(why_down(events, f"s{n}", "running") for n in range(1, 6))):
                shown(title, steps_briefly(chain))
            title, steps = why_order(entry_events, 5)
            assert 2 <= len(order_briefly(steps)) <= 5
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
def test_readme_shows_the_real_answer_after_the_coordinator_is_killed(language, page):
    with speaking(language):
        title, chain = why_coordinator(events_of_a_kill())
        answer = shown(title, election_briefly(chain))
    transcript = (ROOT / page).read_text("utf-8").partition("> /why coordinator\n")[2].partition("```")[0]
    assert shape(transcript.splitlines()) == shape(answer)
