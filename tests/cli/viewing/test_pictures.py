"""`coreto diagram`, `plot` and `export`, with journals of real runs and with malformed ones."""

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import msgspec
import pytest

from coreto.cli import main
from coreto.journal.file import read_journal
from coreto.journal.traffic_events import Logged, Snapshot
from tests.support.journals import PICTURES

KILL, PLOT = str(PICTURES / "kill-3.jsonl"), str(PICTURES / "plot-kill.jsonl")


@pytest.fixture
def run(capsys, monkeypatch):
    """Run a command line; return exit status, standard output and standard error."""
    monkeypatch.setenv("CORETO_LANG", "en")

    def run_it(*arguments):
        status: object
        try:
            status = main(list(arguments))
        except SystemExit as ended:
            status = ended.code
        printed = capsys.readouterr()
        return status, printed.out, printed.err

    return run_it


def test_diagram_is_printed_as_text(run):
    status, out, err = run("diagram", KILL)
    assert (status, err) == (0, "")
    assert "suspects s3" in out
    assert "●" in out


def test_diagram_is_saved_as_svg_with_the_given_title(run, tmp_path):
    file = tmp_path / "out.svg"
    status, out, _err = run("diagram", KILL, "--around", "kill", "--svg", str(file), "--title", "Exercise 3")
    assert (status, out) == (0, "")
    assert ElementTree.parse(file).getroot()[0].text == "Exercise 3"
    assert run("diagram", KILL, "--around", "kill", "--svg", "-", "--title", "Exercise 3")[1] == file.read_text("utf-8")


def test_diagram_is_printed_as_json(run):
    status, out, _err = run("diagram", KILL, "--json")
    data = json.loads(out)
    assert status == 0
    assert data["lanes"][:3] == ["s1", "s2", "s3"]
    assert {arrow["fate"] for arrow in data["arrows"]} >= {"arrived", "lost"}


def test_filtered_diagram_contains_only_the_selected_events(run):
    whole = json.loads(run("diagram", KILL, "--json")[1])
    few = json.loads(run("diagram", KILL, "--last", "5", "--json")[1])
    two = json.loads(run("diagram", KILL, "--lanes", "s1,s2", "--kinds", "promise", "--json")[1])
    late = json.loads(run("diagram", KILL, "--from", "+1h", "--to", "+2h", "--json")[1])
    assert len(few["dots"]) < len(whole["dots"])
    assert {arrow["label"].split()[0] for arrow in two["arrows"]} == {"promise"}
    assert late["dots"] == []


def test_plot_contains_the_requested_panels(run, tmp_path):
    status, out, _err = run("plot", PLOT)
    assert status == 0
    assert len(re.findall(r"[▁▂▃▄▅▆▇█]{5,}", out)) >= 9
    only = run("plot", PLOT, "--only", "commits")[1]
    assert "Entries committed" in only
    assert "Position" not in only
    assert run("plot", PLOT, "--svg", str(tmp_path / "plot.svg"))[0] == 0
    ElementTree.parse(tmp_path / "plot.svg")
    assert {panel["key"] for panel in json.loads(run("plot", PLOT, "--json")[1])["panels"]} == {
        "clocks", "latency", "commits", "log",
    }  # fmt: skip


def test_journal_is_exported_for_shiviz_and_as_json_lines(run, tmp_path):
    status, out, _err = run("export", "shiviz", KILL)
    assert status == 0
    assert out.startswith("(?<host>")
    _header, events = read_journal(PICTURES / "kill-3.jsonl")
    assert out.count("\n") == 2 + 2 * sum(not isinstance(event, Snapshot) for event in events)
    file = tmp_path / "part.jsonl"
    assert run("export", "lines", KILL, "--last", "7", "--output", str(file))[0] == 0
    assert len(read_journal(file)[1]) >= 7
    assert run("diagram", str(file))[0] == 0


