"""The screens give the measured reason why a server does not coordinate."""

import lzma
from pathlib import Path

import pytest
from msgspec.structs import replace

from coreto.commands.cluster.health import health_of
from coreto.commands.cluster.notices import Notices
from coreto.commands.cluster.state import view_of
from coreto.commands.cluster.tables import status_facts
from coreto.core.health.assess import assess
from coreto.journal.events import FitnessChanged, PreVoteEnded, RoleEnded
from coreto.journal.file import read_journal
from coreto.output.results import Facts
from coreto.output.tables import fact_lines
from coreto.views.why import standing_unfit_reports
from coreto.views.why_briefly import election_briefly, steps_briefly
from coreto.web.timeline.measurement import measurement_of
from tests.support.explanations import why_coordinator
from tests.support.observations import observed

SLOW_S3 = {"s3": {"cause": "disk", "seconds": 0.6124, "best_seconds": 0.003}}
REASON = "its disk is slow (612 ms/write, 3 ms elsewhere)."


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
        ({"handicaps": SLOW_S3}, f"s3 is still the coordinator, but {REASON}", True),
        ({"handicaps": SLOW_S3}, "The chat works slowly.", True),
        ({"handicaps": SLOW_S3}, "It keeps a majority if any 1 of its 3 servers should fail.", True),
        (
            {"handicaps": {"s1": {"cause": "disk", "seconds": 0.252, "best_seconds": 0.28}}},
            "s1 is unfit: its disk is slow (252 ms/write).",
            True,
        ),
        ({"handicaps": {"s1": {"cause": "majority"}}}, "s1 is unfit: it cannot reach a majority.", True),
        (
            {"coordinator": "s2", "handover_delay": 20.0},
            "s3 has a higher rank, and will take over once it has been healthy for 20 s",
            False,
        ),
        ({"coordinator": "s2", "preempt": False}, "s3 has a higher rank, but coordinator handover is disabled.", False),
        ({"handicaps": {"s3": 7}}, "The chat works: 3 of 3", False),
    ],
)
def test_status_explains_why_the_highest_rank_is_not_coordinator(told, words, is_problem):
    health = health_of(ranked_view(**told))
    assert words in health.verdict
    assert bool(health.problems) is is_problem


def test_slow_voter_is_shown_as_alive_while_its_silence_is_within_its_known_delay():
    view = ranked_view(coordinator="s2", handicaps=SLOW_S3, copies=[["s1", 0, 0.0], ["s3", 0, 1.2]])
    assert view.state_of("s3") == "alive"


def test_notice_of_a_handover_gives_its_reason_once():
    notices, after = Notices(), ranked_view(coordinator="s2", epoch=5, handicaps=SLOW_S3)
    notices.compare(ranked_view(), after)
    notices.compare(after, after)
    assert notices.take_news() == ["s2 is the coordinator now, in epoch 5.s2.", f"s3 has a higher rank, but {REASON}"]


def test_coordinator_with_lossy_links_does_not_make_its_followers_look_cut_off():
    lossy = {"s3": {"cause": "links", "seconds": 0.3}}
    view = ranked_view(handicaps=lossy, copies=[["s1", 0, 2.5], ["s2", 0, 0.0]])
    assert view.state_of("s1") == "alive"


def test_server_status_describes_unfit_voters_in_words_and_keeps_the_raw_json():
    (fact,) = status_facts({"handicaps": SLOW_S3, "slow_writes": None})
    assert fact.value == SLOW_S3
    assert fact_lines(Facts("", (fact,)), 0)[0].endswith(f"s3: {REASON[:-1]}")


def test_health_check_tells_the_web_interface_which_server_is_unfit_and_why():
    roles = measurement_of(ranked_view(coordinator="s2", handicaps=SLOW_S3).state, 0.0).roles
    assert [roles[name].unfit_cause for name in ("s2", "s3")] == ["", "disk"]


def test_status_shows_the_catch_up_progress_of_a_wiped_voter():
    seen = observed(learners=["s1"], last=900)
    copying = replace(seen.statuses["s1"], status=replace(seen.statuses["s1"].status, role="learner", last=100))
    health = health_of(view_of(assess(replace(seen, statuses={**seen.statuses, "s1": copying}))))
    assert health.servers[0].behind == 800
    assert health.problems == ("s1 came back without its data, and is copying the log (missing entries: 800)",)


@pytest.fixture
def journal(tmp_path):
    """s3 turns slow, hands over to s2, recovers, and returns."""
    path = tmp_path / "journal.jsonl"
    packed = Path(__file__).parents[1] / "compatibility/files/journal-format-6.jsonl.xz"
    path.write_bytes(lzma.decompress(packed.read_bytes()))
    return read_journal(path)


def test_why_command_gives_an_unfit_servers_recovery_as_the_cause_of_its_re_election(journal):
    _header, events = journal
    recovery = [event for event in events if isinstance(event, FitnessChanged)][-1]
    sentence, chain = why_coordinator([event for event in events if event.time <= recovery.time])
    assert sentence.endswith("and what has changed since:")
    assert election_briefly(chain)[-1] == (recovery, "since then: s3 has recovered")
    assert why_coordinator(events)[1][0] == recovery


def test_handover_in_a_version_6_journal_is_explained_with_the_measured_latency(journal):
    header, events = journal
    recovered_at = max(event.time for event in events if isinstance(event, FitnessChanged))
    _sentence, chain = why_coordinator([event for event in events if event.time < recovered_at])
    steps = [text for _event, text in election_briefly(chain)]
    assert header.version == 6
    assert steps[:2] == [
        "s3 is unfit: its disk is slow (470 ms/write, 15 ms elsewhere)",
        "s3 offers the coordinator role to s2, the highest-ranked server that is ready",
    ]
    assert steps[-1] == "s2 is the coordinator in epoch 2.s2"


def test_unfit_report_is_cleared_when_its_server_stops():
    unfit = FitnessChanged(role="server", name="s3", handicap="proxy")
    assert standing_unfit_reports([unfit]) == [unfit]
    assert standing_unfit_reports([unfit, RoleEnded(role="cluster", name="s3", reason="killed")]) == []


def test_election_explanation_says_that_a_higher_ranked_server_was_skipped_as_unfit():
    events = [
        PreVoteEnded(role="server", name="s2", round=1, outcome="yielded", higher=("s1",), unfit=("s2",)),
        PreVoteEnded(role="server", name="s1", round=1, outcome="runs", answered=("s2",), unfit=("s2",)),
    ]
    assert [text for _event, text in steps_briefly(events)] == [
        "s2 is unfit, and withdraws in favour of s1",
        "s1 runs for coordinator: it is the highest-ranked fit server (unfit: s2)",
    ]
