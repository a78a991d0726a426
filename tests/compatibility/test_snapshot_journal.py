"""Versions 4 and 5 of the journal keep working. Their files are never made anew."""

import lzma
from pathlib import Path

from coreto.journal.events import SnapshotChanged, TablesDiscarded
from coreto.journal.file import read_journal


def test_snapshot_events_in_a_version_4_journal_are_still_readable(tmp_path):
    path = tmp_path / "journal.jsonl"
    path.write_bytes(lzma.decompress((Path(__file__).with_name("files") / "journal-format-4.jsonl.xz").read_bytes()))
    header, events = read_journal(path)
    steps = [(event.step, event.source, event.index) for event in events if isinstance(event, SnapshotChanged)]
    assert (header.version, steps) == (4, [("begun", "s2", 13), ("installed", "s2", 19)])


def test_tables_discarded_event_in_a_version_5_journal_is_still_readable(tmp_path):
    path = tmp_path / "journal.jsonl"
    path.write_bytes(lzma.decompress((Path(__file__).with_name("files") / "journal-format-5.jsonl.xz").read_bytes()))
    header, events = read_journal(path)
    found = [(event.name, event.reason, event.table) for event in events if isinstance(event, TablesDiscarded)]
    assert (header.version, found) == (5, [("s3", "damaged", "topics")])
