"""The flags of every command, and the smallest report of each kind."""

from coreto.cli.commands import COMMANDS, Flag
from coreto.projects.check.reports.autograders import Suite, gradescope_json, junit_xml
from coreto.projects.check.reports.tables import folder_csv
from coreto.texts.html_page import html_start

EARLIER_REPORTS = {
    "csv": folder_csv([], {}, excel=True),
    "xml": junit_xml([]),
    "json": gradescope_json(Suite("g", "", []), {}, ""),
    "html": html_start("g", ""),
}


def flags_by_command():
    for command in COMMANDS:
        for each in command.actions or [command]:
            items = [flag for item in each.flags for flag in ([item] if isinstance(item, Flag) else item)]
            yield list(dict.fromkeys([command.name, each.name])), items
