"""Routine messages are packed in a journal's file, and every reader gets them back as they were."""

import base64
import json
import lzma
import zlib
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from coreto.cli.viewing.journal_output import header
from coreto.journal import file, routine_packing
from coreto.journal.events import ClockSet, Sent
from coreto.journal.file import JournalError, JournalFile, open_journal, read_journal

RECORDED = Path(__file__).parents[1] / "compatibility/files/journal-048bf916.jsonl.xz"


def written(path, events):
    journal = JournalFile(path, header("up"), pytest.fail)
    for event in events:
        journal.record(event)
    journal.close()
    return [json.loads(line) for line in path.read_text("utf-8").splitlines()[1:]]


def beats(count, **changes):
    def beat(n):
        time = 1.8e9 + n / 10 + n**3 % 997 / 1e6
        fields = {"time": time, "app": time + 0.03, "clock": n, "stamp": n, "id": f"s1:a:{n}", "message": f"s1.1.{n}"}
        return Sent(role="server", lane="s1", peer="broker", **{"kind": "ready"} | fields | changes)

    return [beat(n) for n in range(1, count + 1)]


def test_recorded_run_is_read_back_exactly_and_in_its_order(tmp_path, monkeypatch):
    (tmp_path / "plain.jsonl").write_bytes(lzma.decompress(RECORDED.read_bytes()))
    events, path = read_journal(tmp_path / "plain.jsonl")[1], tmp_path / "run.jsonl"
    assert sum(line["count"] for line in written(path, events) if line["event"] == "routine") > 100
    assert read_journal(path)[1] == events
    monkeypatch.setattr(file, "IN_MEMORY_BYTES_MAX", 0)
    monkeypatch.setattr(file, "IN_MEMORY_EVENTS_MAX", 0)
    assert list(open_journal(path)[1]) == events


def test_long_idle_period_takes_a_few_bytes_per_event(tmp_path):
    events, path = beats(4500), tmp_path / "run.jsonl"
    assert [line["count"] for line in written(path, events)] == [2000, 2000, 500]
    assert path.stat().st_size < 10 * len(events)
    assert read_journal(path)[1] == events


def test_journal_does_not_compact_appends_or_acks_that_carry_new_entries(tmp_path):
    events = [*beats(20, kind="append", first=3, last=3), *beats(20, kind="ack", last=3), *beats(1, kind="ack", last=4)]
    kinds = [line.get("kind", "routine") for line in written(tmp_path / "run.jsonl", events)]
    assert kinds == [*["append"] * 20, "ack", "routine", "ack"]


def test_state_event_is_flushed_immediately_with_the_preceding_messages(tmp_path):
    events = [*beats(50), ClockSet(role="server", name="s1", seconds=1.0)]
    journal = JournalFile(tmp_path / "run.jsonl", header("up"), pytest.fail)
    for event in events:
        journal.record(event)
    assert read_journal(tmp_path / "run.jsonl")[1] == events
    journal.close()


@pytest.mark.parametrize(
    "odd",
    [
        {"id": ""}, {"id": "s1:a:007"}, {"message": "other"}, {"message": ""}, {"app": None}, {"app": 0.0},
        {"app": -5.0}, {"time": 0.0}, {"clock": 2**63}, {"stamp": -1}, {"peer": "x" * 2000}, {"cause": "ç"},
    ],
)  # fmt: skip
def test_journal_compaction_preserves_an_unusual_message_among_heartbeats(odd, tmp_path):
    events = beats(50)
    events[20] = replace(events[20], **odd)
    written(tmp_path / "run.jsonl", events)
    assert read_journal(tmp_path / "run.jsonl")[1] == events


def with_column(place, change):
    def damage(packed):
        columns = msgspec.msgpack.decode(zlib.decompress(packed))
        columns[place] = change(columns[place])
        return zlib.compress(msgspec.msgpack.encode(columns))

    return damage


@pytest.mark.parametrize(
    "damage",
    [
        lambda packed: packed[:-5],
        lambda packed: packed[:60] + b"\0\0" + packed[62:],
        lambda _packed: zlib.compress(b"\0" * 2 * routine_packing.UNPACKED_BYTES_MAX),
        with_column(0, lambda shapes: [shapes[0] | {"id": "x" * 5000}]),
        with_column(1, lambda places: [7] * len(places)),
        with_column(2, lambda times: [2**63 - 1, *times[1:]]),
        with_column(2, lambda times: [0x7FF8 << 48, *times[1:]]),
        with_column(3, lambda clocks: clocks[1:]),
    ],
)
def test_corrupt_journal_line_raises_an_error_with_its_number_and_the_preceding_events(damage, tmp_path):
    path, first = tmp_path / "run.jsonl", ClockSet(role="server", name="s1", seconds=1.0)
    packed = written(path, [first, *beats(50)])[1]["packed"]
    path.write_bytes(path.read_bytes().replace(packed.encode(), base64.b64encode(damage(base64.b64decode(packed)))))
    with pytest.raises(JournalError, match=r"^\w+ 3 ") as raised:
        read_journal(path)
    assert raised.value.events == [first]
