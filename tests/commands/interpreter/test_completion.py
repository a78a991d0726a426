"""What is suggested while a line is typed."""

import pytest

from coreto.commands.chat.known_names import KnownNames
from coreto.commands.handlers import BY_NAME
from coreto.commands.interpreter.command_definition import Argument, PromptCommand
from coreto.commands.interpreter.completion import is_offered, suggest
from coreto.output.results import Leave

KNOWN = KnownNames(
    users=("bia", "Bruno", "ana maria", "evil\u202ename", "b\x1b[2J", 'b"x'),
    channels=("geral", "go", "festa"),
    joined=("festa", "@bia"),
    roles=("s1", "broker"),
)


@pytest.mark.parametrize(
    ("typed", "inserted"),
    [
        ("/CH", ["/channels", "/channel"]),
        ("/ch", ["/channels", "/channel"]),
        ("/QUI", ["/quit"]),
        ("/zzz", []),
        ("", []),
        ("b", []),
        ("//ch", []),
        ("/msg b", ["bia", "Bruno"]),
        ("/message ana", ['"ana maria"']),
        ("/message evil", []),
        ("/join ", ["festa", "@bia", "geral", "go", "@Bruno", '@"ana maria"']),
        ("/channel ", ["festa", "geral", "go"]),
        ("/join g", ["geral", "go"]),
        ("/history @b", ["@bia", "@Bruno"]),
        ("/history @an", ['@"ana maria"']),
        ("/history geral ", []),
        ("/help pub", ["publish"]),
        ("/publish geral b", []),
        ("/publish geral oi @b", ["@bia", "@Bruno"]),
        ("oi @br", ["@Bruno"]),
        ("oi @evil", []),
        ("oi bi", ["bia"]),
        ("/why ", ["coordinator", "down", "order", "clock", "last"]),
        ("/why down ", ["s1", "broker"]),
        ("/why last ", []),
        ("/diagram ", ["coordinator", "kill", "message"]),
        ("/set-clock s1 ", ["now"]),
        ("/kill s1 ", ["--at"]),
        ("/kill s1 --at m", ["mid-batch"]),
        ("/restart s1 ", ["--blank-disk"]),
        ("/drop s1 s2 30% -", ["--kind"]),
        ("/drop s1 s2 30% --kind app", ["append"]),
        ("/help clu", ["cluster"]),
        ("/show ", ["time", "lamport", "all", "bell"]),
        ("/show time o", ["on", "off"]),
        ("/quit a", []),
        ("/users b", []),
        ("/nothing b", []),
        ('/msg "ana maria" b', []),
    ],
)
def test_completion_suggests_names_that_match_the_typed_text(typed, inserted):
    assert [suggestion.insert for suggestion in suggest(typed, KNOWN)] == inserted


def test_a_suggestion_replaces_the_word_being_typed():
    (suggestion,) = suggest("/history @bi", KNOWN)
    assert suggestion.replaces == len("@bi")


def test_commands_are_suggested_with_their_help():
    (suggestion,) = suggest("/logi", KNOWN)
    assert suggestion.note == "log in with this name"


def test_server_names_are_suggested_for_commands_that_take_a_server(monkeypatch):
    row = PromptCommand(
        "kill", "end a server", "/kill s1", lambda *_: Leave(), (Argument("server", "server", "SERVER"),)
    )
    monkeypatch.setitem(BY_NAME, "kill", row)
    found = suggest("/kill s", KNOWN, ("s1", "s2", "x"))
    assert [suggestion.insert for suggestion in found] == ["s1", "s2"]


def test_only_the_word_after_the_last_comma_of_a_list_is_completed(monkeypatch):
    groups = Argument("groups", "server", "A | B,C", rest=True)
    monkeypatch.setitem(BY_NAME, "cut", PromptCommand("cut", "cut", "/cut s1 | s2", lambda *_: Leave(), (groups,)))
    (found,) = suggest("/cut s1 | s2,x", KNOWN, ("s1", "s2", "x3"))
    assert (found.insert, found.replaces) == ("x3", 1)


@pytest.mark.parametrize(
    ("typed", "offered"), [("/jo", True), ("oi @b", True), ("oi bia", False), ("//x", False), ("", False)]
)
def test_suggestions_appear_while_typing_only_for_commands_and_mentions(typed, offered):
    assert is_offered(typed) is offered
