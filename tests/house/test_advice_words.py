"""Every command and flag that a sentence names exists, in both languages."""

import ast
import re
from pathlib import Path

import pytest
from babel.messages.pofile import read_po

from coreto.cli.commands import COMMANDS, flags_of
from coreto.cli.parser import HELP_FLAGS
from coreto.commands.handlers import BY_NAME, command_named
from coreto.texts.flag_advice import offering, usable_advice
from tests.support.advice import CATALOGUE


def advised_flags(sentence):
    """Those in backticks do not count: they belong to the command there."""
    return re.findall(r"(?<![\w-])--[a-z][a-z-]*", re.sub(r"`[^`]*`", "", sentence))


APP = Path(__file__).parents[2] / "app/coreto"
SHELL_COMMAND = re.compile(r"`coreto(?: ([^`]*))?`")
PROMPT_COMMAND = re.compile(r"(?:^|(?<=[ (]))/([a-z][a-z-]*)(?![\w/-]|\.\w)")
FLAGS = {command.name: flags_of(command.name) | set(HELP_FLAGS) for command in COMMANDS}
PROMPT_FLAGS = {flag for command in BY_NAME.values() for flag in advised_flags(command.usage)}
UNITS = {"s"}
"""As in "entries /s"."""


@pytest.fixture(scope="module")
def pairs():
    with CATALOGUE.open("rb") as file:
        return [(message.id, message.string) for message in read_po(file) if message.id]


def unknown_words(sentence):
    for quoted in SHELL_COMMAND.findall(sentence):
        name = next((word for word in quoted.split()[:1] if not word.startswith("-")), "up")
        if name.islower() and not name.startswith("{"):
            yield from [name] if name not in FLAGS else set(advised_flags(quoted)) - FLAGS[name]
    yield from set(advised_flags(sentence)).difference(PROMPT_FLAGS, *FLAGS.values())
    yield from (f"/{name}" for name in PROMPT_COMMAND.findall(sentence) if not (command_named(name) or name in UNITS))


def test_every_command_and_flag_mentioned_in_user_facing_text_exists(pairs):
    assert [(word, sentence) for pair in pairs for sentence in pair for word in unknown_words(sentence)] == []


def test_user_facing_text_check_detects_unknown_commands_and_flags():
    sentence = "Run `coreto chat --join X` or `coreto begin`, add --sideways, or type /explode."
    assert list(unknown_words(sentence)) == ["--join", "begin", "--sideways", "/explode"]


def test_translations_mention_the_same_flags_as_the_english_text(pairs):
    def flags(sentence):
        return set(advised_flags(sentence.replace("`", " ")))

    assert [english for english, portuguese in pairs if flags(english) != flags(portuguese)] == []


def sentences_in(node):
    calls = [call for call in ast.walk(node) if isinstance(call, ast.Call) and ast.unparse(call.func) in ("_", "N_")]
    return [call.args[0].value for call in calls if isinstance(call.args[0], ast.Constant)]


def test_client_errors_that_suggest_a_flag_have_a_fallback_wording_without_it():
    """It serves many commands, which have different flags."""
    unguarded = []
    for source in (file.read_text("utf-8") for file in (APP / "client").glob("*.py")):
        tree = ast.parse(source if re.search(r" --[a-z]", source) else "")
        choices = [call for call in ast.walk(tree) if isinstance(call, ast.Call)]
        choices = [call for call in choices if ast.unparse(call.func) == "usable_advice"]
        guarded = {
            sentence
            for call in choices
            for sentence in sentences_in(call.args[0])
            if set(advised_flags(sentence)) == set(ast.literal_eval(call.keywords[0].value))
        }
        unguarded += [
            sentence for sentence in sentences_in(tree) if advised_flags(sentence) and sentence not in guarded
        ]
    assert unguarded == []


@pytest.mark.parametrize(("command", "shown"), [("admin", "Add --join CODE."), ("chat", "Ask `coreto key --json`.")])
def test_error_advice_suggests_only_flags_that_the_running_command_accepts(command, shown):
    with offering(flags_of(command)):
        assert usable_advice("Add --join CODE.", "Ask `coreto key --json`.", needs=("--join",)) == shown
