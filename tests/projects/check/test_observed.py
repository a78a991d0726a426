"""A rule is `ok` only if the checker saw the required behaviour."""

import msgpack
import msgspec
import pytest

from coreto.projects.check.dialects import without_extras
from coreto.projects.check.editions import read_edition
from coreto.projects.check.program_record import CheckerAction, ProgramRecord, Subscribed, body_of
from coreto.projects.check.programs.report import ALL_RULES, RULES
from coreto.projects.check.programs.server_group_steps import stored_count
from coreto.projects.check.rules.judging import judge
from tests.projects.check import broken_clients, broken_servers, fragile_clients
from tests.projects.check.broken_servers import REFERENCE, SERVER, with_announcements, with_further_act
from tests.projects.check.recordings import act, asked, each, judged, mapped, with_act, without_acts
from tests.projects.check.specimens import KINDS

CLIENT = broken_clients.GOOD


def without_reply_in(name):
    chosen = act(SERVER, name)
    return mapped(SERVER, lambda one: msgspec.structs.replace(one, evidence=one.evidence[:1]) if one is chosen else one)


def bot_that_hops():
    bot = CheckerAction(time=0.0, name="bot", details={"channels": "a,b", "burst": "10"})
    posts = [asked(1 + n, "publish", user="ana", channel="ab"[n % 2], message="oi") for n in range(9)]
    return ProgramRecord(
        (bot, *posts, CheckerAction(time=20.0, name="bot watched", details={"since": "0", "ended": ""}))
    )


def client_without_channels():
    user = body_of(CLIENT.messages("broker", sent=True)[0]).data["user"]
    return mapped(CLIENT, lambda one: None if isinstance(one, Subscribed) and one.topic != user else one)


OPPOSITES = {
    **fragile_clients.FRAGILE,
    **broken_servers.FRAGILE,
    **broken_clients.BROKEN,
    **broken_servers.BROKEN,
    **broken_servers.BROKEN_REFERENCES,
    "C16": bot_that_hops,
    "C17": lambda: with_further_act(CLIENT, "other replies", CLIENT.calls("broker")[0].evidence),
}
"""For each rule, the record of a program that does the opposite."""
UNSEEN = {
    "C8 refused login": lambda: each(CLIENT, lambda f: f["data"].update(status="erro"), sent=False, service="login"),
    "C9 no channel": client_without_channels,
    "S4 no reply": lambda: without_reply_in("impossible"),
    "S5 no direct message": lambda: with_further_act(SERVER, "direct refused"),
    "S8 time discarded": lambda: with_act(SERVER, "clock moved", moved="0"),
    "S8 asks only once": lambda: with_further_act(SERVER, "asked once"),
    "S8 time not moved": lambda: without_acts(SERVER, "clock moved"),
    "S9 no election request": lambda: with_act(SERVER, "election", called=""),
    "S9 winner not followed": lambda: with_act(with_announcements("a"), "election", followed="no"),
    "S9 two announced": lambda: with_act(with_announcements("ab"), "election", followed=""),
    "S10 unreadable files": lambda: with_act(SERVER, "restarted", unseen="messages"),
    "S10 no lists": lambda: with_act(SERVER, "restarted", unseen="lists"),
    "S11 unreadable files": lambda: with_act(SERVER, "spread", unseen="messages"),
    "S11 stored twice": lambda: with_act(SERVER, "spread", doubled="messages", copy="2", name="x"),
    "S13 no reply": lambda: without_acts(SERVER, "poisoned"),
    "R1 never asked again": lambda: mapped(
        REFERENCE, lambda one: None if one is REFERENCE.actions("ranked")[-1] else one
    ),
}


def result_of(rule, record):
    return {verdict.rule: verdict.result for verdict in judged(KINDS[rule[0]], record)}.get(rule)


@pytest.mark.parametrize("rule", ALL_RULES)
def test_program_that_does_the_opposite_or_nothing_is_never_ok(rule):
    assert result_of(rule, OPPOSITES[rule]()) in ("wrong", "fragile")
    started = [CheckerAction(time=0.0, name=name) for name in ("started", "several")]
    assert result_of(rule, ProgramRecord(tuple(started))) != "ok"


@pytest.mark.parametrize("case", UNSEEN)
def test_behaviour_that_was_not_seen_gets_no_verdict(case):
    assert result_of(case.split()[0], UNSEEN[case]()) == "no verdict"


def test_two_coordinators_that_stop_asking_for_the_time_are_wrong():
    assert result_of("S9", with_act(with_announcements("ab"), "election", followed="no")) == "wrong"


def test_restarted_copy_whose_writes_reach_nobody_is_wrong():
    last = SERVER.actions("spread")[-1]
    lost = msgspec.structs.replace(last, details=last.details | {"missing": "messages", "copy": "1", "name": "x"})
    assert (last.details["writer"], result_of("S11", mapped(SERVER, lambda one: lost if one is last else one))) == (
        "3",
        "wrong",
    )


def test_only_shows_the_failed_prerequisite():
    record = with_further_act(
        SERVER, "rejected", SERVER.calls("broker", asked_by_program=False)[0].evidence, service="login", said="no"
    )
    verdicts = judge(RULES["server"], record, read_edition("2025"), ["S6"])
    assert [(one.rule, one.result) for one in verdicts] == [
        ("S2", "wrong"),
        ("S5", "not reached"),
        ("S6", "not reached"),
    ]


def test_reply_to_a_checked_program_has_only_the_assignments_fields():
    data = {"status": "sucesso", "timestamp": 1.0, "clock": 7}
    ours = {"service": "login", "data": {**data, "user": "ana", "index": 3}, "timestamp": 1.0, "clock": 7}
    assert msgpack.unpackb(without_extras(msgpack.packb(ours))) == {"service": "login", "data": data}


@pytest.mark.parametrize(
    ("files", "count"), [([b"x x"], 2), ([b"x x", b"x"], 1), ([b"x\0x"], 1)], ids=["twice", "and a log", "database"]
)
def test_message_is_stored_twice_only_if_every_text_file_repeats_it(tmp_path, files, count):
    for number, raw in enumerate(files):
        (tmp_path / str(number)).write_bytes(raw)
    assert stored_count(tmp_path, "x") == count
