"""What every command gets from its declaration: server names, suggestions and browser access."""

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from coreto.cli.commands import COMMANDS as SHELL_COMMANDS
from coreto.cli.operate.find_cluster import SERVER_OPTIONS
from coreto.commands.cluster.coordinator_name import resolve_roles
from coreto.commands.errors import ChatError
from coreto.commands.handlers import BY_NAME, COMMANDS, command_named
from coreto.commands.interpreter import command_definition
from coreto.commands.interpreter.command_suggestions import suggested_commands
from coreto.commands.interpreter.execute import execute
from coreto.output.results import Done, Rows
from coreto.web.chat.commands import UserCommandRequest, run_as_user
from coreto.web.server.access_keys import allows

SERVER_KINDS = ("server", "role", "roles")
WORDS = ("coordinator", "leader", "coordenador", "Líder")


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_every_server_argument_accepts_the_coordinator_aliases(command, session, monkeypatch):
    for argument in command.arguments:
        if argument.kind in SERVER_KINDS:
            echo = msgspec.structs.replace(
                command, arguments=(argument,), handler=lambda _session, **values: Done(*values.values())
            )
            monkeypatch.setitem(BY_NAME, command.name, echo)
            assert [execute(session, f"/{command.name} {word}") for word in WORDS] == [Done("s3")] * len(WORDS)
            continue
        assert argument.name not in SERVER_KINDS, "declare it as SERVER or ROLE"
        # The handler resolves a name inside a phrase, such as `down ROLE`.
        for phrase in argument.choices:
            line = f"/{command.name} {phrase}".replace("SERVER", "ROLE")
            for word in WORDS if "ROLE" in line else ():
                assert execute(session, line.replace("ROLE", word)) == execute(session, line.replace("ROLE", "s3"))


def test_every_cli_option_that_takes_a_server_name_resolves_aliases():
    runners = set()
    for command in SHELL_COMMANDS:
        items = [item for part in (command, *command.actions) for item in part.flags]
        for flag in (flag for item in items for flag in (item if isinstance(item, list) else [item])):
            if "name or rank" in flag.help:
                assert flag.name.lstrip("-") in SERVER_OPTIONS
                runners.add(command.run)
    assert runners == {"operate.admin:run_admin", "operate.members:run_members"}, "call resolve_server_options"


def test_coordinator_alias_is_not_substituted_inside_longer_names(session):
    assert (
        resolve_roles(session, "leader->s1,leader-2|lider --kind coordinator")
        == "s3->s1,leader-2|s3 --kind coordinator"
    )


def test_server_named_leader_takes_precedence_over_the_alias(session):
    session.known_names = msgspec.structs.replace(session.known_names, roles=("leader",))
    assert resolve_roles(session, "leader,coordinator") == "leader,s3"


@pytest.mark.parametrize(
    ("word", "name"),
    [("derrubar", "kill"), ("crash", "kill"), ("cortar", "partition"), ("mend", "heal"), ("marcar", "read"),
     ("hide", "ignore"), ("joim", "join"), ("hlep", "help"), ("mesage", "message"), ("essage", "message")],
)  # fmt: skip
def test_help_finds_a_command_from_a_synonym_or_typo(word, name):
    assert (command_named(word) or suggested_commands(word)[0]).name == name


@pytest.mark.parametrize("word", ["stop", "parar", "ban", "kick", "reply", "undo", "quebrar", "ping", "the"])
def test_unrelated_word_gets_no_suggestion(word):
    assert suggested_commands(word) == []


@pytest.mark.parametrize("title", ["faults", "falhas"])
def test_help_finds_a_group_by_its_title(title, session):
    result = execute(session, f"/help {title}")
    assert isinstance(result, Rows)
    assert "/kill" in str(result.rows)


def test_mute_command_suggests_class_wide_muting_only_to_the_teacher(session):
    assert "/class mute bia" in str(execute(session, "/mute bia"))
    session.control = None
    assert "/class" not in str(execute(session, "/mute rui"))


@pytest.mark.parametrize("browser", [None, "teach", "chat"])
def test_new_command_runs_in_the_web_chat_only_if_it_opts_in(browser, chat, monkeypatch):
    monkeypatch.setattr(command_definition, "register", lambda new: monkeypatch.setitem(BY_NAME, new.name, new))

    @command_definition.command("/roll NUMBER", "roll a die", "/roll 6", browser=browser)
    def _roll(session, sides):
        return Done(f"{session.require_user()} {session.require_conversation()} {sides}")

    tab: Any = SimpleNamespace(chat=chat)
    request = UserCommandRequest("/roll 1000", "geral", lang="en", user="ana")
    assert allows("teach", "roll") == (browser is not None)
    if browser == "chat":
        assert run_as_user(tab, request)["done"] == "ana geral 1000"
    else:
        with pytest.raises(ChatError, match="cannot use /roll"):
            run_as_user(tab, request)
