"""Each rule for clients finds just its own fault, in the record of a good client with that fault put in."""

import msgspec
import pytest

from coreto.projects.check.program_record import (
    CheckerAction,
    Exited,
    ProgramRecord,
    TypedLine,
    topic_of,
)
from coreto.projects.check.programs.client_steps import OTHER_USERS
from coreto.projects.check.programs.program import last_error
from coreto.projects.check.rules.screen_rules import is_shown
from tests.projects.check.broken_clients import (
    BROKEN,
    GOOD,
    printed_as,
)
from tests.projects.check.fragile_clients import (
    FRAGILE,
)
from tests.projects.check.recordings import act, asked, each, failures, judged


def test_good_client_breaks_no_rule():
    assert failures("client", GOOD) == {}


def test_client_may_print_the_topic_as_bytes_beside_a_timestamp():
    record = printed_as(GOOD, lambda text: "".join(f"[b'geral'] timestamp=17 {line}\n" for line in text.splitlines()))
    assert {verdict.result for verdict in judged("client", record)} == {"ok"}


@pytest.mark.parametrize("line", [b'{"user": "bia", "message": "caju1", "timestamp": 1}', b"bia caju1 '\" timestamp"])
def test_whole_publication_printed_as_bytes_is_not_shown(line):
    said = CheckerAction(time=0, name="said", details={"user": "bia", "token": "caju1"})
    assert not is_shown(repr([b"geral", line]), said)


@pytest.mark.parametrize("rule", BROKEN)
def test_client_that_breaks_one_rule_fails_only_that_rule(rule):
    assert failures("client", BROKEN[rule]()) == {rule: "wrong"}


def test_client_that_swaps_sender_and_recipient_of_a_direct_message_fails():
    def swap(fields):
        data = fields["data"]
        data["src"], data["dst"] = data["dst"], data["src"]

    # The recipient was typed as an answer of its own, as in a client with a menu.
    typed = [TypedLine(time=0.0, program="client", text=name) for name in OTHER_USERS]
    swapped = each(GOOD, swap, service="message")
    assert failures("client", ProgramRecord((*typed, *swapped.entries))) == {"C8": "wrong"}


@pytest.mark.parametrize("rule", FRAGILE)
def test_client_without_error_handling_is_reported_as_fragile(rule):
    assert failures("client", FRAGILE[rule]()) == {rule: "fragile"}


@pytest.mark.parametrize("year", ["2025", "2026"])
def test_lost_reply_rule_applies_only_from_the_assignment_part_that_adds_publishing(year):
    results = [{v.rule: v.result for v in judged("client", FRAGILE["C13"](), year, part)} for part in (1, 2)]
    assert [result.get("C13") for result in results] == [None, "fragile"]


def test_client_that_retries_without_a_request_id_is_reported_as_fragile():
    exchange = each(GOOD, lambda fields: fields["data"].pop("id", None))
    assert failures("client", exchange) == {"C14": "fragile"}


@pytest.mark.parametrize(("length", "expected"), [(10, {}), (7, {"C16": "wrong"})])
def test_bot_breaks_a_rule_if_it_sends_fewer_than_ten_messages_to_a_channel(length, expected):
    happenings = [
        CheckerAction(time=0.0, name="bot", details={"channels": "geral,praia", "burst": "10"}),
        asked(0.1, "login", user="ana"),
    ]
    for number in range(24):
        channel = ("geral", "praia")[number // length % 2]
        happenings.append(asked(0.2 + number / 50, "publish", user="ana", channel=channel, message="oi"))
    happenings.append(CheckerAction(time=9.0, name="bot watched", details={"since": "0", "ended": ""}))
    found = failures("client", ProgramRecord(tuple(happenings)))
    assert {rule: result for rule, result in found.items() if rule == "C16"} == expected


def test_program_that_exits_immediately_is_reported_with_its_last_line_of_output():
    exchange = ProgramRecord((Exited(time=1.0, reason="status 1, TypeError: x"),))
    verdicts = judged("client", exchange)
    assert verdicts[0].result == "no verdict"
    assert "TypeError: x" in verdicts[0].cause


def test_client_that_exited_early_gets_no_verdict_on_handling_refusals():
    happenings = [one for one in GOOD.entries if one.time <= act(GOOD, "lead shown").time]
    happenings += [Exited(time=happenings[-1].time, reason="status 1")]
    verdicts = {verdict.rule: verdict.result for verdict in judged("client", ProgramRecord(tuple(happenings)))}
    assert verdicts["C12"] == "no verdict"


@pytest.mark.parametrize(
    ("screen", "error"),
    [
        ("Traceback\n  File x\nKeyError: 'channel'\n", "KeyError: 'channel'"),
        ("x.js:1\nError: Cannot find module 'x'\n  at y {\n}\n\nNode.js v20.20.2\n", "Error: Cannot find module 'x'"),
        ("Exception in thread main java.io.IOException: no\n\tat X.main(X.java:3)\n", None),
        (
            "panic: runtime error: index out of range\n\ngoroutine 1 [running]:\n",
            "panic: runtime error: index out of range",
        ),
        ("bye\n", "bye"),
        ("", ""),
    ],
    ids=["Python", "Node.js", "Java", "Go", "no error", "no output"],
)
def test_program_error_is_found_in_its_output(screen, error):
    assert last_error(screen) == (screen.splitlines()[0] if error is None else error)


def test_reply_of_a_restarted_program_does_not_belong_to_an_earlier_request():
    sent, answered = GOOD.messages("broker", sent=True)[0], GOOD.messages("broker", sent=False)[0]
    restarted = msgspec.structs.replace(answered, connection="2")
    (call,) = ProgramRecord((sent, restarted)).calls("broker")
    assert call.reply is None


def test_topic_of_a_publication_is_its_first_frame():
    assert topic_of(GOOD.messages("proxy", sent=False)[0]) in GOOD.topics()


def test_failed_verdict_cites_the_assignment_year_and_part():
    requirements = [
        next(v.requirement for v in judged("client", BROKEN["C6"](), year) if v.rule == "C6")
        for year in ("2025", "2026")
    ]
    assert [requirement.partition(":")[0] for requirement in requirements] == [
        "Assignment 2025, part 4",
        "Assignment 2026, part 3",
    ]


def test_rules_from_later_assignment_parts_are_not_checked():
    without_clock = each(GOOD, lambda fields: fields["data"].pop("clock"))
    assert failures("client", without_clock)["C3"] == "wrong"
    verdicts = judged("client", without_clock, part=3)
    assert {verdict.result for verdict in verdicts} == {"ok"}
    assert not {"C4", "C5", "C6", "C7"} & {verdict.rule for verdict in verdicts}


def test_any_field_names_are_allowed_if_the_assignment_does_not_specify_them():
    assert not [verdict for verdict in judged("client", BROKEN["C2"](), "2026") if verdict.result == "wrong"]
