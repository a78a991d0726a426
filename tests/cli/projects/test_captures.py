"""`coreto tap FILE`, and captures in the commands that take a journal."""

import gzip
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from urllib.request import Request, urlopen
from xml.etree import ElementTree

import pytest

from coreto.cli import main
from coreto.cli.projects import tap as command
from coreto.cli.projects import tap_stream
from coreto.projects.tap import recent_events
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.files import read_protos
from tests.support.captures import BROKER, CLIENTS, PROTO, ROLES, SERVERS, System, Wire, pcap, pcapng
from tests.support.program import COMMAND, environment, start

pytestmark = pytest.mark.processes

HOSTILE = "</script><img src=x onerror=alert(1)>\x1b[2J{x}"
OURS = re.compile(r"noop|epoch|majority|--journal|adds 1")


@pytest.fixture
def ran(capsys):
    def run(*arguments, status=0):
        assert main([str(argument) for argument in arguments]) == status
        return capsys.readouterr()

    return run


def story(form="msgpack"):
    system = System(form).chat()
    system.announce("alfa")
    system.chat(3).request("ana", "alfa", "history", answered=False)
    system.kill("alfa")
    system.wire.wait(4)
    system.announce("beta")
    system.request("bia", "beta", "publish", "oi")
    return system.wire.packets


@pytest.fixture
def capture(tmp_path):
    path = tmp_path / "run.pcap"
    path.write_bytes(pcap(story()))
    return path


def test_capture_summary_lists_host_roles_and_marks_those_that_were_inferred(ran, capture):
    lines = [" ".join(line.split()) for line in ran("tap", capture).out.splitlines()]
    assert any(line.startswith("alfa 10.0.0.11 ≈ server PUB, REP, REQ, SUB") for line in lines)
    assert any(line.startswith("broker 10.0.0.2 ≈ broker DEALER :5556, ROUTER :5555") for line in lines)
    assert "Format: MessagePack" in lines
    assert any(line.startswith("Lamport field: ≈ tick") for line in lines)
    assert "Coordinator: ≈ beta (per the latest announcement)" in lines
    assert "+2.7s alfa went down; never came back. Replies lost: 1 (“history”)." in lines
    assert "alfa saiu do ar; não voltou" in ran("tap", capture, "--lang", "pt").out


def test_capture_summary_json_lists_hosts_formats_announcements_and_findings(ran, capture):
    data = json.loads(ran("tap", capture, "--json").out)
    assert {host["address"]: host["role"] for host in data["hosts"]} == ROLES
    assert (data["formats"], data["lamport"], data["coordinator"]) == (["msgpack"], "tick", "beta")
    assert [one["from"] for one in data["announcements"]] == ["alfa", "beta"]
    assert data["messages"] == sum(host["sent"] for host in data["hosts"]) > 200
    assert ([one["kind"] for one in data["episodes"]], data["findings"]) == (["down", "no_coordinator"], [])
    assert "login" in [row["kind"] for row in data["kinds"]]


def test_compressed_pcapng_without_a_suffix_gives_the_same_messages(ran, capture, tmp_path):
    (tmp_path / "other").write_bytes(gzip.compress(pcapng(story())))
    assert ran("tap", tmp_path / "other").out == ran("tap", capture).out
    assert "bia" in ran("diagram", tmp_path / "other").out


def test_tap_finds_proto_and_config_files_next_to_the_capture_or_in_the_project(ran, tmp_path):
    def read(*flags):
        data = json.loads(ran("tap", tmp_path / "run.pcap", "--json", *flags).out)
        return data["lamport"], [host["name"] for host in data["hosts"] if host["corrected"]]

    project = tmp_path / "project"
    (project / "src").mkdir(parents=True)
    (tmp_path / "run.pcap").write_bytes(pcap(story("protobuf")))
    (project / "src/chat.proto").write_text(PROTO)
    (project / "check.toml").write_text('[client]\nrun = "x"\n[tap]\nroles = { ana = "unknown" }\n')
    assert read() == ("6", [])
    assert read("--proto", project / "src/chat.proto") == ("tick", [])
    assert read("--project", project) == ("tick", ["ana"])
    (project / "src/chat.proto").rename(tmp_path / "chat.proto")
    (project / "check.toml").rename(tmp_path / "check.toml")
    assert read() == ("tick", ["ana"])


def test_error_in_the_tap_config_is_reported_with_its_line_number(ran, capture, tmp_path):
    (tmp_path / "check.toml").write_text('[tap]\nlamprot = "x"\n')
    assert re.search(r"check.toml:2: .*lamport", ran("tap", capture, status=2).err)


