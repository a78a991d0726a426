"""The reference is made from today's code."""

import pytest

from coreto.cli import statuses
from coreto.cli.parser import build, flag_actions
from scripts.generating.pages.reference_page import PAGES, STATUSES, flag_rows, leaves, page


@pytest.mark.parametrize("language", PAGES)
def test_generated_command_reference_is_up_to_date(language):
    assert PAGES[language].read_text("utf-8") == page(language), "run scripts/commands"


def test_command_reference_documents_every_flag_in_the_help():
    text = PAGES["en"].read_text("utf-8")
    listed = {
        name for action in flag_actions(build()[0]) if action.help != "==SUPPRESS==" for name in action.option_strings
    }
    assert {name for name in listed if f"`{name}" not in text} == {"-h", "--version"}


def test_command_reference_documents_every_exit_status():
    assert {value for name, value in vars(statuses).items() if type(value) is int} <= set(STATUSES)


def test_command_reference_lists_each_commands_flags_in_its_section():
    text = PAGES["en"].read_text("utf-8")
    shared = text.partition("\n## Shared flags\n")[2].partition("\n#")[0]
    for path, _text, parser in leaves(build()[0], "coreto", ""):
        section = text.partition(f"### {path}\n")[2].partition("\n#")[0]
        for usage, meaning in flag_rows(parser):
            name = usage.strip("`").split()[0]
            assert meaning in section or (f"`{name}`" in section and meaning in shared), (path, usage)