def test_export_to_standard_output_keeps_a_unicode_line_separator_inside_its_json_line(run, tmp_path):
    header, _events = read_journal(PICTURES / "kill-3.jsonl")
    event = Logged(role="server", lane="s1", name="s1", text="one\u2028two")
    (tmp_path / "run.jsonl").write_bytes(msgspec.json.Encoder().encode_lines([header, event]))
    _status, out, _err = run("export", "lines", str(tmp_path / "run.jsonl"))
    assert json.loads(out.split("\n")[1])["text"] == event.text


@pytest.mark.parametrize(
    ("arguments", "status", "words"),
    [
        (("diagram", "none.jsonl"), 1, "cannot be read"),
        (("diagram", __file__), 1, "no valid journal header was found"),
        (("diagram", KILL, "--from", "soon"), 2, "as a time"),
        (("diagram", KILL, "--from", "+x"), 2, "as a clock jump"),
        (("diagram", KILL, "--from", "+2s", "--to", "+1s"), 2, "Nothing happened between"),
        (("diagram", KILL, "--lanes", "s9"), 2, "There is no s9"),
        (("diagram", KILL, "--lanes", ","), 2, "as a list"),
        (("diagram", KILL, "--kinds", "gossip"), 2, "There is no gossip"),
        (("diagram", KILL, "--entry", "999999"), 1, "no matching messages"),
        (("diagram", KILL, "--channel", "nowhere"), 1, "no matching messages"),
        (("diagram", KILL, "--around", "nothing"), 2, "nothing"),
        (("diagram", KILL, "--around", "kill", "--last", "3"), 2, "not allowed"),
        (("diagram", KILL, "--svg", "/nowhere/at/all.svg"), 1, "cannot be written"),
        (("plot", PLOT, "--only", "moods"), 2, "There is no moods"),
        (("plot", str(PICTURES / "plot-clocks.jsonl"), "--only", "latency"), 1, "no events for this"),
        (("export", "pdf", KILL), 2, "pdf"),
        (("diagram",), 2, "FILE"),
    ],
)
def test_picture_that_cannot_be_drawn_gives_one_clear_error(run, arguments, status, words):
    found, out, err = run(*arguments)
    assert (found, out) == (status, "")
    assert words in err
    assert err.count("\n") == 1


def test_error_is_json_if_json_was_requested(run):
    status, out, _err = run("diagram", "none.jsonl", "--json")
    assert status == 1
    assert json.loads(out)["status"] == 1


def test_truncated_journal_is_drawn_up_to_its_end_with_a_warning(run, tmp_path):
    cut = tmp_path / "cut.jsonl"
    cut.write_bytes((PICTURES / "kill-3.jsonl").read_bytes()[:-20])
    status, out, err = run("diagram", str(cut))
    assert status == 0
    assert "the line is incomplete" in err
    assert "suspects s3" in out


@pytest.mark.parametrize("words", ["lines", "lines --last 5", "shiviz", "page"])
def test_export_of_a_damaged_journal_says_so_inside_the_file(run, tmp_path, words):
    kind, *flags = words.split()
    cut = tmp_path / "cut.jsonl"
    cut.write_bytes((PICTURES / "kill-3.jsonl").read_bytes()[:-20])
    mark = "Incomplete: " if kind == "page" else "later events are missing"
    assert mark in run("export", kind, str(cut), *flags)[1]
    passed_on = tmp_path / "passed-on.jsonl"
    passed_on.write_text(run("export", "lines", str(cut))[1], "utf-8")
    _status, out, err = run("export", kind, str(passed_on), *flags)
    assert mark in out
    assert "was cut off" in err
    assert mark not in run("export", kind, KILL, *flags)[1]