def test_project_path_that_is_not_a_folder_is_refused(ran, capture, tmp_path):
    assert "nowhere" in ran("tap", capture, "--project", tmp_path / "nowhere", status=2).err


@pytest.mark.parametrize("words", [["tap"], ["diagram"], ["plot"], ["export", "page"], ["open", "--no-browser"]])
@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"", "empty"),
        (b"hello", "not a pcap or pcapng capture"),
        (b"\x1f\x8bxx", "not a pcap or pcapng capture"),
        (None, "read"),
    ],
)
def test_non_capture_file_gives_a_one_sentence_error(ran, tmp_path, words, content, cause):
    if content is not None:
        (tmp_path / "x.pcap").write_bytes(content)
    said = ran(*words, tmp_path / "x.pcap", status=1)
    assert (said.out, cause in said.err, said.err.count("\n")) == ("", True, 1)


def test_truncated_capture_is_still_summarised_and_drawn(ran, capture):
    capture.write_bytes(capture.read_bytes()[:-30])
    assert re.search(r"≈ beta.*truncated after packet", ran("tap", capture).out, re.DOTALL)
    drawn = ran("diagram", capture)
    assert ("bia" in drawn.out, drawn.err.count("truncated")) == (True, 1)


def test_tap_reports_that_a_capture_has_no_zeromq_messages(ran, capture):
    wire = Wire()
    wire.tcp("10.0.0.1", "10.0.0.2", 80)[0].write(b"GET / HTTP/1.1\r\n")
    capture.write_bytes(pcap(wire.packets))
    assert "No ZeroMQ messages were found. Packets read: 3." in ran("tap", capture).out
    assert "Non-ZeroMQ connections: 1" in ran("diagram", capture, status=1).err


def test_diagrams_of_third_party_captures_omit_coreto_terms_and_absent_brokers(ran, capture):
    wire = Wire()
    near, far = wire.connect(CLIENTS["ana"], "REQ", SERVERS["alfa"], "REP")
    for clock, kind in enumerate(["append", "ack", "announcement", "requests", "promise"]):
        near.send(b"", json.dumps({"op": kind, "clock": 2 * clock + 1}).encode())
        far.send(b"", json.dumps({"clock": 2 * clock + 2}).encode())
    capture.write_bytes(pcap(wire.packets))
    picture = json.loads(ran("diagram", capture, "--json").out)
    assert (picture["lanes"], len(picture["arrows"])) == ([SERVERS["alfa"], CLIENTS["ana"]], 10)
    for words in (["diagram"], ["diagram", "--svg", "-"], ["plot"], ["plot", "--svg", "-"]):
        shown = ran(*words, capture).out
        assert not OURS.search(shown)
        assert not re.search("broker|proxy", shown)
    for topic in ("coordinator", "kill"):
        assert "subscribe to `servers`" in ran("diagram", capture, "--around", topic, status=1).err


def test_diagram_can_be_filtered_by_announcement_channel_or_kind(ran, capture):
    def drawn(*flags):
        return json.loads(ran("diagram", capture, "--json", *flags).out)

    picture = drawn("--around", "coordinator")
    assert [picture["lanes"][span["lane"]] for span in picture["reigns"]] == ["alfa", "beta"]  # from the kill on
    assert {arrow["label"] for arrow in drawn("--channel", "geral")["arrows"]} == {"post “geral”"}
    assert {arrow["label"] for arrow in drawn("--kinds", "history", "--from", "+0s")["arrows"]} == {"history"}


def test_diagram_flags_a_decreasing_lamport_timestamp(ran, capture):
    system = System().chat()
    system.clocks["ana"] = 0
    system.request("ana", "alfa", "list")
    capture.write_bytes(pcap(system.wire.packets))
    assert re.search(r"\(1\) list.*\*\*\* ana's Lamport timestamp dropped", ran("diagram", capture).out, re.DOTALL)


def test_plot_has_the_clocks_reply_times_and_rates_of_a_capture(ran, capture):
    series = json.loads(ran("plot", capture, "--json").out)
    curves = {panel["key"]: [curve["label"] for curve in panel["curves"]] for panel in series["panels"]}
    authors = ["alfa", "ana", "beta", "bia", "reference"]
    assert curves.pop("clocks") == ["alfa", "beta", "reference"]
    assert curves == {"lamport": authors, "latency": ["p50", "p99"], "messages": authors}
    assert [mark["words"] for mark in series["coordinators"]] == ["≈ alfa", "≈ beta"]


