"""What a take-over tells its user."""

import pytest

from coreto.launcher.lab.taking_over import gathered_votes_warning

VOTERS = {"s1": "tcp://10.0.0.1:5601", "lab-02": "tcp://10.0.0.2:5610", "lab-03": "tcp://10.0.0.3:5610"}


def test_takeover_warns_if_it_puts_a_majority_of_voters_on_one_machine():
    warning = gathered_votes_warning(VOTERS, {"s1", "s2", "s3"}, lambda host: host == "10.0.0.2")
    assert "2 of the 3 voters (lab-02, s1)" in warning


@pytest.mark.parametrize(("folder_names", "own_host"), [((), "10.0.0.2"), (("s1",), "10.0.0.1"), (("s1",), "10.0.0.9")])
def test_takeover_gives_no_warning_if_the_machine_has_only_one_voter(folder_names, own_host):
    assert gathered_votes_warning(VOTERS, folder_names, lambda host: host == own_host) == ""
