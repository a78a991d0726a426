"""Two collections of small systems: correct ones that differ in every way that the assignment allows, and ones that
break one requirement."""

import re

import msgspec
import pytest

from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.editions import read_edition
from coreto.projects.check.reports.pages import group_page
from coreto.projects.check.system.report import judge
from coreto.projects.check.system.step_actions import SECONDS_MAX
from tests.projects.check.system.results import results_by_rule
from tests.projects.check.system.simulation import not_ok, recorded, reported, small_edition
from tests.projects.check.system.verdicts import cut_short

OLD = {"edition": "2025", "servers": 3}
further = pytest.mark.nightly(
    "a further long simulation; CI has correct systems of each part, and a defect for each rule"
)


@pytest.mark.parametrize(
    ("habits", "how"),
    [
        ("", {}),
        pytest.param("portuguese iso-times rank-0 lowest-wins gzip slow-start", {}, marks=further),
        pytest.param("protobuf ticks-on-receipt base64", {}, marks=further),
        pytest.param("ids one-text one-volume", {}, marks=further),
        ("envelope", OLD),
        ("envelope json no-clock no-reference", OLD | {"part": 2}),
        ("no-proxy no-reference no-clock", {"part": 1}),
        ("first-login-lost", {"part": 1}),
        ("no-reference no-clock no-replication", {"part": 2}),
        ("no-sync no-replication", {"part": 3}),
        pytest.param("copies-last whole-times offsets", {"part": 4}, marks=further),
    ],
)
def test_correct_system_follows_every_rule(habits, how):
    assert not_ok(reported(habits, **how)) == {}


@pytest.mark.parametrize(
    ("habits", "how", "rule"),
    [
        ("no-login", {"part": 1}, "P5"),
        ("lists-no-channel", {"part": 1}, "P6"),
        ("envelope lists-no-user", OLD | {"part": 1}, "P7"),
        ("envelope server-flat", OLD | {"part": 1}, "P8"),
        ("json", {"part": 1}, "P9"),
        pytest.param("envelope json", OLD | {"part": 3}, "P9", marks=further),
        ("server-no-timestamp", {"part": 1}, "P10"),
        ("protobuf bot-no-timestamp", {"part": 1}, "P10"),
        ("server-echoes-time", {"part": 2}, "P10"),
        ("keeps-no-login", {"part": 1}, "P11"),
        ("forgets no-catch-up", {"part": 1}, "P11"),
        ("one-volume one-file", {"part": 2}, "P12"),
        ("swapped-ports", {"part": 2}, "P13"),
        ("drops-publish", {"part": 2}, "P14"),
        ("topic-prefix", {"part": 2}, "P14"),
        ("envelope drops-message", OLD | {"part": 2}, "P15"),
        ("envelope refuses-message", OLD | {"part": 2}, "P15"),
        ("no-subscription", {"part": 2}, "P16"),
        ("prints-nothing", {"part": 2}, "P17"),
        ("creates-nothing", {"part": 2}, "P18"),
        ("hops", {"part": 2}, "P19"),
        pytest.param("hurries", {"part": 2}, "P19", marks=further),
        ("ends", {"part": 2}, "P19"),
        ("keeps-no-publish", {"part": 2}, "P20"),
        ("bot-no-clock", {"part": 3}, "P21"),
        ("bot-no-clock whole-times", {"part": 3}, "P21"),
        ("shares-a-tick", {"part": 3}, "P22"),
        ("shares-a-tick copies-last", {"part": 3}, "P22"),
        pytest.param("server-deaf-to-peers no-replication", {"part": 4}, "P23", marks=further),
        ("bot-deaf-clock", {"part": 3}, "P23"),
        ("server-deaf-clock", {"part": 3}, "P23"),
        ("one-rank", {"part": 3}, "P24"),
        ("long-expiry", {"part": 3}, "P25"),
        ("no-heartbeat", {"part": 3}, "P26"),
        pytest.param("rare-heartbeat", {"part": 3}, "P26", marks=further),
        ("late-heartbeat", {"part": 3}, "P26"),
        ("rare-sync", {"part": 4}, "P27"),
        ("announces-once", {"part": 4, "servers": 3}, "P29"),
        pytest.param("announces-once", {"part": 4}, "P29", marks=further),
        ("no-election", {"part": 4, "servers": 3}, "P28"),
        ("no-replication", {}, "P31"),
        ("no-copies-after-restart", {}, "P31"),
        ("gives-up broker-keeps-the-dead", {}, "P33"),
        ("mute-server", {"part": 1}, "P4"),
        ("", {"part": 1, "servers": 1}, "P3"),
    ],
)
def test_system_with_one_defect_breaks_that_rule_and_no_other(habits, how, rule):
    results = not_ok(reported(habits, **how))
    assert [number for number, result in results.items() if result == "wrong"] == [rule]


