"""Which arguments the command line accepts, and its usage errors."""

import json
import re

import pytest

from coreto.cli.parser import build, language_flag, parse
from coreto.texts import activate


@pytest.fixture(autouse=True)
def plain(monkeypatch):
    """Remove settings of the developer's environment."""
    monkeypatch.delenv("CORETO_DATA", raising=False)
    monkeypatch.delenv("CORETO_LANG", raising=False)


def refusal(capsys, *arguments):
    """Return the sentence with which arguments are refused."""
    with pytest.raises(SystemExit) as caught:
        parse(list(arguments))
    said = capsys.readouterr()
    assert caught.value.code == 2
    assert said.out == ""
    assert said.err.count("\n") == 1, "one sentence, one line"
    assert said.err.startswith("coreto")
    return said.err


def help_of(capsys, *arguments):
    with pytest.raises(SystemExit) as caught:
        parse([*arguments, "--help"])
    assert caught.value.code == 0
    said = capsys.readouterr()
    assert said.err == ""
    return said.out


@pytest.mark.parametrize("arguments", [[], ["up"], ["--servers", "3"], ["up", "--servers=3"]])
def test_up_command_is_chosen_if_no_command_is_given(arguments):
    options = parse(arguments)
    assert options.command == "up"
    assert (options.servers, options.bots, options.transport, options.listen) == (3, 0, "both", "127.0.0.1")
    assert (options.base_port, options.data, options.ephemeral) == (5555, None, False)
    assert (options.no_repl, options.ready_json, options.script) == (False, False, None)


@pytest.mark.parametrize(
    ("words", "command", "name", "value"),
    [
        ("--lang en status --json", "status", "lang", "en"),
        ("--json status", "status", "json", True),
        ("--lang=pt bench publish", "bench", "work", "publish"),
        ("--user status", "up", "user", "status"),
        ("--ephemeral --user ana", "up", "ephemeral", True),
    ],
)
def test_flags_are_accepted_before_the_command(words, command, name, value):
    options = vars(parse(words.split()))
    assert (options["command"], options[name]) == (command, value)


def test_every_flag_of_coreto_up_is_parsed():
    flags = "--servers 5 --bots 2 --transport tcp --base-port 6000 --data d --no-repl --ready-json --script s --lang pt"
    options = parse(["up", *flags.split()])
    assert (options.servers, options.bots, options.transport, options.base_port) == (5, 2, "tcp", 6000)
    assert (options.data, options.no_repl, options.ready_json, options.script) == ("d", True, True, "s")


