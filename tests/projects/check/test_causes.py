"""A verdict's cause and fix say only what the record shows."""

import pytest

from coreto.projects.check.program_record import CheckerAction, Exited, ProgramRecord, topic_of
from coreto.projects.check.programs.operators import request_loop
from tests.projects.check.broken_servers import SERVER, without
from tests.projects.check.recordings import act, asked, judged, with_act, without_acts


def verdict_of(rule, record):
    return next(verdict for verdict in judged("server", record) if verdict.rule == rule)


def test_server_without_a_loop_is_recognised_even_if_its_exit_is_recorded_before_its_reply():
    first, second = SERVER.calls("broker", asked_by_program=False)[:2]
    exited = Exited(time=0.0, program=first.request.program, reason="status 0")
    record = ProgramRecord((first.request, exited, first.reply, second.request, second.reply, exited))
    assert "exits after each reply" in verdict_of("S1", record).cause


def test_lost_publications_are_not_said_to_lack_their_text():
    tokens = act(SERVER, "published").details["tokens"].encode().split(b",")
    record = without(SERVER, lambda one: one.hop == "proxy" and any(token in one.frames[-1] for token in tokens))
    verdict = verdict_of("S5", record)
    assert "accepted, but not published" in verdict.cause
    assert "open once" in verdict.fix


@pytest.mark.parametrize(
    ("saved", "fix"), [("", "flush it"), ("messages", "a later write replace it"), ("users,messages", "load it")]
)
def test_fix_for_a_lost_user_depends_on_what_was_in_the_files(saved, fix):
    assert fix in verdict_of("S10", with_act(SERVER, "restarted", lost="users", saved=saved)).fix


@pytest.mark.parametrize(
    ("writer", "missing", "fix"),
    [
        ("1", "channels", "send every write to the other servers"),
        ("1", "messages", "have every server receive each message, and save it in its own files"),
        ("3", "channels", ""),
    ],
)
def test_fix_for_replication_depends_on_what_did_arrive(writer, missing, fix):
    verdict = verdict_of("S11", with_act(SERVER, "spread", writer=writer, missing=missing, copy="2", name="x"))
    assert (verdict.result, verdict.fix) == ("wrong", fix)


def test_server_that_knows_no_coordinator_is_not_told_to_ask_it():
    record = with_act(without_acts(SERVER, "clock moved"), "time exchanged", how="")
    assert "'clock' request" in verdict_of("S8", record).fix
    verdict = verdict_of("S8", without(record, lambda one: one.hop == "proxy" and topic_of(one) == "servers"))
    assert (verdict.result, verdict.fix) == ("wrong", "")


def test_client_that_only_repeats_requests_is_told_which():
    requests = (asked(1, "login"), *(asked(2 + n, ("channels", "channel")[n % 2]) for n in range(200)))
    assert "201 requests and no message. It keeps repeating 'channel', 'channels'." in request_loop(
        ProgramRecord(requests)
    )
    assert not request_loop(ProgramRecord((*requests, asked(300, "publish"))))
    assert not request_loop(ProgramRecord((*requests, CheckerAction(time=300.0, name="started"))))
