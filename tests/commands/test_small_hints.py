"""The prompt explains what would otherwise look like a mistake."""

import itertools
import sys
from pathlib import Path

import pytest

from coreto.client.chat import NO_REFERENCE
from coreto.client.errors import UnreachableError
from coreto.commands.cluster.notices import Notices
from coreto.commands.cluster.scenario_player import ScenarioPlayer
from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.execute import execute
from coreto.commands.interpreter.parse import parse
from coreto.commands.names.protection import offer_protection
from coreto.commands.session import ChatSession, Mode
from coreto.journal.events import RoleChanged
from tests.support.explanations import why_coordinator
from tests.support.observations import viewed

SAME = "epoch 2.s3 comes after epoch 2.s2"


@pytest.mark.parametrize(("number", "count"), [(2, 1), (3, 0)])
def test_notice_about_two_coordinators_sharing_an_epoch_number_appears_once(number, count):
    views = [
        viewed(coordinator="s2", epoch=2),
        viewed(["s1"], epoch=2, no_quorum=True),
        *[viewed(epoch=number)] * 3,
    ]
    notices = Notices()
    for before, now in itertools.pairwise(views):
        notices.compare(before, now, is_reported=True)
    assert " ".join(notices.take_news()).count(SAME) == count


def test_why_command_explains_two_coordinators_sharing_an_epoch_number():
    events = [
        RoleChanged(
            role="server", name=name, state="coordinator", epoch=2, epoch_id=name, reason="established", time=time
        )
        for time, name in enumerate(("s2", "s3"), 1)
    ]
    assert SAME in why_coordinator(events)[0]


def test_clear_command_suggests_ctrl_l():
    with pytest.raises(UsageError, match="Ctrl-L"):
        parse("/clear")


def test_why_command_without_arguments_explains_the_coordinator_election(session):
    assert execute(session, "/why") == execute(session, "/why coordinator")


def test_tour_suggests_a_working_executable_path_if_coreto_is_not_on_the_path(session, monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.chdir(Path(sys.prefix).parent)
    program = execute(session, "/tour").footer.split("`")[1].split()[0]
    assert Path(program).is_file()


def test_scenario_player_announces_the_commands_that_it_runs():
    lesson, cluster = (
        ScenarioPlayer("coordinator-killed"),
        viewed(),
    )
    lesson.next_part(cluster)
    step = lesson.next_part(cluster)
    assert (step.commands, step.sentences[0]) == (("/kill s3",), "The scenario now types this for you: /kill s3")


def test_unreachable_reference_error_suggests_the_why_command_instead_of_a_flag(session, chat, monkeypatch):
    def servers():
        raise UnreachableError("give its address with --reference", rule=NO_REFERENCE)

    monkeypatch.setattr(chat, "servers", servers)
    with pytest.raises(UnreachableError, match="/why down reference"):
        execute(session, "/servers")


def test_prompt_reports_that_the_cluster_was_stopped_in_its_own_terminal(session, chat, control, monkeypatch):
    monkeypatch.setattr(control, "is_running", lambda: False)
    chat.alive = ()
    assert session.check_cluster().problem.startswith("the cluster has stopped in the terminal where it was running")


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        *((line, "needs `coreto up`") for line in ("/invite", "/invite server", "/page", "/kill s1", "/heal")),
        ("/faults", "needs the journal"),
        ("/up", "start the cluster with `coreto up`"),
    ],
)
def test_chat_only_prompt_explains_why_a_command_is_unavailable(chat, line, cause):
    with pytest.raises(ChatError, match=cause):
        execute(ChatSession(chat), line)


@pytest.mark.parametrize("word", ["help", "quit", "Sair"])
def test_command_without_its_slash_is_sent_only_when_typed_twice(session, chat, word):
    session.mode = Mode.LINE_MODE
    for line in ("/login ana", "/join geral"):
        execute(session, line)
    assert f"/{word.lower()}" in str(execute(session, word))
    assert not chat.rooms["geral"]
    execute(session, word)
    assert [row.message for row in chat.rooms["geral"]] == [word]


def test_protect_command_answers_the_name_protection_prompt_and_resumes_the_deferred_command(session, chat):
    execute(session, "/login ana")
    session.mode = Mode.LINE_MODE
    assert offer_protection(session, postponed="/invite")
    execute(session, "/protect")
    assert (chat.protected_names(), session.notices.take_news(), list(session.queued_commands)) == (
        ["ana"],
        [],
        ["/invite"],
    )
