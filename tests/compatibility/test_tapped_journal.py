"""Version 2 of the journal keeps working. Its file is that of a small tapped system, and is never made anew."""

import lzma
from pathlib import Path

from coreto.journal.file import read_journal
from coreto.views.picture.draw import draw_text
from coreto.views.tapped import changes_of_coordinator, findings_of, hosts_of
from coreto.views.wording import say


def test_journal_of_a_tapped_system_keeps_its_meaning(tmp_path):
    path = tmp_path / "journal.jsonl"
    path.write_bytes(lzma.decompress((Path(__file__).with_name("files") / "journal-format-2.jsonl.xz").read_bytes()))
    header, events = read_journal(path)
    assert (header.version, hosts_of(events)["alfa"].role) == (2, "server")
    assert [named.coordinator for named in changes_of_coordinator(events)] == ["alfa", "beta"]
    assert [say(found) for found in findings_of(events)] == [
        "ana got no reply from alfa to its request “history”.",
        "bia exited with status 0.",
    ]
    assert "≈ tick" in draw_text(events)
