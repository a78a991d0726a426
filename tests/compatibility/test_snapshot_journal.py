"""Version 4 of the journal keeps working. Its file is from the simulator, and is never made anew."""

import lzma
from pathlib import Path

from coreto.journal.events import SnapshotChanged
from coreto.journal.file import read_journal


def test_journal_of_version_4_keeps_the_steps_of_a_snapshot(tmp_path):
    path = tmp_path / "journal.jsonl"
    path.write_bytes(lzma.decompress((Path(__file__).with_name("files") / "journal-format-4.jsonl.xz").read_bytes()))
    header, events = read_journal(path)
    steps = [(event.step, event.source, event.index) for event in events if isinstance(event, SnapshotChanged)]
    assert (header.version, steps) == (4, [("begun", "s2", 13), ("installed", "s2", 19)])
