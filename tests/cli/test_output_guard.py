"""No output flag of any command replaces an input or a submission."""

import re
from pathlib import Path

import pytest

from coreto.cli.output_guard import check_outputs
from coreto.cli.parser import parse
from coreto.cli.statuses import CommandError
from coreto.projects.check.reports.tables import folder_csv
from coreto.texts import speaking
from tests.cli.outputs import EARLIER_REPORTS, flags_by_command


def input_of(flags):
    """Return the flag or positional argument by which a command reads a file, if any."""
    readers = [flag for flag in flags if re.search("FILE|FOLDER|COMMAND", flag.settings.get("metavar") or "")]
    return next((flag for flag in readers if flag.name == "--script" or not flag.name.startswith("--")), None)


OUTPUTS = [(words, flag, input_of(flags)) for words, flags in flags_by_command() for flag in flags if flag.writes]
REPORTS = [case for case in OUTPUTS if case[1].writes in EARLIER_REPORTS]
READING = [case for case in OUTPUTS if case[2]]


def label(value):
    return " ".join(value) if isinstance(value, list) else getattr(value, "name", None)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("work/ana").mkdir(parents=True)


def is_refused(words, flag, output, reader, source="work"):
    reading = [reader.name, source] if reader.name.startswith("--") else [source]
    options = parse([*words, *(["page"] if words == ["export"] else []), *reading, flag.name, output])
    try:
        check_outputs(options)
    except CommandError as error:
        return "would overwrite" in str(error)
    return False


def test_every_output_file_flag_has_overwrite_protection():
    flags = [flag for _words, flags in flags_by_command() for flag in flags if flag.settings.get("metavar") == "FILE"]
    readers = {"--script", "--proto", "--file", "--weights", "--replay"}
    assert {flag.name for flag in flags if flag.name.startswith("--") and not flag.writes} == readers


@pytest.mark.parametrize(("words", "flag", "reader"), READING, ids=label)
def test_output_path_that_is_a_hard_link_to_an_input_file_is_refused(words, flag, reader):
    Path("input").write_text(EARLIER_REPORTS.get(flag.writes, "text"), "utf-8")
    Path(f"same.{flag.writes}").hardlink_to("input")
    assert is_refused(words, flag, f"work/../same.{flag.writes}", reader, "input")


@pytest.mark.parametrize(("words", "flag", "reader"), REPORTS, ids=label)
def test_report_output_does_not_overwrite_submissions_or_unrelated_files(words, flag, reader):
    kind = flag.writes
    submissions = ["a.zip", "a.tar.gz", "ana.pdf", "check.toml", f"work/ana/data.{kind}"]
    files = dict.fromkeys([*submissions, f"stale.{kind}"], "text") | {"work/ana/__init__.py": "", "empty": ""}
    files |= dict.fromkeys(["earlier.txt", f"work/earlier.{kind}"], EARLIER_REPORTS[kind])
    for name, text in files.items():
        Path(name).write_text(text, "utf-8")
    refused = [name for name in [*files, "new.txt"] if is_refused(words, flag, name, reader)]
    assert refused == [*submissions, f"stale.{kind}", "work/ana/__init__.py"]


def test_two_output_flags_with_the_same_path_are_refused():
    with pytest.raises(CommandError, match="--junit and --csv name the same file"):
        check_outputs(parse(["simulate", "work", "--csv", "out", "--junit", "./out"]))


@pytest.mark.parametrize("lang", ["en", "pt"])
@pytest.mark.parametrize("excel", [False, True])
def test_table_replaces_an_earlier_one_but_no_gradebook(lang, excel):
    with speaking(lang):
        ours = folder_csv([], {}, excel=excel)
    with_own_column = ours.rstrip() + (";" if excel else ",") + "nota final\n"
    texts = [ours, with_own_column, "grupo;parte 1;parte 2\ng1;7,5;9,0\n", "group,points\ng1,7\n", "\n\ngroup"]
    words, flag, reader = next(case for case in REPORTS if case[1].name == "--csv")
    refusals = []
    for text in texts:
        Path("notas.csv").write_text(text, "utf-8")
        refusals.append(is_refused(words, flag, "notas.csv", reader))
    assert refusals == [False, True, True, True, True]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252", "mac_roman"])
def test_table_that_a_spreadsheet_saved_in_its_own_encoding_is_replaced(encoding):
    with speaking("pt"):
        ours = folder_csv([], {}, excel=True).removeprefix("\ufeff")
    assert not ours.isascii()
    Path("notas.csv").write_text(ours, encoding)
    words, flag, reader = next(case for case in REPORTS if case[1].name == "--csv")
    assert not is_refused(words, flag, "notas.csv", reader)


def test_junit_file_of_another_tool_is_not_replaced():
    pytests = '<?xml version="1.0" encoding="utf-8"?><testsuites><testsuite name="pytest" errors="0" failures="0"'
    Path("results.xml").write_text(pytests)
    words, flag, reader = next(case for case in REPORTS if case[1].name == "--junit")
    assert is_refused(words, flag, "results.xml", reader)
