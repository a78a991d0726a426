"""The course's admin tool and its bots at the prompt. Their effects are observed in `tests/faults/effects`."""

import pytest

from coreto.client.errors import UnreachableError
from coreto.faults.active import FaultsInForce, RoleState
from coreto.launcher.admin.requests import Bots
from coreto.prompt.errors import ChatError, UsageError
from coreto.prompt.interpreter.execute import execute
from coreto.prompt.session import ChatSession


@pytest.mark.parametrize("line", ["/hold-election", "/announce s1", "/bots 2"])
def test_student_cannot_change_the_cluster(chat, line):
    with pytest.raises(ChatError, match="whoever runs the cluster"):
        execute(ChatSession(chat), line)


def test_student_can_read_the_clocks(chat):
    assert execute(ChatSession(chat), "/poll-clock").rows


@pytest.mark.parametrize("count", ["51", "-1", "two", "²"])
def test_invalid_number_of_bots_names_the_limit(session, control, count):
    with pytest.raises(UsageError, match="from 0 to 50"):
        execute(session, f"/bots {count}")
    assert not control.asked


def test_bots_can_be_stopped_while_no_server_answers(session, chat, control):
    chat.failure = UnreachableError("Nobody answers.", "silence")
    execute(session, "/bots 0")
    assert control.asked == [Bots(0)]


def test_announcement_without_the_proxy_is_refused(session, control):
    control.telling = FaultsInForce((RoleState("proxy", "paused"),), ())
    with pytest.raises(ChatError, match="nothing was announced"):
        execute(session, "/announce s1")
