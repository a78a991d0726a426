"""Today's program reads the `routine` lines of a journal of version 2."""

import hashlib
import lzma
from pathlib import Path

import msgspec

from coreto.journal import upgrade
from coreto.journal.file import read_journal

PLAIN_SHA256 = "9adb1b13ef6a1b16"
"""The beginning of the hash of the same events as they were recorded, each on a line of its own."""


def test_compacted_lines_in_a_version_2_journal_expand_to_the_original_events(tmp_path, monkeypatch):
    monkeypatch.setattr(upgrade, "CLOCK_RESOLUTION", 0.0)  # the only upgrade of this version, tested elsewhere
    path = tmp_path / "run.jsonl"
    path.write_bytes(lzma.decompress((Path(__file__).parent / "files/journal-format-2-routine.jsonl.xz").read_bytes()))
    events = read_journal(path)[1]
    assert len(events) == 294 > len(path.read_bytes().splitlines())
    assert hashlib.sha256(msgspec.json.Encoder().encode_lines(events)).hexdigest().startswith(PLAIN_SHA256)