@pytest.mark.parametrize("kind", ["lines", "shiviz"])
def test_note_about_a_damaged_journal_adds_no_event_to_its_export(run, tmp_path, kind):
    whole, cut = tmp_path / "whole.jsonl", tmp_path / "cut.jsonl"
    whole.write_bytes((PICTURES / "kill-3.jsonl").read_bytes())
    cut.write_bytes(whole.read_bytes() + b'{"event":"sent","ro')
    *noted, last_noted = run("export", kind, str(cut))[1].splitlines()
    *plain, last_plain = run("export", kind, str(whole))[1].splitlines()
    assert noted == plain
    if kind == "lines":
        assert json.loads(last_noted).keys() - json.loads(last_plain).keys() == {"incomplete"}
    else:
        assert last_noted.startswith(f"{last_plain} [")


def test_drawing_a_journal_without_events_prints_an_explanation(run, tmp_path):
    empty = tmp_path / "empty.jsonl"
    empty.write_bytes((PICTURES / "kill-3.jsonl").read_bytes().split(b"\n")[0] + b"\n")
    assert "has no events yet" in run("diagram", str(empty))[2]


def test_journals_of_several_machines_are_merged_into_one_diagram(run, tmp_path):
    header, events = read_journal(PICTURES / "kill-3.jsonl")
    parts = [[event for event in events if (event.lane == "s3") == is_s3] for is_s3 in (True, False)]
    files = [tmp_path / "s3.jsonl", tmp_path / "others.jsonl"]
    for file, part in zip(files, parts, strict=True):
        file.write_bytes(b"\n".join(map(msgspec.json.encode, [header, *part])) + b"\n")
    status, out, _err = run("diagram", *map(str, files), "--json")
    assert status == 0
    assert json.loads(out)["lanes"] == json.loads(run("diagram", KILL, "--json")[1])["lanes"]


def test_diagram_states_which_lamport_clock_update_rule_it_uses(run):
    assert "receiving takes the greater" in run("diagram", KILL, "--svg", "-")[1]
    assert "as in textbooks" in run("diagram", KILL, "--by-the-book", "--svg", "-")[1]


def test_by_the_book_flag_changes_the_lamport_timestamps_in_a_diagram(run):
    course, book = (json.loads(run("diagram", KILL, "--json", *flags)[1]) for flags in ((), ("--by-the-book",)))
    assert len(book["dots"]) == len(course["dots"])
    assert book["dots"] != course["dots"]


def test_export_for_shiviz_writes_no_escape_characters_to_a_terminal(run, tmp_path, monkeypatch):
    hostile = tmp_path / "hostile.jsonl"
    hostile.write_text(Path(KILL).read_text("utf-8").replace('"s3"', '"s3\\u001b[2J"'), "utf-8")
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    status, out, _err = run("export", "shiviz", str(hostile))
    assert status == 0
    assert "\x1b" not in out
    assert "s3␛[2J" in out


@pytest.mark.parametrize(
    ("command", "flags"),
    [
        *(("export page", flags) for flags in ("--around coordinator", "--from +1s", "--last 5", "--lanes s1")),
        *(("export page", flags) for flags in ("--kinds log", "--entry 3", "--channel geral")),
        ("export lines", "--proto a.proto"),
        ("diagram", "--project ."),
        ("diagram", "--json --svg -"),
        ("diagram", "--around kill --from +1s --to +2s"),
        ("plot", "--title Mine"),
        *(("tap", flags) for flags in ("--seconds 5", "--memory 1024", "--time-limit 7200", "--publish")),
    ],
)
def test_flag_that_would_have_no_effect_is_refused_by_name(run, command, flags):
    status, out, err = run(*command.split(), KILL, *flags.split())
    assert status == 2
    assert flags.split()[0] in out + err


@pytest.mark.parametrize("command", ["export page", "diagram --svg -", "plot"])
def test_setting_that_has_no_effect_on_this_input_is_ignored(run, command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "coreto.toml").write_text('json = true\nproject = "."\ntitle = "Mine"\n[export]\nchannel = "geral"\n')
    monkeypatch.setenv("CORETO_CONFIG", "coreto.toml")
    assert run(*command.split(), PLOT)[0] == 0
