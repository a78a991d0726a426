"""The screens give the measured reason why a server does not coordinate."""

import lzma
from pathlib import Path

import pytest
from msgspec.structs import replace

from coreto.core.health.assess import assess
from coreto.journal.events import FitnessChanged, PreVoteEnded, RoleEnded
from coreto.journal.file import read_journal
from coreto.prompt.cluster.health import health_of
from coreto.prompt.cluster.notices import Notices
from coreto.prompt.cluster.state import view_of
from coreto.views.why import standing_handicaps, why_coordinator
from coreto.views.why_briefly import election_briefly, steps_briefly
from tests.support.observations import observed

SLOW_S3 = {"s3": {"cause": "disk", "seconds": 0.6124, "best_seconds": 0.003}}
REASON = "its disk is slow (612 ms a write, 3 ms elsewhere)."


def ranked_view(**told):
    seen = observed(**told)
    statuses = {
        name: replace(one, status=replace(one.status, rank=int(name[1]))) for name, one in seen.statuses.items()
    }
    return view_of(assess(replace(seen, statuses=statuses)))


@pytest.mark.parametrize(
    ("told", "words", "is_problem"),
    [
        ({"coordinator": "s2", "handicaps": SLOW_S3}, f"s3 has a higher rank, but {REASON}", True),
        ({"handicaps": SLOW_S3}, f"s3 still coordinates, but {REASON}", True),
        ({"handicaps": SLOW_S3}, "The chat works slowly.", True),
        ({"handicaps": {"s1": {"cause": "majority"}}}, "s1 is unfit: it does not reach a majority.", True),
        ({"coordinator": "s2", "handover_delay": 20.0}, "s3 has a higher rank, and takes over after 20 s", False),
        ({"coordinator": "s2", "preempt": False}, "s3 has a higher rank, but handovers are switched off.", False),
        ({"handicaps": {"s3": 7}}, "The chat works: 3 of 3", False),
    ],
)
def test_status_says_why_the_highest_rank_does_not_lead(told, words, is_problem):
    health = health_of(ranked_view(**told))
    assert words in health.verdict
    assert bool(health.problems) is is_problem


def test_voter_that_is_silent_only_for_its_known_delay_is_alive():
    view = ranked_view(coordinator="s2", handicaps=SLOW_S3, copies=[["s1", 0, 0.0], ["s3", 0, 1.2]])
    assert view.state_of("s3") == "alive"


def test_notice_of_a_handover_gives_its_reason_once():
    notices, after = Notices(), ranked_view(coordinator="s2", epoch=5, handicaps=SLOW_S3)
    notices.compare(ranked_view(), after)
    notices.compare(after, after)
    assert notices.take_news() == ["s2 is the coordinator now, in epoch 5.s2.", f"s3 has a higher rank, but {REASON}"]


def test_journal_of_version_6_explains_a_handover_by_its_measurement(tmp_path):
    path = tmp_path / "journal.jsonl"
    packed = Path(__file__).parents[1] / "compatibility/files/journal-format-6.jsonl.xz"
    path.write_bytes(lzma.decompress(packed.read_bytes()))
    header, events = read_journal(path)
    cured_at = max(event.time for event in events if isinstance(event, FitnessChanged))
    _sentence, chain = why_coordinator([event for event in events if event.time < cured_at])
    steps = [text for _event, text in election_briefly(chain)]
    assert header.version == 6
    assert steps[:2] == [
        "s3 is unfit: its disk is slow (470 ms a write, 15 ms elsewhere)",
        "s3 offers its role to s2, the highest rank that is ready",
    ]
    assert steps[-1] == "s2 is the coordinator in epoch 2.s2"


def test_handicap_ends_with_its_server():
    unfit = FitnessChanged(role="server", name="s3", handicap="proxy")
    assert standing_handicaps([unfit]) == [unfit]
    assert standing_handicaps([unfit, RoleEnded(role="cluster", name="s3", reason="killed")]) == []


def test_election_that_passes_over_a_higher_rank_does_not_deny_that_rank():
    events = [
        PreVoteEnded(role="server", name="s2", round=1, outcome="yielded", higher=("s1",), unfit=("s2",)),
        PreVoteEnded(role="server", name="s1", round=1, outcome="runs", answered=("s2",), unfit=("s2",)),
    ]
    assert [text for _event, text in steps_briefly(events)] == [
        "s2 is unfit, and withdraws in favour of s1",
        "s1 runs for coordinator: it is the highest rank that is fit (unfit: s2)",
    ]
