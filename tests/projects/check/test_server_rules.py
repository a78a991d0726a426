"""Each rule for servers and references finds just its own fault, in a good record with that fault put in."""

import pytest

from tests.projects.check.broken_servers import (
    BROKEN,
    BROKEN_REFERENCES,
    FRAGILE,
    REFERENCE,
    SERVER,
    reply_of,
    with_announcements,
    with_status,
)
from tests.projects.check.recordings import failures, with_act


def test_good_server_and_reference_break_no_rule():
    assert (failures("server", SERVER), failures("reference", REFERENCE)) == ({}, {})


@pytest.mark.parametrize("rule", BROKEN)
def test_server_that_breaks_one_rule_fails_only_that_rule(rule):
    assert failures("server", BROKEN[rule]()) == {rule: "wrong"}


@pytest.mark.parametrize("rule", FRAGILE)
def test_server_without_error_handling_is_reported_as_fragile(rule):
    assert failures("server", FRAGILE[rule]()) == {rule: "fragile"}


@pytest.mark.parametrize("rule", BROKEN_REFERENCES)
def test_reference_that_breaks_one_rule_fails_only_that_rule(rule):
    assert failures("reference", BROKEN_REFERENCES[rule]()) == {rule: "wrong"}


def test_server_that_returns_success_for_creating_an_existing_channel_breaks_no_rule():
    exchange = reply_of(SERVER, SERVER.actions("impossible")[-1], with_status("sucesso"))
    assert failures("server", exchange) == {"S4": "differs"}


@pytest.mark.parametrize(("names", "expected"), [("ab", {}), ("abb", {}), ("abababab", {"S9": "wrong"})])
def test_election_rule_fails_only_if_the_servers_never_agree_on_a_coordinator(names, expected):
    assert failures("server", with_announcements(names)) == expected


def test_missing_data_gets_no_verdict_if_the_server_could_not_reach_an_address():
    assert failures("server", with_act(SERVER, "spread", missing="users", doubt="nothing is listening")) == {
        "S11": "no verdict"
    }
