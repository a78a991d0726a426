"""A journal whose messages are not kept in memory gives the same answers and pictures as one that is."""

import gc
import math
from itertools import batched

import msgspec
import pytest

from coreto.cli import main
from coreto.journal import file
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
@pytest.mark.parametrize("lanes", [(), ("s1", "s2")])
@pytest.mark.parametrize("kinds", [ALL_KINDS, ("election",), ("ack", "heartbeats")])
def test_export_in_one_pass_equals_that_of_the_whole_journal(name, lanes, kinds, monkeypatch):
    events = read_journal(PICTURES / f"{name}.jsonl")[1]
    expected = list(shiviz_log(exported_steps(events, DiagramFilter(lanes=lanes, kinds=kinds))))
    monkeypatch.setattr(causal_order, "READ_AHEAD_EVENTS", 100)
    blocks = map(list, batched(events, 20, strict=False))
    assert list(shiviz_log(exported_steps_of_stream(blocks, lanes, kinds))) == expected


def test_short_journal_is_exported_in_causal_order_however_skewed_its_clocks_are():
    received = Received(role="server", lane="b", peer="a", kind="x", message="m1", time=1)
    sent = Sent(role="server", lane="a", peer="b", kind="x", message="m1", time=60)
    assert [event for event, _hop in exported_steps_of_stream([[received], [sent]])] == [sent, received]


def test_end_of_a_long_journal_is_sorted_block_by_block(monkeypatch):
    monkeypatch.setattr(causal_order, "READ_AHEAD_EVENTS", 3)
    blocks = [[Sent(role="server", lane="a", peer="b", kind="x", time=time)] for time in range(5)]
    assert list(causal_order._reading_ahead(blocks)) == list(zip(blocks, [1, 2, 3, 4, math.inf], strict=True))


def test_export_of_some_lanes_has_a_message_whose_sender_knew_only_an_address():
    sent = Sent(role="server", lane="a", peer="10.0.0.2", kind="hello", message="m1", time=1)
    received = Received(role="server", lane="b", peer="a", kind="hello", message="m1", time=2)
    steps = exported_steps_of_stream([[sent], [received]], lanes=("a", "b"))
    assert [event for event, _hop in steps] == [sent, received]


@pytest.mark.parametrize("flags", ["", "--lanes s1,s2", "--kinds election"])
def test_export_decodes_a_large_journal_once(flags, monkeypatch, capsys, tmp_path):
    header, all_events = read_journal(JOURNAL)
    path = tmp_path / "large.jsonl"
    file.write_journal(path, msgspec.structs.replace(header, version=file.VERSION), all_events)
    as_if_large(monkeypatch)
    monkeypatch.setattr(file, "BLOCK_BYTES", path.stat().st_size // 4)
    decoded_counts = []
    events_of = file._events_of

    def counting(lines):
        events = events_of(lines)
        decoded_counts.append(len(events))
        return events

    monkeypatch.setattr(file, "_events_of", counting)
    assert main(["export", "lines", str(path), *flags.split()]) == 0
    assert capsys.readouterr().out
    assert sum(decoded_counts) - len(all_events) <= decoded_counts[0]  # the first block also validates the flags


@pytest.mark.parametrize("flags", ["--lanes s1,s9", "--kinds eleition"])
def test_export_with_a_mistyped_filter_writes_nothing(flags, monkeypatch, capsys):
    as_if_large(monkeypatch)
    assert main(["export", "lines", str(JOURNAL), *flags.split()]) == 2
    assert capsys.readouterr().out == ""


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
