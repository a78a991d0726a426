"""`coreto export report`, and the pictures of a group's run."""

import json
import re
from pathlib import Path
from urllib.parse import unquote
from xml.etree import ElementTree

import pytest
from markdown_it import MarkdownIt

from coreto.cli import main
from coreto.cli.projects import tap_stream
from coreto.cli.viewing.journal_output import header
from coreto.journal.file import write_journal
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.formats.schema import Schema
from coreto.views.picture.series import series_of
from tests.projects.tap.group import Group
from tests.support.captures import BEGAN, Wire, pcap, tapped
from tests.support.journals import PICTURES

HOSTILE = '<b>|"]x[a](b)*`_y_ @ana www.a.com\n# z'


@pytest.fixture
def run(capsys, monkeypatch, tmp_path):
    monkeypatch.setenv("CORETO_LANG", "en")
    monkeypatch.chdir(tmp_path)

    def run_it(*arguments):
        status = main(list(arguments))
        printed = capsys.readouterr()
        return status, printed.out, " ".join(printed.err.split())

    return run_it


def save(group, path="run.jsonl", **names):
    events = []
    tapped(group.wire, sink=events.append, names=group.names | names)
    Path(path).parent.mkdir(exist_ok=True)
    write_journal(Path(path), header("tap"), events)


@pytest.fixture(scope="module")
def comeback():
    """The coordinator s1 dies, s2 takes over ten seconds later, and s1 returns. The clock of s3 is 2 s ahead."""
    group = Group(3)
    group.mistakes.add("no correction")
    group.offsets["s3"] = 2.0
    group.work(8)
    elect, group._elect = group._elect, lambda: group.coordinators.update(s2="s2", s3="s3")
    group.kill("s1").work(10)
    group._elect = elect
    group.ask("s3", "s2", {"op": "election"}, {"status": "ok"})
    elect()
    return group.work(8).start("s1").work(8)


def rendered_cells(markdown):
    html = MarkdownIt("commonmark").enable("table").render(markdown)
    return re.findall(r"<td>(.*?)</td>", html)


def texts_in(svg_path):
    return " ".join(ElementTree.parse(svg_path).getroot().itertext())


def test_report_has_the_sockets_messages_episodes_elections_and_clocks_of_a_run(run, comeback):
    save(comeback, "project-check/replay.jsonl")
    status, out, err = run("export", "report", "project-check")
    assert (status, out) == (0, "")
    assert re.fullmatch(r"Saved in .*\.svg\. Left out: The tap's findings \(\d\): `coreto open` shows them\.", err)
    report = Path("report.md").read_text("utf-8")
    assert re.findall(r"(?m)^## (.*)", report) == ["Programs", "Messages", "Episodes", "Elections", "Clocks"]
    boxes = dict(re.findall(r'(box\d)\["≈ (\w+)', report))
    arrows = {
        (boxes[start], label, boxes[end]) for start, label, end in re.findall(r'(\w+) -->\|"(.*)"\| (\w+)', report)
    }
    assert {
        ("client", "REQ → ROUTER 5555", "broker"),
        ("client", "SUB → XPUB 5558", "proxy"),
        ("server", "REP → DEALER 5556", "broker"),
        ("server", "PUB → XSUB 5557<br>SUB → XPUB 5558", "proxy"),
        ("server", "REQ → REP 5559", "reference"),
        ("server", "REQ → REP 6001, 6002<br>(server → s1, s2)", "server"),
    } == arrows
    cells = rendered_cells(report)
    publish = cells.index("“publish” request")
    assert cells[publish + 2 : publish + 4] == ["ana, bia", "broker"]
    assert cells[cells.index("reply to “rank”") + 3] == "s1, s2, s3"
    assert {"room: text", "at: time in s", "tick: number"} <= set(cells[publish + 4].split("<br>"))
    assert any(cell.startswith("No coordinator after s1 went down; s2 took over") for cell in cells)
    pictures = re.findall(r"!\[.*\]\((.*)\)", report)
    assert pictures == [*(f"report-election-{number}.svg" for number in (1, 2, 3)), "report-clocks.svg"]
    assert "election" in texts_in(pictures[1]).split()
    assert "Left out" not in texts_in(pictures[1])
    assert "Lamport clocks" in texts_in(pictures[-1])


def tap_stream_after_waiting(data):
    view = tap_stream._LiveView(Schema(), Corrections(), has_page=False, has_journal=True)
    try:
        view.live.feed(b"", BEGAN - 9)
        view.live.feed(data, BEGAN - 8)
        view._pass_on_events()
        return view.live.tap, list(view.saved_events())
    finally:
        view.live._drop_copy()
        view.close()


def test_report_and_plot_of_a_stream_count_time_from_the_same_moment_as_the_summary(run):
    unrelated = Wire()
    unrelated.wait(-5)
    unrelated.dns("10.0.0.99", "example.org", "10.0.0.98")
    tap, events = tap_stream_after_waiting(pcap(unrelated.packets + Group(3).work(3).kill("s1").work(3).wire.packets))
    summary = tap.summary()
    write_journal(Path("run.jsonl"), header("tap"), events)
    run("export", "report", "run.jsonl")
    times = re.findall(r"(?m)^\| ([\d.]+) \|", Path("report.md").read_text("utf-8"))
    assert times[0] == f"{summary.episodes[0].start - summary.began:.1f}"
    assert series_of(events).start_time == pytest.approx(summary.began, abs=0.001)


