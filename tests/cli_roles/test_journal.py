"""`--journal FILE`, for whole clusters and for single roles."""

from pathlib import Path

import pytest

from coreto.journal.event import Event, incarnation_of
from coreto.journal.events import Announced, Applied, FaultChanged, FirstAcknowledged, Received, RoleEnded, Sent
from coreto.journal.file import read_journal
from coreto.views.monitor import Monitor
from tests.support.in_process import run_here
from tests.support.ports import free_base_port
from tests.support.program import run
from tests.support.roles import Role

pytestmark = pytest.mark.processes

ROUNDS = 20
"""Events of other processes may arrive after the answers of these processes."""
SCRIPT = (
    """\
/login ana
/channel geral
/publish geral oi
/kill s3
"""
    + ROUNDS
    * """\
/publish geral again
/why coordinator
"""
)
SECONDS = 90
STARTS = 3
"""If s3 starts slowly, another server coordinates first, and killing s3 does not cause an election; then try again."""


@pytest.fixture(scope="module", params=["threads", "processes"])
def story(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> tuple[str, list[Event]]:
    """The output and the journal of a cluster whose coordinator was killed."""
    many = ["--processes"] if request.param == "processes" else []
    for _start in range(STARTS):
        said, events = _told(tmp_path_factory.mktemp("journal"), many)
        first = next(event for event in events if isinstance(event, FirstAcknowledged))
        if first.lane == "s3":
            break
    return said, events


def _told(folder: Path, many: list[str]) -> tuple[str, list[Event]]:
    (folder / "script").write_text(SCRIPT, "utf-8")
    ports = ["--base-port", str(free_base_port())]
    flags = ["--ephemeral", "--lang", "en", "--journal", str(folder / "j.jsonl"), "--script", str(folder / "script")]
    finished = run("up", *ports, *flags, *many, seconds=SECONDS)
    assert finished.returncode == 0, finished.stderr
    assert "A rule was violated" not in finished.stderr
    return finished.stdout, read_journal(folder / "j.jsonl")[1]


def test_journal_contains_events_from_every_role(story):
    _said, events = story
    assert {"reference", "broker", "s1", "s2", "s3", "cluster"} <= {event.lane for event in events}
    kinds = set(map(type, events))
    assert {Sent, Received, Applied, Announced, FirstAcknowledged, FaultChanged, RoleEnded} <= kinds


def test_send_and_receive_events_of_a_message_have_the_same_id(story):
    _said, events = story
    sent = {event.message: event for event in events if isinstance(event, Sent) and event.message}
    ends = [event for event in events if isinstance(event, Received) and event.message in sent]
    assert {"call", "promise", "append", "ack", "work", "answers", "announcement", "heartbeat"} <= {
        e.kind for e in ends
    }
    for end in ends:
        start = sent[end.message]
        assert end.stamp == start.stamp
        assert end.clock >= end.stamp or end.ignored
        if end.peer != "clients" and start.peer not in ("proxy", "clients"):
            assert (start.lane, start.peer) == (end.peer, end.lane)


def test_received_peer_message_has_the_id_it_was_sent_with(story):
    _said, events = story
    sent = {event.message for event in events if isinstance(event, Sent)}
    servers = {"s1", "s2", "s3"}
    between = [e for e in events if isinstance(e, Received) and e.lane in servers and e.peer in servers]
    assert between
    assert not [event for event in between if event.message not in sent]


def test_time_and_lamport_clock_never_decrease_in_one_run(story):
    _said, events = story
    last: dict[str, Event] = {}
    for event in events:
        before = last.get(incarnation_of(event), event)
        assert event.time >= before.time
        assert event.clock >= before.clock
        last[incarnation_of(event)] = event


def test_send_event_contains_the_messages_lamport_timestamp(story):
    _said, events = story
    assert [e for e in events if isinstance(e, Sent) and e.message and e.clock != e.stamp] == []


def test_why_command_explains_recorded_events(story):
    said, _events = story
    assert "injected fault: s3 is killed" in said
    assert "acknowledges the first write" in said


def test_real_cluster_journal_passes_the_invariant_monitor(story):
    _said, events = story
    violations: list[object] = []
    monitor = Monitor(violations.append)
    for event in sorted(events, key=lambda event: event.time):
        monitor.record(event)
    assert violations == []


def test_role_started_alone_writes_its_own_journal(tmp_path: Path):
    port = free_base_port()
    file = tmp_path / "reference.jsonl"
    role = Role(
        tmp_path, "reference", "reference", "--bind", f"tcp://127.0.0.1:{port}", "--data", tmp_path / "r",
        "--journal", file,
    )  # fmt: skip
    try:
        role.wait_said("is listening on")
        run_here("admin", "list", "--reference", f"tcp://127.0.0.1:{port}", "--lang", "en")
        assert role.end() == 0
    finally:
        role.close()
    header, events = read_journal(file)
    assert header.command == "reference"
    assert {type(event) for event in events} == {Received, Sent}


@pytest.mark.parametrize("command", [["up", "--ephemeral", "--no-repl"], ["proxy"]])
def test_unwritable_journal_is_reported_before_the_cluster_starts(tmp_path, command):
    finished = run(*command, "--journal", str(tmp_path / "none" / "j.jsonl"), "--lang", "en")
    assert finished.returncode == 1
    assert "--journal" in finished.stderr
    assert "Traceback" not in finished.stderr
    assert len(finished.stderr.strip().splitlines()) == 1
