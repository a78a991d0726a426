"""The journal file: written events read back, and a malformed file is refused with line and reason."""

import re
from pathlib import Path

import msgspec
import pytest

from coreto.journal.event import Event
from coreto.journal.events import Applied, BrokerOpened, JournalFull, Sent
from coreto.journal.file import VERSION, Header, JournalError, JournalFile, fan_out, read_journal

HEADER = Header(journal="coreto", version=VERSION, program="1.0", command="up", started=12.5)
STATE_EVENT = BrokerOpened(role="broker", start=2, time=1.0)
MESSAGE = Sent(role="server", peer="s2", kind="append", time=2.0)

FULL = Path("/dev/full")


def written(path, *events, **options):
    said: list[str] = []
    file = JournalFile(path, HEADER, said.append, **options)
    for event in events:
        file.record(event)
    file.close()
    return said


def spoiled(path, place, line):
    """A journal of two events with one line exchanged."""
    written(path, STATE_EVENT, MESSAGE)
    lines = path.read_bytes().splitlines(keepends=True)
    lines[place] = line
    path.write_bytes(b"".join(lines))
    return path


def test_written_events_can_be_read_back(tmp_path):
    path = tmp_path / "j.jsonl"
    assert written(path, STATE_EVENT, MESSAGE) == []
    assert read_journal(path) == (HEADER, [STATE_EVENT, MESSAGE])


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_journal_saved_again_with_a_windows_encoding_can_be_read(tmp_path, encoding):
    path = tmp_path / "j.jsonl"
    written(path, STATE_EVENT, MESSAGE)
    path.write_bytes(path.read_text("utf-8").strip().replace("\n", "\r\n").encode(encoding))
    assert read_journal(path) == (HEADER, [STATE_EVENT, MESSAGE])


def test_journal_of_the_previous_run_is_kept_under_another_name(tmp_path):
    path = tmp_path / "j.jsonl"
    written(path, STATE_EVENT)
    (said,) = written(path, MESSAGE)
    assert "j.1.jsonl" in said
    assert (read_journal(path)[1], read_journal(tmp_path / "j.1.jsonl")[1]) == ([MESSAGE], [STATE_EVENT])


def test_event_other_than_a_message_is_written_to_the_file_immediately(tmp_path):
    file = JournalFile(tmp_path / "j.jsonl", HEADER, print)
    file.record(MESSAGE)
    file.record(STATE_EVENT)
    assert read_journal(tmp_path / "j.jsonl")[1] == [MESSAGE, STATE_EVENT]
    file.close()


def test_journal_stops_growing_at_its_maximum_size(tmp_path):
    path = tmp_path / "j.jsonl"
    written(path, *[STATE_EVENT] * 50, bytes_max=500)
    events = read_journal(path)[1]
    assert isinstance(events[-1], JournalFull)
    assert path.stat().st_size < 1000


def test_closed_journal_ignores_events(tmp_path):
    file = JournalFile(tmp_path / "j.jsonl", HEADER, print)
    file.close()
    file.record(STATE_EVENT)
    assert read_journal(tmp_path / "j.jsonl")[1] == []


@pytest.mark.skipif(not FULL.exists(), reason="needs a device that is always full")
def test_journal_write_error_is_reported_once_and_does_not_raise():
    said = written(FULL, STATE_EVENT, STATE_EVENT)
    assert len(said) == 1
    assert str(FULL) in said[0]


@pytest.mark.parametrize(
    ("place", "line", "number", "reason"),
    [
        (0, b"\n", 1, "header"),
        (0, b'{"journal":"other","version":1,"program":"x","command":"up","started":1}\n', 1, "Coreto"),
        (0, msgspec.json.encode(msgspec.structs.replace(HEADER, version=VERSION + 1)) + b"\n", 1, "version"),
        (1, b"nonsense\n", 2, "malformed"),
        (1, b'{"event":"no_such_event","role":"x"}\n', 2, "no_such_event"),
        (1, b'{"event":"broker_opened","role":"broker"}\n', 2, "start"),
        (1, b'{"event":"broker_opened","role":"broker","start":"two"}\n', 2, "start"),
        (2, b'{"event":"sent","role":"ser', 3, "incomplete"),
        (1, b'{"event":"\xff\xfe"}\n', 2, ""),
    ],
)
def test_error_for_a_malformed_line_gives_the_line_number_and_the_reason(tmp_path, place, line, number, reason):
    path = spoiled(tmp_path / "j.jsonl", place, line)
    with pytest.raises(JournalError, match=f"^Line {number} of {re.escape(str(path))}: .*{reason}") as caught:
        read_journal(path)
    assert len(caught.value.events) == max(0, number - 2)


def test_empty_or_missing_journal_is_refused(tmp_path):
    (tmp_path / "empty").touch()
    with pytest.raises(JournalError, match="empty"):
        read_journal(tmp_path / "empty")
    with pytest.raises(JournalError, match=r"No such file|not found|cannot find"):
        read_journal(tmp_path / "none")


def test_an_older_journal_without_topics_can_be_read(tmp_path):
    path = tmp_path / "j.jsonl"
    line = (
        b'{"event":"applied","role":"server","name":"s1","first":7,"entries":[[1,2,"noop"],[3,4,"publish","geral"]]}\n'
    )
    path.write_bytes(msgspec.json.encode(HEADER) + b"\n" + line)
    (applied,) = read_journal(path)[1]
    assert isinstance(applied, Applied)
    assert [entry.topic for entry in applied.entries] == ["", "geral"]


def test_every_sink_gets_every_event():
    one: list[Event] = []
    other: list[Event] = []
    fan_out(one.append, other.append)(STATE_EVENT)
    assert one == other == [STATE_EVENT]
