"""What a server that joined a cluster reports in its own terminal."""

import pytest

from coreto.launcher.monitoring.server_messages import FIRST_REMINDER_SECONDS, REMINDER_GROWTH, ServerMessages

THREE = ["s1", "s2", "s3"]
MINUTE = 60


def status(voters=THREE, *, coordinator="s3", epoch=5, quorum=True, missing=0):
    """The fields of an answer to `status` that matter here."""
    return {"voters": voters, "coordinator": coordinator, "epoch": epoch, "quorum": quorum, "missing": missing}


@pytest.fixture
def life():
    return ServerMessages("s4", [5604, 6604])


def test_learner_announces_its_role_and_its_coordinator(life):
    learner, follows = life.on_status(status(), 0.0)
    assert "learner" in learner
    assert "s3" in follows


def test_unchanged_status_is_not_reported_again(life):
    life.on_status(status(), 0.0)
    assert life.on_status(status(), 1.0) == []


def test_promotion_message_gives_the_size_of_a_majority_and_the_command_to_leave(life):
    life.on_status(status(), 0.0)
    (told,) = life.on_status(status([*THREE, "s4"]), 1.0)
    assert "3" in told
    assert "/remove s4" in told


def test_election_is_reported_to_the_winner_and_to_a_follower(life):
    life.on_status(status([*THREE, "s4"]), 0.0)
    assert "elected" in life.on_status(status([*THREE, "s4"], coordinator="s4", epoch=6), 1.0)[0]
    assert "s4 follows s1" in life.on_status(status([*THREE, "s4"], coordinator="s1", epoch=7), 2.0)[0]


def test_short_election_is_not_reported_as_a_problem(life):
    life.on_status(status(), 0.0)
    assert life.on_status(status(coordinator="", quorum=False), 1.0) == []
    assert life.on_status(status(coordinator="", quorum=False), 1.0 + FIRST_REMINDER_SECONDS / 2) == []


def test_isolated_server_reports_the_outage_duration_and_which_ports_to_check(life):
    life.on_status(status(), 0.0)
    silent = status(coordinator="", quorum=False)
    told = [sentence for second in range(2 * MINUTE) for sentence in life.on_status(silent, float(second))]
    assert len(told) == len([wait for wait in range(3) if FIRST_REMINDER_SECONDS * REMINDER_GROWTH**wait < 2 * MINUTE])
    assert "s1, s2, s3" in told[0]
    assert "5604 / 6604" in told[0]
    assert "30 s" in told[1]
    assert "2 min" in life.on_status(status(), 2.0 * MINUTE)[0]


def test_server_reports_that_it_has_fallen_behind_and_that_it_has_caught_up(life):
    life.on_status(status(), 0.0)
    assert "5000" in life.on_status(status(missing=5000), 1.0)[0]
    assert life.on_status(status(missing=100), 2.0) == []
    assert "caught up" in life.on_status(status(), 3.0)[0]


def test_server_of_a_new_cluster_reports_that_the_reference_does_not_answer(life):
    life.on_status({"present": 0, "genesis": 3}, 0.0)
    assert "5560" in life.on_status({"present": 0, "genesis": 3}, FIRST_REMINDER_SECONDS)[0]


def test_server_of_a_new_cluster_reports_how_many_servers_are_ready(life):
    waiting = {"present": 1, "genesis": 3}
    life.on_status(waiting, 0.0)
    (told,) = life.on_status(waiting, FIRST_REMINDER_SECONDS)
    assert "1 of 3" in told
    assert "--genesis 3" in told


def test_server_cut_off_by_an_experiment_does_not_suggest_checking_the_firewall(life):
    life.on_status(status(), 0.0)
    alone = status(coordinator="", quorum=False)
    life.on_status(alone, 1.0, has_faults=True)
    (told,) = life.on_status(alone, 1.0 + FIRST_REMINDER_SECONDS, has_faults=True)
    assert "/heal" in told
    assert "firewall" not in told


def test_new_server_without_a_coordinator_suggests_the_status_command(life):
    blank = status(quorum=False) | {"role": "learner", "last": 0}
    life.on_status(blank, 0.0)
    (told,) = life.on_status(blank, FIRST_REMINDER_SECONDS)
    assert "Type /status" in told
    assert "s2" not in told
