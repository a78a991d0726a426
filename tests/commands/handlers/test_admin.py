"""The course's admin tool and its bots at the prompt. Their effects are observed in `tests/faults/effects`."""

import pytest
from msgspec.structs import replace

from coreto.client.errors import UnreachableError
from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession
from coreto.faults.active import FaultsInForce, RoleState
from coreto.faults.links import Partition
from coreto.faults.roles import SlowDisk
from coreto.launcher.admin.requests import Bots
from tests.support.observations import observed


@pytest.mark.parametrize(
    ("line", "reason"),
    [("/hold-election", "Only the teacher"), ("/announce s1", "Only the teacher"), ("/bots 2", "needs `coreto up`")],
)
def test_student_cannot_change_the_cluster(chat, line, reason):
    with pytest.raises(ChatError, match=reason):
        execute(ChatSession(chat), line)


def test_student_can_read_the_clocks(chat):
    assert execute(ChatSession(chat), "/poll-clock").rows


@pytest.mark.parametrize("count", ["51", "-1", "two", "²"])
def test_error_for_an_invalid_bot_count_states_the_allowed_range(session, control, count):
    with pytest.raises(UsageError, match="from 0 to 50"):
        execute(session, f"/bots {count}")
    assert not control.asked


def test_bots_can_be_stopped_while_no_server_answers(session, chat, control):
    chat.failure = UnreachableError("Nobody answers.", "silence")
    execute(session, "/bots 0")
    assert control.asked == [Bots(0)]


def test_announce_command_fails_while_the_proxy_is_paused(session, control):
    control.telling = FaultsInForce((RoleState("proxy", "paused"),), ())
    with pytest.raises(ChatError, match="nothing was announced"):
        execute(session, "/announce s1")


@pytest.mark.parametrize("role", ["proxy", "reference"])
def test_status_reports_a_role_that_is_cut_off_from_the_servers(session, chat, monkeypatch, role):
    seen = observed(reaches_proxy=False) if role == "proxy" else replace(observed(), listed=())
    result = replace(chat.check_cluster(), observations=seen)
    monkeypatch.setattr(chat, "check_cluster", lambda *_arguments, **_options: result)
    assert f"The {role} is cut off from s1, s2, s3" in execute(session, "/status").title


def test_partition_is_followed_by_a_notice_listing_who_is_cut_off(session, chat, control, monkeypatch):
    result = replace(chat.check_cluster(), observations=observed())
    monkeypatch.setattr(chat, "check_cluster", lambda *_arguments, **_options: result)
    session.check_cluster()
    roles = tuple(RoleState(name) for name in ("s1", "s2", "s3"))
    control.telling = FaultsInForce(roles, Partition.read("s1 | s2,s3"))
    execute(session, "/partition s1 | s2,s3")
    assert session.notices.take_news() == ["s1 is cut off: it has no contact with the coordinator."]


def test_heal_command_lists_the_roles_that_still_have_faults(session, control):
    control.telling = FaultsInForce((RoleState("s1", faults=(SlowDisk("s1", 0.05),)),), ())
    assert "still active on s1" in execute(session, "/heal").text


def test_resuming_a_running_server_says_that_it_was_not_paused(session):
    assert "s1 was not paused" in execute(session, "/resume s1").text


def test_bots_command_suggests_joining_a_channel_only_if_the_user_is_not_in_it(session, control, monkeypatch):
    monkeypatch.setattr(control, "ask", lambda _request: {"bots": ["bot1"]})
    assert "/join geral" in execute(session, "/bots").text
    session.open_conversation = "geral"
    assert "geral, redes, lab. To stop them" in execute(session, "/bots").text


def test_bots_whose_messages_fail_are_named_with_the_reason(session, control, monkeypatch):
    monkeypatch.setattr(control, "ask", lambda _request: {"bots": ["bot1", "bot2"], "failures": {"bot2": "Closed."}})
    assert "Messages from bot2 are failing. Closed." in execute(session, "/bots").text


def test_killing_the_coordinator_is_suggested_only_if_a_majority_would_remain(session, chat):
    assert "/kill coordinator" in execute(session, "/hold-election").footer
    chat.alive = ["s2", "s3"]
    footer = execute(session, "/hold-election").footer
    assert "/kill" not in footer
    assert "may be unable to elect a new one" in footer


def test_coordinator_alias_resolves_to_the_current_coordinator(session):
    assert "s3" in execute(session, "/announce coordinator").text


@pytest.mark.parametrize("line", ["/announce s1", "/bots 2", "/hold-election"])
def test_replaced_first_machine_refuses_the_commands_of_the_teacher(session, control, monkeypatch, line):
    monkeypatch.setattr(control, "info", lambda: {"successor": {"broker": "tcp://10.0.0.9:5555"}})
    with pytest.raises(ChatError, match=r"10\.0\.0\.9 has replaced this machine"):
        execute(session, line)