def test_delegating_elections_to_the_reference_fails_the_sync_election_and_announcement_rules():
    results = not_ok(reported("reference-elects", part=4, servers=3))
    assert {rule for rule, result in results.items() if result == "wrong"} == {"P27", "P28", "P29"}


@pytest.mark.parametrize(
    ("habits", "how", "expected"),
    [
        ("no-catch-up", {}, {"P32": "fragile"}),
        pytest.param("polls", {"servers": 3, "part": 4}, {"P27": "no verdict"}, marks=further),
        pytest.param("no-catch-up one-volume", {}, {"P32": "fragile"}, marks=further),
        ("no-volume", {"part": 1}, {"P11": "fragile"}),
        ("encrypts", {"part": 2}, dict.fromkeys(("P11", "P12", "P20"), "no verdict")),
        ("prints-no-mark", {"part": 2}, {"P17": "no verdict", "P19": "differs"}),  # its bots keep one channel
    ],
)
def test_unspecified_or_unobservable_behaviour_does_not_fail(habits, how, expected):
    assert not_ok(reported(habits, **how)) == expected


def test_clock_sync_that_starts_only_after_a_failover_is_seen_only_by_a_second_test():
    record = recorded("late-sync", part=4)
    (verdict,) = (one for one in reported("late-sync", part=4).verdicts if one.rule == "P27")
    # After the final restart it asks nobody again, so the checker can't shift the time.
    assert (verdict.result, verdict.cause.partition(".")[0]) == ("no verdict", "Time requests: 4")
    first_try = msgspec.structs.replace(record, actions=record.actions[:2])
    verdict = next(one for one in judge(first_try).verdicts if one.rule == "P27")
    assert (verdict.result, "only asked for the time after" in verdict.cause) == ("no verdict", True)


@pytest.mark.parametrize("habits", ["split-start", pytest.param("split-start unheard", marks=further)])
def test_missing_coordinator_announcement_at_startup_gets_a_remark_but_still_passes(habits):
    report = reported(habits, part=4)
    assert not_ok(report) == {}
    assert "No coordinator was active after startup" in " ".join(report.remarks)


def test_failed_rejoin_is_graded_fragile_even_if_a_later_one_succeeds():
    assert not_ok(reported("split-start first-return-lost", part=4)) == {"P30": "fragile"}


def test_server_that_loses_early_messages_but_stores_later_ones_is_graded_fragile():
    assert not_ok(reported("loses-early-marks", part=2)) == {"P20": "fragile"}


def test_election_gets_no_verdict_if_no_server_can_announce_its_result():
    results = not_ok(reported("no-publisher", part=4))
    assert (results["P14"], {results[rule] for rule in ("P28", "P29", "P30")}) == ("wrong", {"not reached"})


def test_server_that_announces_itself_at_every_start_gets_no_credit_for_elections():
    assert sum(act.kind == "kill" for act in recorded("usurps no-catch-up", part=4).actions) == 2
    results = not_ok(reported("usurps no-catch-up", part=4))
    assert [results[rule] for rule in ("P27", "P28", "P29", "P30")] == ["wrong", *["not reached"] * 3]