@pytest.mark.parametrize(
    ("arguments", "word"),
    [
        (["--no-such-flag"], "--no-such-flag"),
        (["dance"], "dance"),
        (["--lang", "en", "stauts"], "did you mean 'status'?"),
        (["up", "--servers"], "--servers"),
        (["up", "--servers", "0"], "--servers"),
        (["up", "--servers", "10"], "--servers"),
        (["up", "--servers", "-1"], "--servers"),
        (["up", "--servers", "²"], "--servers"),
        (["up", "--servers", "three"], "three"),
        (["up", "--base-port", "80"], "--base-port"),
        (["up", "--base-port", "65535"], "--base-port"),
        (["up", "--transport", "smoke"], "smoke"),
        (["up", "--bots", "x"], "--bots"),
        (["up", "--data", "d", "--ephemeral"], "--ephemeral"),
        (["up", "--lang", "fr"], "fr"),
        (["simulate", "--seeds", "9-1"], "9-1"),
        (["simulate", "--seeds", "1-"], "1-"),
        (["simulate", "--seeds", "a-b"], "a-b"),
        (["simulate", "--jobs", "0"], "--jobs"),
        (["schema", "extra"], "extra"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else "",
)
def test_usage_error_is_one_sentence_that_names_the_wrong_flag(capsys, arguments, word):
    assert word in refusal(capsys, *arguments)


@pytest.mark.parametrize("command", ["up", "reset", "recover", "backup copy", "key", "exec status", "reference"])
def test_empty_folder_name_is_refused(capsys, monkeypatch, command):
    assert "--data: the value is empty" in refusal(capsys, *command.split(), "--data", "")
    monkeypatch.setenv("CORETO_DATA", "")
    assert "CORETO_DATA: the value is empty" in refusal(capsys, *command.split())


@pytest.mark.parametrize(
    ("text", "seeds"), [("0-99", (0, 99)), ("7", (7, 7)), ("3-3", (3, 3)), (str(2**128), (2**128, 2**128))]
)
def test_seeds_can_be_given_as_a_number_or_a_range(text, seeds):
    assert parse(["simulate", "--seeds", text]).seeds == seeds


@pytest.mark.parametrize("text", ["²", "0-²", "0-" + "9" * 5000], ids=lambda text: text[:5])
def test_malformed_or_overlong_seed_number_is_refused_with_an_example(capsys, text):
    assert "as a range: try 0-99" in refusal(capsys, "simulate", "--seeds", text)


def test_usage_error_is_translated_into_portuguese(capsys):
    activate("pt")
    assert "número" in refusal(capsys, "up", "--servers", "0")


@pytest.mark.parametrize("arguments", [[], ["up"], ["schema"], ["simulate"]], ids=" ".join)
def test_help_is_printed_in_both_languages(capsys, arguments):
    english = help_of(capsys, *arguments)
    activate("pt")
    portuguese = help_of(capsys, *arguments)
    assert english.startswith("usage: coreto")
    assert "--help" in portuguese
    assert arguments == ["schema"] or english != portuguese


def test_help_lists_the_commands(capsys):
    helped = help_of(capsys)
    for command in ("up", "learn", "tap", "check"):
        assert f"\n  {command} " in helped


@pytest.mark.parametrize(
    ("arguments", "language"),
    [
        ([], None),
        (["--lang", "pt"], "pt"),
        (["up", "--lang=en"], "en"),
        (["--lang"], None),
        (["up", "--servers", "3", "--lang", "pt", "--help"], "pt"),
    ],
)
def test_language_flag_is_read_before_the_other_arguments_are_parsed(arguments, language):
    assert language_flag(arguments) == language


def test_usage_error_is_json_if_json_was_requested(capsys):
    with pytest.raises(SystemExit) as caught:
        parse(["admin", "list", "--no-such-flag", "--json"])
    assert caught.value.code == 2
    assert "--no-such-flag" in json.loads(capsys.readouterr().out)["error"]


PRINT_NO_DATA = {"broker", "help", "open", "proxy", "pub", "reference", "server", "view"}
"""Commands without --json: those that run a role, and those whose output is only for people."""
ALWAYS_FOR_PROGRAMS = {"schema", "completion", "export"}
"""These print data in a format of their own: JSON, a shell script, or another program's format."""


def test_every_command_that_prints_data_has_a_json_flag():
    commands = build()[1]
    without = {name for name, command in commands.items() if not re.search(r"--json(?!-)", command.format_help())}
    assert without == PRINT_NO_DATA | ALWAYS_FOR_PROGRAMS


@pytest.mark.parametrize(
    ("words", "name", "value"),
    [
        ("up –servers 4", "servers", 4),
        ("—servers=4", "servers", 4),
        ("\u200bup --servers “4”", "servers", 4),
        ("chat –user “bia souza”", "user", "bia souza"),
        ("admin list –json", "json", True),
        ("pub geral “oi gente”", "text", "oi gente"),
        ("pub geral –oi", "text", "–oi"),
        ("exec message “bia souza” oi", "line", ["message", "bia souza", "oi"]),
    ],
)
def test_arguments_pasted_from_a_document_are_repaired(words, name, value):
    assert getattr(parse(words.split(" ")), name) == value
