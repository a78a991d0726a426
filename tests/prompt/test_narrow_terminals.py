"""What does not fit a terminal stays readable, and what people copy stays in one line."""

import pytest

from coreto.commands.handlers import BY_NAME
from coreto.commands.interpreter.command_definition import GROUPS
from coreto.output.control_characters import width
from coreto.output.render import render, render_error
from coreto.output.results import Fact, Facts
from coreto.texts import speaking


@pytest.mark.parametrize("columns", [40, 60, 80, 100])
@pytest.mark.parametrize("lang", ["en", "pt"])
@pytest.mark.parametrize("page", ["", "keys", *GROUPS])
def test_help_page_has_one_heading_and_loses_no_words(page, lang, columns):
    with speaking(lang):
        table = BY_NAME["help"].handler(None, page)
        lines = render(table, columns)
    text = " ".join(" ".join(lines).split())
    assert text.count(table.columns[1].label) == 1
    assert all(" ".join(f"{usage} {meaning}".split()) in text for usage, meaning in table.rows)
    assert all(width(line) <= columns or len(line.split()) == 1 for line in lines)


def test_command_meant_for_copying_is_not_wrapped_in_a_narrow_terminal():
    command = f"coreto server --host 10.0.0.1 --join {'A' * 60} --name NAME"
    assert render(Facts("To run", (Fact("server", "here", command, is_copied=True),)), 80)[1].endswith(command)


@pytest.mark.parametrize("columns", range(40, 80, 3))
def test_command_in_a_sentence_is_not_wrapped(columns):
    sentence = "The latest messages may be missing on the servers: run `coreto move-log --to disk` first."
    lines = render_error(ValueError(sentence), columns)
    assert any("`coreto move-log --to disk`" in line for line in lines)
    assert " ".join(lines).split() == sentence.split()