def test_failed_clock_sync_verdict_lists_the_servers_that_claimed_to_be_coordinator():
    verdict = next(one for one in reported("usurps no-catch-up", part=4, servers=3).verdicts if one.rule == "P27")
    assert verdict.result == "wrong"
    assert "announced itself as coordinator: s2, s3" in verdict.cause


def test_slow_container_engine_only_leaves_open_the_step_that_it_had_no_time_for():
    record = recorded("no-catch-up busy-engine")
    assert record.disk_scans[-1].time - record.actions[0].time > SECONDS_MAX
    assert not_ok(reported("no-catch-up busy-engine")) == not_ok(reported("no-catch-up")) | {"P27": "no verdict"}


def test_blocked_rule_points_to_its_root_cause_even_if_that_rule_has_a_higher_number():
    verdicts = reported("envelope server-flat refuses-channel creates-nothing", **OLD, part=1).verdicts
    assert [(one.result, one.needs) for one in verdicts if one.rule == "P6"] == [("not reached", ("P8",))]


def test_saved_record_gets_the_same_report_as_the_running_check():
    assert judge(recorded("")) == reported("")


def test_report_shows_the_impact_of_a_partition():
    _death, cut = reported("").fault_costs
    accepted, lacking = map(int, re.findall(r"\b\d+\b", cut))
    assert cut.startswith("While cut off from the other servers, s1 still accepted")
    assert lacking == accepted > 0


def test_group_report_declares_its_language_and_shows_the_impact_of_a_partition():
    page = group_page(GroupResults("g1", system=reported("")))
    assert '<html lang="en">' in page
    assert "<h2>Beyond the assignment (not graded)</h2>" in page
    assert "While cut off from the other servers" in page


@pytest.mark.parametrize(
    ("habits", "how", "rules"),
    [
        ("no-reference", {"part": 3}, ("P24", "P25", "P26")),
        pytest.param("envelope reference-echoes-clock", OLD | {"part": 4}, ("P22", "P23"), marks=further),
    ],
)
def test_missing_or_echoing_reference_fails_exactly_the_rules_that_rest_on_it(habits, how, rules):
    assert not_ok(reported(habits, **how)) == dict.fromkeys(rules, "wrong")


def test_failed_verdict_includes_its_requirement_messages_and_time():
    verdict = next(one for one in reported("bot-deaf-clock", part=3).verdicts if one.result == "wrong")
    assert verdict.requirement.startswith("Assignment 2026, part 3: A program that receives a message")
    assert verdict.cause.endswith(("The same applies to b1.", "The same applies to b2."))
    reply, request, _other_reply, other_request = verdict.messages
    assert {request.sender, other_request.sender} == {"b1", "b2"}
    assert (reply.receiver, request.receiver) == (request.sender, "broker")
    assert 0 < reply.time <= request.time <= other_request.time == verdict.time


def test_recording_can_be_regraded_for_an_earlier_assignment_part_but_not_a_later_one():
    record = recorded("bot-deaf-clock", part=3)
    assert set(results_by_rule(judge(record, small_edition(part=2))).values()) == {"ok"}
    later = results_by_rule(judge(record, small_edition()))
    assert {later[rule] for rule in ("P27", "P28", "P31", "P33")} == {"no verdict"}


def test_missing_messages_prove_nothing_if_the_capture_is_incomplete():
    record = recorded("no-heartbeat", part=3)
    assert results_by_rule(reported("no-heartbeat", part=3))["P26"] == "wrong"
    assert results_by_rule(judge(cut_short(record, 0.05)))["P26"] in ("no verdict", "not reached")


def test_project_written_for_another_years_assignment_gets_an_edition_hint():
    record = recorded("envelope", **OLD)
    assert "--edition 2025" in " ".join(judge(record, read_edition("2026", 1)).remarks)


def test_publication_without_its_text_is_not_blamed_on_its_topic():
    (verdict,) = (one for one in reported("misreads", part=2).verdicts if one.rule == "P14")
    assert verdict.result == "wrong"
    assert "without their text" in verdict.cause
