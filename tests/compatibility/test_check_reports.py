"""The numbers of the rules, the JSON of a check, its saved record, the columns of a class and its decisions."""

import csv
import json
import shutil
import zlib
from pathlib import Path

import msgpack
import pytest

from coreto.cli import main
from coreto.projects.check.classes.decisions import read_decisions, read_row_corrections
from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.programs.report import ALL_RULES, CheckReport
from coreto.projects.check.reports.formats import read_weights, report_data
from coreto.projects.check.reports.tables import folder_csv
from coreto.projects.check.rules.catalogue import EVERY_RULE
from coreto.projects.check.rules.rule import Verdict
from coreto.projects.check.rules.system.catalogue import SYSTEM_RULES
from coreto.projects.check.system.record import encode_record, read_record
from coreto.projects.check.system.report import judge
from tests.projects.check.broken_clients import BROKEN
from tests.projects.check.recordings import judged
from tests.projects.check.system.results import results_by_rule

FILES = Path(__file__).parent / "files"
RECORD = FILES / "system-4b4d2ac1.record"
"""The small system of the tests. Its bots ignore the clock values that they receive, and no server catches up."""
RELEASED = json.loads((FILES / "check-shapes-4b4d2ac1.json").read_text("utf-8"))
OF_PART_1 = {"ok": "P1 P2 P3 P4 P5 P6 P9 P10 P11 P12 P34 P35"}
VERDICTS = {
    "system-3.record": OF_PART_1,
    "system-4441832d.record": OF_PART_1,
    "system-4b4d2ac1.record": {
        "ok": "P1 P2 P3 P4 P5 P6 P9 P10 P12 P13 P14 P16 P18 P19 P20 P21 P22 P24 P26 P28 P29 P30 P31 P33",
        "wrong": "P17 P23 P25",
        "fragile": "P32",
        "no verdict": "P11 P27",
    },
}
"""A teacher may have graded by these. A commit that changes one says why the new verdict is truer."""
TYPES = {"boolean": bool, "number": int | float, "text": str, "object": dict}


def departures(value, shape, place=""):
    """Yield each place at which a value lacks a released key, or has another type. New keys are welcome."""
    if isinstance(shape, dict):
        for key, inner in shape.items():
            yield from departures(value[key], inner, f"{place}.{key}") if key in value else [f"{place}.{key}"]
    elif isinstance(shape, list):
        if not isinstance(value, list):
            yield place
        for item in value if shape else ():
            yield from departures(item, shape[0], f"{place}[]")
    elif not (isinstance(value, TYPES[shape]) or (value is None and place.endswith((".time", ".passed")))):
        yield place


def contains(new, old):
    if isinstance(old, dict):
        return all(key in new and contains(new[key], value) for key, value in old.items())
    if isinstance(old, list) and old and isinstance(old[0], dict | list):
        return len(new) == len(old) and all(map(contains, new, old, strict=False))
    return new[: len(old)] == old or sorted(new) == sorted(old) if isinstance(old, list) else new == old


def test_released_requirement_numbers_keep_their_meaning():
    rules = ALL_RULES | SYSTEM_RULES
    assert {number: "".join(rules[number].requirements[:1]) for number in RELEASED["rules"]} == RELEASED["rules"]


def test_checker_json_report_keeps_its_released_keys():
    exchange = BROKEN["C6"]()
    data = json.loads(json.dumps(report_data(CheckReport("client", 7, judged("client", exchange), exchange))))
    assert any(row["messages"] for row in data["rules"])
    assert list(departures(data, RELEASED["program"])) == []


def test_checker_rule_list_json_keeps_its_released_keys(capsys):
    assert main(["check", "list", "--json"]) == 0
    assert list(departures(json.loads(capsys.readouterr().out), RELEASED["list"])) == []


def test_checking_a_recording_from_an_old_release_gives_the_same_json_keys_and_files(tmp_path, capsys):
    shutil.copy(RECORD, tmp_path / "system.record")
    assert main(["check", "system", str(tmp_path), "--json"]) == 1
    data = json.loads(capsys.readouterr().out)
    assert list(departures(data, RELEASED["system"])) == []
    results = {row["rule"]: row["result"] for row in data["rules"]}
    assert (results["P4"], results["P23"], results["P32"] == "ok") == ("ok", "wrong", False)
    assert {"system.record", "replay.jsonl", "report.html"} <= {path.name for path in tmp_path.iterdir()}


def table():
    """Return the table of a group that follows every rule."""
    verdicts = tuple(Verdict(rule=rule, result="ok") for rule in EVERY_RULE)
    group = GroupResults("g1", (CheckReport("client", 1, verdicts),))
    return list(csv.reader(folder_csv([group], read_weights(None)).splitlines()))


def test_class_csv_columns_keep_their_order_and_new_ones_are_appended():
    counts = {"C": 17, "S": 13, "R": 4, "P": 33}
    rules = [f"{letter}{number + 1}" for letter, count in counts.items() for number in range(count)]
    columns = ["group", *rules, "wrong", "fragile", "points", "note"]
    columns += ["points_min", "points_max", "points_total", "open", "teacher"]
    heads, row = table()
    assert heads[: len(columns)] == columns
    assert sorted(heads[len(columns) :]) == sorted(set(EVERY_RULE) - set(rules))
    assert row[heads.index("points")] == str(len(EVERY_RULE))


def test_grading_decisions_file_in_format_1_is_still_readable():
    decisions = read_decisions(FILES / "decisions-1.toml")
    assert {
        group: {rule: (one.result, one.remark) for rule, one in own.items()} for group, own in decisions.items()
    } == {
        "Grupo Ação": {"P28": ("ok", 'vi no log: "eleito"')},
        "g2": {"C6": ("wrong", "")},
    }


def test_grading_decisions_file_in_format_2_is_still_readable():
    assert read_decisions(FILES / "decisions-2.toml")["g1"]["P20"].digest == "0123456789ab"
    assert read_row_corrections(FILES / "decisions-2.toml")["g1"].kinds == {"peer/sync": "time"}


@pytest.mark.parametrize("path", sorted(FILES.glob("system-*.record")), ids=lambda path: path.name)
def test_checker_recording_from_an_old_release_is_read_without_data_loss(path):
    old, new = (
        msgpack.unpackb(zlib.decompress(raw), strict_map_key=False)
        for raw in (path.read_bytes(), encode_record(read_record(path)))
    )
    assert [key for key in old if key != "version" and not contains(new[key], old[key])] == []


@pytest.mark.parametrize("path", sorted(FILES.glob("system-*.record")), ids=lambda path: path.name)
def test_checker_verdicts_for_a_saved_recording_are_unchanged(path):
    frozen = {rule: result for result, rules in VERDICTS[path.name].items() for rule in rules.split()}
    assert results_by_rule(judge(read_record(path))) == frozen


@pytest.mark.parametrize("value", [{}, {"rules": [{"rule": 1}]}])
def test_json_shape_comparison_detects_missing_keys_and_changed_types(value):
    assert list(departures(value, {"rules": [{"rule": "text"}]}))