def test_journal_exported_from_a_capture_keeps_payloads_and_gives_the_same_diagram(ran, capture, tmp_path):
    journal = tmp_path / "run.jsonl"
    ran("export", "lines", capture, "--output", journal)
    assert ran("diagram", journal).out == ran("diagram", capture).out
    first = next(event for event in map(json.loads, journal.read_text("utf-8").splitlines()) if "stamp_field" in event)
    assert (first["lane"], first["role"], first["clock"], json.loads(first["payload"])["op"]) == (
        "alfa",
        "server",
        1,
        "rank",
    )
    assert "is a journal" in ran("tap", journal, status=1).err


def test_rotated_pcap_files_are_read_as_one_capture(ran, capture, tmp_path):
    packets = story()
    for name, part in (("a.pcap", packets[:100]), ("b.pcap", packets[100:])):
        (tmp_path / name).write_bytes(pcap(part))
    for word in ("diagram", "tap"):
        assert ran(word, tmp_path / "a.pcap", tmp_path / "b.pcap") == ran(word, capture)


def test_diagram_of_an_oversized_capture_warns_that_only_the_last_messages_are_shown(ran, capture, monkeypatch):
    monkeypatch.setattr(command, "EVENTS_MAX", 10)
    assert re.search(r"Only the last \d+ of the \d+ messages", ran("diagram", capture).err)


def test_capture_buffered_on_disk_gives_the_same_diagram_and_plot_as_in_memory(ran, capture, monkeypatch):
    small = [ran(word, capture) for word in ("diagram", "plot")]
    monkeypatch.setattr(recent_events, "IN_MEMORY_EVENTS_MAX", 10)
    monkeypatch.setattr(recent_events, "BLOCK_EVENTS", 64)
    assert [ran(word, capture) for word in ("diagram", "plot")] == small


def test_summary_shortens_long_lists_and_suggests_each_fix_once(ran, capture):
    system = System()
    for number in range(40):
        system.wire.connect(f"10.0.1.{number}", "REQ", BROKER, "ROUTER")
        system.wire.connect(f"10.0.1.{number}", "PUSH", BROKER, "ROUTER")
    capture.write_bytes(pcap(system.wire.packets))
    shown = ran("tap", capture).out
    assert (shown.count("≈ client"), shown.count("its PUSH socket"), shown.count("→")) == (12, 1, 1)
    assert ("(listed by --json): 30." in shown, "More of this kind: 39" in shown) == (True, True)


def test_untrusted_text_in_a_capture_is_escaped_in_terminal_svg_and_html_output(ran, capture):
    system = System()
    system.announce("alfa", HOSTILE)
    system.request("ana", "alfa", HOSTILE, HOSTILE, answered=False)
    system.wire.wait(5)
    capture.write_bytes(pcapng(system.chat(1).wire.packets, names={BROKER: HOSTILE}))
    for words in (["tap"], ["diagram"]):
        shown = ran(*words, capture).out
        assert ("onerror" in shown, "\x1b" in shown) == (True, False)
    svg = ElementTree.fromstring(ran("diagram", capture, "--svg", "-").out)
    assert not [element for element in svg.iter() if element.tag.endswith("img")]
    assert "<img src=x" not in ran("export", "page", capture).out


def test_open_command_serves_a_packet_capture_over_http(capture):
    with start("open", "--no-browser", capture) as program:
        try:
            address = re.search(r"http://\S+", program.stderr.readline())[0]
            with urlopen(address, timeout=60) as page:
                assert page.status == 200
        finally:
            program.kill()


@pytest.fixture
def piped(monkeypatch, tmp_path):
    """Make some bytes the standard input."""
    with (tmp_path / "input").open("w+") as file:

        def pipe(data):
            os.pwrite(file.fileno(), data, 0)
            monkeypatch.setattr("sys.stdin", file)

        yield pipe


@pytest.mark.parametrize("write", [pcap, pcapng])
def test_stream_gives_the_summary_and_the_journal_of_the_same_file(ran, piped, tmp_path, write):
    data = write(story())
    (tmp_path / "run.pcap").write_bytes(data)
    piped(data)
    summaries, diagrams = [], []
    for place, journal in (("-", tmp_path / "live.jsonl"), (tmp_path / "run.pcap", tmp_path / "file.jsonl")):
        summaries.append(json.loads(ran("tap", place, "--json", "--journal", journal).out))
        diagrams.append(ran("diagram", journal).out)
    assert summaries[0] == summaries[1]
    assert diagrams[0] == diagrams[1]
    assert "beta" in diagrams[0]


