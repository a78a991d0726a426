"""The generator's oracle for screens notices each kind of false statement."""

import pytest

from tests.networks.mishaps.screens import Screen, Truth, false_figures, false_states

VOTERS = frozenset({"s1", "s2", "s3"})
WHOLE = Truth("s3", 90, dict.fromkeys(VOTERS, 90), VOTERS, publishes=True)
S1_CUT_OFF = WHOLE._replace(last=WHOLE.last | {"s1": 80}, working=VOTERS - {"s1"})
S1_DOWN = S1_CUT_OFF._replace(last={"s2": 90, "s3": 90})
HEALTHY = Screen("status", "All 3 have the whole log.", "s3", dict.fromkeys(VOTERS, "alive"), {}, True)
UNKNOWN = Screen("status", "", states=dict.fromkeys(VOTERS, "unknown"))


def judge(screen, truth):
    known_last = {"s1": 80} | truth.last
    return " ".join([*false_figures(screen, truth, truth, known_last), *false_states(screen, truth, truth, VOTERS)])


@pytest.mark.parametrize(
    ("screen", "truth", "verdict"),
    [
        (HEALTHY, WHOLE._replace(publishes=False), "subscribers get nothing"),
        (HEALTHY, WHOLE._replace(coordinator=""), "nobody can write"),
        (HEALTHY, WHOLE._replace(coordinator="s2"), "names the coordinator s3"),
        (HEALTHY, S1_CUT_OFF, "lack committed entries"),
        (HEALTHY, S1_CUT_OFF, "calls s1 alive"),
        (Screen("status", "", behind={"s1": 90}), S1_DOWN, "lacks at most 10"),
    ],
)
def test_screen_oracle_flags_false_statements_but_accepts_an_unknown_status(screen, truth, verdict):
    assert verdict in judge(screen, truth)
    assert judge(UNKNOWN, truth) == ""


def test_screen_oracle_accepts_a_screen_that_matches_the_cluster_state():
    assert judge(HEALTHY, WHOLE) == ""


def test_isolated_machine_may_call_its_server_alive_only_if_it_admits_that_it_has_no_quorum():
    isolated = Screen("status", "no quorum: 1 of 3 servers reachable", states={"s1": "alive"})
    assert judge(isolated, S1_CUT_OFF) == ""
    assert "calls s1 alive" in judge(isolated._replace(text=""), S1_CUT_OFF)
