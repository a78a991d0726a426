"""How a report is written: for a person, and for programs."""

import json
from xml.etree import ElementTree

import msgspec
import pytest
from msgspec.structs import replace

from coreto.journal.traffic_events import Sent
from coreto.output.line_wrapping import fit_line
from coreto.output.spreadsheet import table_csv
from coreto.projects.check.classes.grades import Grade, grade_of
from coreto.projects.check.programs.report import CheckReport
from coreto.projects.check.reports.drawing import events_of, picture_of_verdict
from coreto.projects.check.reports.formats import (
    FormatError,
    gradescope,
    junit,
    read_weights,
    report_data,
)
from coreto.projects.check.reports.pages import report_page
from coreto.projects.check.reports.text_report import report_lines
from coreto.texts import LANGUAGES, speaking
from coreto.texts.toml_file import TomlError
from tests.projects.check.broken_clients import BROKEN
from tests.projects.check.recordings import good, judged
from tests.support.widths import COLUMNS, too_wide


@pytest.fixture(scope="module")
def report():
    """The report on a client whose clock does not follow replies."""
    exchange = BROKEN["C6"]()
    command = "coreto check client -- node client.js {user}"
    verdicts = judged("client", exchange)
    return CheckReport(
        "client", 7, verdicts, exchange, restrictions=("512 MiB",), seconds=11.0, start_time=1.7e9, command=command
    )


def test_report_of_a_broken_rule_contains_an_explanation_and_the_command_to_retry(report):
    lines = list(report_lines(report, "check-7.jsonl"))
    assert lines[0].startswith("✗ C6  Your clock value is not greater than that of the last reply received.")
    assert lines[0].endswith("part 4: clocks, reference and election")
    assert "must be at least" in lines[1]
    assert lines[2].startswith("      Assignment 2025, part 4: ")
    assert "      Retry: coreto check client --only C6 --seed 7 -- node client.js {user}" in lines
    assert lines[-3:] == [
        "15 ok, 1 wrong (C6). 11 s.",
        "Limits during the check: 512 MiB.",
        "See: coreto open check-7.jsonl",
    ]


@pytest.mark.parametrize("language", LANGUAGES)
def test_report_fits_a_terminal_and_keeps_its_command_in_one_line(report, language):
    with speaking(language):
        lines = [part for line in report_lines(report, is_narrow=True) for part in fit_line(line, COLUMNS)]
    assert too_wide(lines) == []
    assert any(line.startswith("      (part") for line in lines)
    assert any(line.endswith("coreto check client --only C6 --seed 7 -- node client.js {user}") for line in lines)


def test_hex_dump_in_a_report_shows_each_character_below_its_byte(report):
    lines = list(report_lines(report))
    place = next(number for number, line in enumerate(lines, 1) if "<- here" in line)
    assert "a5 63 6c 6f 63 6b" in lines[place]
    assert lines[place + 1].split() == list("clock")
    assert lines[place + 1].index("c") == lines[place].index("63 6c")


def test_json_report_contains_the_sent_and_received_messages(report):
    row = next(row for row in report_data(report)["rules"] if row["rule"] == "C6")
    assert (row["passed"], [message["way"] for message in row["messages"]]) == (False, ["got", "sent"])
    assert row["messages"][1]["decoded"]["data"]["clock"] < row["messages"][0]["decoded"]["data"]["clock"]
    json.dumps(report_data(report))


def test_junit_report_shows_a_broken_rule_as_a_failure(report):
    suite = ElementTree.fromstring(junit([("", report)]))[0]
    assert (suite.get("failures"), suite.get("errors"), len(suite.findall("testcase/failure"))) == ("1", "0", 1)


def test_gradescope_report_contains_no_score_if_there_is_no_verdict():
    exchange = good("client")
    silent = CheckReport("client", 1, judged("client", type(exchange)()), command="coreto check client")
    results = json.loads(gradescope(silent, {"C1": 2.0}))
    assert [("score" in test, test["max_score"]) for test in results["tests"]] == [(False, 2.0)]
    assert (results["score"], "incomplete" in results["output"]) == (0, True)


def test_undecided_rule_gives_no_final_score_and_exit_status_3(report):
    weights = {"C1": 2.0, "C6": 3.0}
    assert grade_of({"C1": "ok", "C6": "wrong", "C7": "no verdict"}, weights).points == 2
    for result in ("no verdict", "not reached"):
        grade = grade_of({"C1": "ok", "C6": result}, weights)
        assert (grade, grade.points) == (Grade(2, 5, 5, ("C6",)), None)
    broken, good_one = (
        CheckReport("client", 1, error_text="no build"),
        CheckReport("client", 1, judged("client", good("client"))),
    )
    assert [one.exit_status for one in (CheckReport("client", 1), broken, report, good_one)] == [3, 3, 1, 0]


@pytest.mark.parametrize(("result", "points"), [("ok", 3), ("fragile", 3), ("differs", 3), ("wrong", 0)])
def test_only_a_failed_rule_costs_points(report, result, points):
    assert grade_of({"C6": result}, {"C6": 3.0}).points == points
    one = replace(report, verdicts=tuple(replace(one, result=result) for one in report.verdicts if one.rule == "C6"))
    assert json.loads(gradescope(one, {"C6": 3.0}))["score"] == points


def test_junit_is_well_formed_whatever_a_program_printed():
    reports = [("a\x00<", CheckReport("client", 1, error_text='\x1b[2J "\x01" & \ud83d'))]
    suite = ElementTree.fromstring(junit(reports))[0]
    assert (suite.get("errors"), suite[0][0].get("message")) == ("1", '?[2J "?" & ?')


def test_table_cells_are_escaped_and_open_in_a_brazilian_spreadsheet():
    rows = [("=1+1", " @x", "a;\x1b", 1.5, None)]
    assert table_csv(rows) == "'=1+1,' @x,a;?,1.5,\n"
    assert table_csv(rows, excel=True) == "\ufeff'=1+1;' @x;\"a;?\";1,5;\r\n"


@pytest.mark.parametrize("text", ["", "C6 = nan", "C6 = -1", "C6 = 0", "C99 = 1", "C6 = 1\nc6 = 2", "C6 = true"])
def test_invalid_weights_are_refused(tmp_path, text):
    (tmp_path / "points.toml").write_text(text)
    with pytest.raises((FormatError, TomlError), match=r"points\.toml"):
        read_weights(str(tmp_path / "points.toml"))


def test_failure_report_includes_a_diagram_of_the_exchanged_messages(report):
    verdict = next(verdict for verdict in report.verdicts if verdict.rule == "C6")
    assert "<svg" in picture_of_verdict(verdict, report)
    assert "<svg" in report_page(report)
    sent = [event for event in events_of(report) if isinstance(event, Sent)]
    assert {event.lane for event in sent} == {"clients", "broker", "proxy"}


def test_busy_machine_is_mentioned_only_if_a_rule_did_not_pass(report):
    failed = msgspec.structs.replace(report, stalled_seconds=report.seconds)
    passed = msgspec.structs.replace(failed, verdicts=tuple(one for one in report.verdicts if one.result == "ok"))
    assert "The machine was busy" in "\n".join(report_lines(failed))
    assert "The machine was busy" not in "\n".join(report_lines(passed))