def test_diagram_around_a_kill_shows_the_election_after_it_although_the_server_returned(run, comeback):
    save(comeback)
    status, out, _err = run("diagram", "run.jsonl", "--around", "kill", "--json")
    assert status == 0
    assert "s2 announces itself" in out
    assert "s1 announces itself" not in out


def test_diagram_around_a_kill_passes_over_a_bot_that_leaves_later(run):
    group = Group(3).work(3).kill("s1").work(3)
    for end in group.lasting_ends.pop("bia"):
        end.close()
    for _second in range(5):
        group.wire.wait(1)
        group.request("ana", "s2", op="list_rooms")
    save(group)
    assert "bia is down" in run("diagram", "run.jsonl")[1]
    assert "the crash of s1" in run("diagram", "run.jsonl", "--around", "kill")[1]


def test_earlier_report_keeps_its_own_pictures(run, comeback):
    def pictures_of(name):
        return [
            Path(unquote(link)).read_bytes() for link in re.findall(r"!\[.*\]\((.*)\)", Path(name).read_text("utf-8"))
        ]

    save(comeback, "first.jsonl")
    save(Group(3).work(3), "second.jsonl")
    for _again in range(2):
        assert run("export", "report", "first.jsonl", "--output", "versão [1].md")[0] == 0
    first = pictures_of("versão [1].md")
    assert run("export", "report", "second.jsonl", "--output", "versão [1].md")[0] == 0
    assert sorted(path.name for path in Path().glob("*.md")) == ["versão [1].1.md", "versão [1].md"]
    assert pictures_of("versão [1].1.md") == first
    assert pictures_of("versão [1].md")[-1] != first[-1]


def test_journal_from_before_episodes_does_not_deny_its_kill(run, comeback):
    save(comeback)
    lines = Path("run.jsonl").read_bytes().splitlines(keepends=True)
    Path("old.jsonl").write_bytes(b"".join(line for line in lines if b"episode_changed" not in line))
    assert "The episodes: the journal records none." in run("export", "report", "old.jsonl")[2]


@pytest.mark.parametrize("command", [("export", "report"), ("diagram",), ("open",)])
def test_folder_without_a_replay_is_told_from_a_checks_results(run, command):
    Path("class/group-1").mkdir(parents=True)
    status, _out, err = run(*command, "class")
    assert status == 2
    assert "The folder class has no replay.jsonl" in err


def test_open_reads_a_checks_results(run):
    Path("project-check").mkdir()
    Path("project-check/replay.jsonl").write_text("damaged\n")
    assert f"Line 1 of {Path('project-check/replay.jsonl')}" in run("open", "project-check")[2]


def test_plot_of_clocks_shows_each_servers_offset_with_a_gap_while_it_is_down(run, comeback):
    Path("run.pcap").write_bytes(pcap(comeback.wire.packets))
    (panel,) = json.loads(run("plot", "run.pcap", "--only", "clocks", "--json")[1])["panels"]
    pieces = sorted(
        ([{value for _time, value in piece} for piece in curve["pieces"]] for curve in panel["curves"]), key=str
    )
    assert pieces.count([{0.0}, {0.0}]) == 1
    assert pieces.count([{2000.0}]) == 1


def test_what_was_not_seen_is_left_out_and_named(run):
    group = Group.__new__(Group)
    group._elect = lambda: None
    group.__init__()
    group.wire.connect("10.0.0.11", "PUB", "10.0.0.3", "XPUB", 5558)[0].close()
    save(group)
    status, _out, err = run("export", "report", "run.jsonl")
    assert status == 0
    assert "no coordinator announcement was seen" in err
    assert "A connection that failed: s1 connects its PUB socket to the XPUB socket" in err
    assert "## Elections" not in Path("report.md").read_text("utf-8")


def test_text_from_the_traffic_stays_text(run):
    group = Group(3).work(2)
    group.request("ana", "s1", op="login", **{HOSTILE: 1})
    save(group, **{"10.0.0.21": HOSTILE})
    assert run("export", "report", "run.jsonl")[0] == 0
    report = Path("report.md").read_text("utf-8")
    chart = report.partition("```mermaid\n")[2].partition("```")[0]
    for line in chart.splitlines()[1:]:
        assert re.fullmatch(r'    box\d(\["|\s-->\|")([^"<>|`*\[\]]|<br>)*("\]|"\| box\d)', line)
    cells = [cell for cell in rendered_cells(report) if "x[a]" in cell]
    assert cells
    for cell in cells:
        assert set(re.findall(r"<(\w+)", cell)) <= {"br"}
        assert "&lt;b&gt;|&quot;]x[a](b)*`_y_ @\u2060ana" in cell


def test_groups_own_file_is_never_replaced(run, comeback):
    save(comeback)
    Path("README.md").write_text("# Nosso projeto\n")
    assert run("export", "report", "run.jsonl", "--output", "README.md")[0] == 1
    assert sorted(path.name for path in Path().iterdir()) == ["README.md", "run.jsonl"]
    assert Path("README.md").read_text() == "# Nosso projeto\n"


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ([str(PICTURES / "kill-3.jsonl")], "isn't of a group's system"),
        (["run.jsonl", "run.jsonl"], "about one run"),
        (["run.jsonl", "--output", "-"], "ends in .md"),
        (["run.jsonl", "--last", "5"], "--last"),
    ],
)
def test_wrong_input_gets_its_cause(run, words, cause):
    save(Group())
    status, _out, err = run("export", "report", *words)
    assert status == 2
    assert cause in err
