"""A journal whose messages are not kept in memory gives the same answers and pictures as one that is."""

import gc
import math
from itertools import batched

import msgspec
import pytest

from coreto.cli import main
from coreto.journal.events import Received, Sent
from coreto.journal.events_on_disk import (
    StoredEvents,
    between,
    events_near,
    in_time_order,
    state_events,
    time_span,
)
from coreto.journal.file import JournalError, open_journal, read_journal
from coreto.views.picture import causal_order
from coreto.views.picture.categories import ALL_KINDS
from coreto.views.picture.event_selection import DiagramFilter, exported_steps, exported_steps_of_stream
from coreto.views.picture.exports import shiviz_log, with_vector_clocks
from tests.journal.examples import JOURNAL, PICTURES, as_if_large


def test_disk_backed_journal_events_behave_like_a_list(monkeypatch):
    as_if_large(monkeypatch)
    whole, stored = read_journal(JOURNAL)[1], open_journal(JOURNAL)[1]
    assert isinstance(stored, StoredEvents)
    since, until = sorted((whole[300].time, whole[900].time))
    for one, other in ((whole, stored), (between(whole, since, until), between(stored, since, until))):
        assert (list(other), len(other), other[-3:], other[5]) == (one, len(one), one[-3:], one[5])
        assert list(in_time_order(other)) == list(in_time_order(one))
        assert (state_events(other), time_span(other)) == (state_events(one), time_span(one))
    assert len(events_near(stored, since, since)) < len(whole) / 4


def test_slice_of_a_disk_backed_journal_outlives_the_original_object(monkeypatch):
    as_if_large(monkeypatch)
    part = between(open_journal(JOURNAL)[1], 0, math.inf)
    gc.collect()
    assert list(part) == read_journal(JOURNAL)[1]


@pytest.mark.parametrize("name", ["plot-kill", "kill-5"])
@pytest.mark.parametrize(
    "words",
    [
        "diagram", "diagram --around kill", "diagram --last 30", "diagram --last 9 --kinds election",
        "diagram --by-the-book", "plot --json", "plot --json --last 200", "export page", "export shiviz",
        "export lines", "export lines --kinds election", "export lines --lanes s1,s2 --from +0.5",
        "export lines --last 7", "diagram --from +0",
    ],
)  # fmt: skip
def test_commands_print_the_same_for_disk_backed_and_in_memory_journals(name, words, monkeypatch, capsys):
    def printed():
        assert main([*words.split(), str(PICTURES / f"{name}.jsonl")]) == 0
        return capsys.readouterr().out.splitlines()

    expected = printed()
    as_if_large(monkeypatch)
    assert printed() == expected


def test_export_of_a_disk_backed_journal_links_a_receipt_to_a_message_of_long_ago(monkeypatch, tmp_path):
    as_if_large(monkeypatch)
    monkeypatch.setattr(causal_order, "HOPS_KEPT", 100)
    sent = [Sent(role="server", lane="a", peer="b", kind="x", message=f"m{n}", time=n) for n in range(999)]
    late = Received(role="server", lane="b", peer="a", kind="x", message="m4", time=999)
    path = tmp_path / "late.jsonl"
    path.write_bytes(
        JOURNAL.read_bytes().partition(b"\n")[0] + b"\n" + msgspec.json.Encoder().encode_lines([*sent, late])
    )
    *_others, last = with_vector_clocks(causal_order.causal_order(open_journal(path)[1]))
    assert last == (late, {"a": 5, "b": 1})


def test_export_in_one_pass_links_a_receipt_to_a_message_of_long_ago(monkeypatch):
    monkeypatch.setattr(causal_order, "HOPS_KEPT", 100)
    monkeypatch.setattr(causal_order, "READ_AHEAD_EVENTS", 10)
    sent = [Sent(role="server", lane="a", peer="b", kind="x", message=f"m{n}", time=n) for n in range(999)]
    late = Received(role="server", lane="b", peer="a", kind="x", message="m4", time=999)
    *_others, last = with_vector_clocks(exported_steps_of_stream([event] for event in (*sent, late)))
    assert last == (late, {"a": 5, "b": 1})


@pytest.mark.parametrize("name", ["plot-kill", "kill-5"])
def test_export_in_one_pass_has_the_order_of_the_whole_journal(name, monkeypatch):
    monkeypatch.setattr(causal_order, "READ_AHEAD_EVENTS", 100)
    events = read_journal(PICTURES / f"{name}.jsonl")[1]
    blocks = map(list, batched(events, 20, strict=False))
    in_one_pass = list(shiviz_log(exported_steps_of_stream(blocks)))
    assert in_one_pass == list(shiviz_log(exported_steps(events, DiagramFilter(kinds=ALL_KINDS))))


def test_very_late_message_is_not_reported_as_lost(monkeypatch, tmp_path):
    as_if_large(monkeypatch)
    sent = [Sent(role="server", lane="a", peer="b", kind="x", message=f"m{n}", time=n) for n in range(999)]
    late, last = (Received(role="server", lane="b", peer="a", kind="x", message=name, time=999) for name in ("m0", ""))
    path = tmp_path / "late.jsonl"
    path.write_bytes(
        JOURNAL.read_bytes().partition(b"\n")[0] + b"\n" + msgspec.json.Encoder().encode_lines([*sent, late, last])
    )
    found = events_near(open_journal(path)[1], 0, 0)
    assert (found[0], found[-2:], len(found) < 200) == (sent[0], [late, last], True)


def test_large_journal_with_a_bad_line_keeps_all_events_before_it(monkeypatch, tmp_path):
    as_if_large(monkeypatch)
    lines = JOURNAL.read_bytes().splitlines(keepends=True)
    (tmp_path / "bad.jsonl").write_bytes(b"".join([*lines[:200], b"\n", *lines[200:700], b"{]\n", *lines[700:]]))
    with pytest.raises(JournalError, match="Line 702 ") as caught:
        open_journal(tmp_path / "bad.jsonl")
    (tmp_path / "good.jsonl").write_bytes(b"".join(lines[:700]))
    assert list(caught.value.events) == read_journal(tmp_path / "good.jsonl")[1]