@pytest.mark.parametrize(
    ("data", "sentence"),
    [(b"", "ended before a capture began"), (b"12:00:01 IP localhost", "is not a pcap or pcapng capture")],
)
def test_stream_that_is_no_capture_gets_one_line(ran, piped, data, sentence):
    piped(data)
    (line,) = ran("tap", "-", status=1).err.splitlines()
    assert sentence in line


@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
@pytest.mark.parametrize("first_signal", ["SIGINT", "SIGTERM"])
def test_page_can_be_saved_after_ctrl_c_but_does_not_outlive_another_signal(first_signal):
    screen_end, program_end = os.openpty()
    streams = {"stdin": subprocess.PIPE, "stdout": program_end, "stderr": program_end}
    variables = environment() | {"BROWSER": "true"}
    with subprocess.Popen([*COMMAND, "tap", "-"], env=variables, **streams) as tap, os.fdopen(screen_end) as screen:
        os.close(program_end)
        tap.stdin.write(pcap(story()))
        tap.stdin.flush()
        address, key = next(filter(None, (re.search(r"(http\S+)/#k=([\w-]+)", line) for line in screen))).groups()
        next(line for line in screen if "Start your programs" in line)
        tap.send_signal(signal.Signals[first_signal])
        if first_signal == "SIGINT":
            next(line for line in screen if "still open" in line)
            with urlopen(Request(f"{address}/tap/export", headers={"X-Coreto-Key": key})) as answer:
                assert b'"beta"' in answer.read()
            tap.send_signal(signal.SIGINT)
        with suppress(OSError):  # the terminal closes with the program
            assert "still open" not in screen.read()
    assert tap.returncode == 0


def test_stream_that_is_cut_off_is_summarized_up_to_there(ran, piped):
    piped(pcap(story())[:-5])
    assert ran("tap", "-", "--no-page").out.count("The capture is truncated after packet") == 1


@pytest.mark.parametrize("election_seconds", [0.01, 3])
def test_diagram_around_a_kill_finds_the_dead_coordinator_of_a_capture(ran, tmp_path, election_seconds):
    system = System().chat()
    system.announce("beta")
    system.chat(5).kill("beta")
    system.wire.wait(election_seconds)
    system.announce("alfa")
    (tmp_path / "run.pcap").write_bytes(pcap(system.chat(5).wire.packets))
    assert "the crash of beta" in ran("diagram", str(tmp_path / "run.pcap"), "--around", "kill").out.lower()


def test_diagram_around_a_kill_says_what_to_use_if_a_capture_shows_none(capsys, tmp_path):
    system = System().chat()
    system.announce("beta")
    (tmp_path / "run.pcap").write_bytes(pcap(system.chat(5).wire.packets))
    assert main(["diagram", str(tmp_path / "run.pcap"), "--around", "kill"]) == 1
    error = capsys.readouterr().err
    assert "--from and --to" in error
    assert "subscribe" not in error


@pytest.mark.parametrize("language", ["en", "pt"])
def test_commands_for_a_groups_report_work_as_printed(ran, tmp_path, monkeypatch, language):
    page = (Path(__file__).parents[3] / "docs" / language / "report.md").read_text("utf-8")
    commands = re.findall(r"^(?:sudo tcpdump .*\| )?coreto ((?:tap -|diagram|plot|export) .*)$", page, re.MULTILINE)
    monkeypatch.chdir(tmp_path)
    Path("input").write_bytes(pcap(story()))
    Path("project-check").mkdir()
    ran("tap", "input", "--journal", "project-check/replay.jsonl")
    with Path("input").open() as capture:
        monkeypatch.setattr("sys.stdin", capture)
        for line in commands:
            ran(*shlex.split(line, comments=True))
    election, plot = (Path(name).read_text("utf-8") for name in ("election.svg", "plot.svg"))
    assert ("election" in election, "beta" in election, "beta" in plot) == (True, True, True)
    assert Path("run.html").stat().st_size > 0


def test_run_is_saved_whole_although_a_study_replaces_its_events_meanwhile():
    data = pcap(System().chat(10).wire.packets)
    view = tap_stream._LiveView(read_protos([]), Corrections(), has_page=False, has_journal=True)
    try:
        view.live.feed(data, 0.0)
        view._pass_on_events()
        expected = list(view.saved_events())
        begun_before = view.saved_events()
        view.live.finish()  # it reads the capture again
        begun_meanwhile = view.saved_events()
        view._pass_on_events()
        assert len(expected) > 100
        assert list(begun_before) == list(begun_meanwhile) == expected
    finally:
        view.close()
