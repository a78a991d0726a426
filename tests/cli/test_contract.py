"""Rules that every command of the command line follows."""

import json
import re

import pytest

from coreto.cli.parser import parse
from coreto.texts import LANGUAGES, activate
from tests.support.in_process import run_here
from tests.support.shell_commands import EXAMPLES, commands

pytestmark = pytest.mark.processes

every_command = pytest.mark.parametrize("path", EXAMPLES)


@pytest.fixture(scope="module")
def told():
    """Language → words of a command → its help, and what may follow it."""
    try:
        return {language: known(language) for language in LANGUAGES}
    finally:
        activate("en")


def known(language):
    activate(language)
    return {path: (text, level) for path, text, level in commands()}


def test_every_command_has_one_example(told):
    assert set(told["en"]) == set(EXAMPLES)


@every_command
def test_command_has_help_in_both_languages(path, told):
    (english, here), (portuguese, there) = (told[language][path] for language in ("en", "pt"))
    assert english
    assert portuguese
    assert english != portuguese
    for one, other in zip(here.flags, there.flags, strict=True):
        assert one.name == other.name
        assert one.help
        assert other.help


@every_command
def test_help_lists_at_most_twelve_flags_under_one_heading(path, capsys):
    with pytest.raises(SystemExit):
        parse([*path.split(), "--help"])
    sections = capsys.readouterr().out.split("\n\n")
    assert 0 < max(len(re.findall(r"^  -", section, re.MULTILINE)) for section in sections) <= 12


@every_command
def test_parser_accepts_the_example_of_every_command(path):
    assert callable(parse(EXAMPLES[path].typed.split()).run)


@every_command
def test_command_has_a_json_flag_if_it_prints_data(path, told):
    flags = {flag.name for flag in told["en"][path][1].flags}
    assert ("--json" in flags) == EXAMPLES[path].data
    assert "--lang" in flags


@every_command
@pytest.mark.parametrize("as_data", [False, True])
def test_usage_error_is_one_sentence_that_refers_to_the_help(path, as_data, capsys):
    with pytest.raises(SystemExit) as caught:
        parse([*path.split(), "--nonsense", *(["--json"] if as_data else [])])
    assert caught.value.code == 2
    printed = capsys.readouterr()
    if as_data:
        assert json.loads(printed.out)["status"] == 2
    else:
        assert printed.out == ""
        assert "--help" in printed.err


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish", "powershell"])
def test_shell_completion_offers_every_command(shell):
    script = run_here("completion", shell).stdout
    for path in EXAMPLES:
        assert path.split()[-1] in script
