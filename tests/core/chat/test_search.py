"""A search covers the whole history, with and without the index of words."""

import random

import pytest

from coreto.core.chat import search, word_index
from tests.core.server.chat_server import ChatServer
from tests.support.machines import Server, request

SEGMENT = 4


def indexing(segment, step):
    chat_server = ChatServer()
    indexer = chat_server.node._indexer
    indexer._segment_entries = indexer._growing._entries_max = segment
    indexer._step = step
    return chat_server


@pytest.fixture(params=["from the log", "from the growing segment", "from stored segments"])
def chat_server(request, monkeypatch):
    if request.param == "from the log":
        return ChatServer()
    monkeypatch.setattr(search, "REJECTED_MAX", 0)
    return indexing(SEGMENT, SEGMENT) if request.param == "from stored segments" else indexing(1000, 1)


def found(chat_server, text, user="ana", **query):
    """Return place and text of all matches, the oldest first."""
    chat_server.wait(1.0)
    rows, before = [], 0
    while True:
        answer = chat_server.send("search", user=user, text=text, before=before, **query)
        rows[:0] = [(row.get("channel") or "@" + row["dst"], row["message"]) for row in answer["messages"]]
        if not answer["more"]:
            return rows
        before = answer["before"]


def test_search_matches_substrings_of_text_or_author_ignoring_case_and_accents(chat_server):
    for text in ("Reunião\nàs 10", "reunião amanhã", "nada", "100% _certo_"):
        chat_server.publish(text)
    assert found(chat_server, "UNIAO as") == [("geral", "Reunião\nàs 10")]
    assert found(chat_server, "ana %") == [("geral", "100% _certo_")]
    assert found(chat_server, "geral") == found(chat_server, "bia") == []


def test_search_that_hits_its_work_limit_returns_a_cursor(chat_server, monkeypatch):
    monkeypatch.setattr(search, "WORK_MAX", 1)
    texts = [f"text {number}" for number in range(3 * SEGMENT)]
    for text in texts:
        chat_server.publish(text)
    assert chat_server.send("search", text="text")["more"] is True
    assert found(chat_server, "text") == [("geral", text) for text in texts]


def test_search_with_a_limit_returns_the_newest_matches(chat_server):
    for number in range(10):
        chat_server.publish(f"text {number}")
    assert [row["seq"] for row in chat_server.send("search", text="text", limit=3)["messages"]] == [8, 9, 10]


def test_refused_repeated_and_hidden_messages_are_not_found(chat_server):
    chat_server.publish("word refused", "nowhere")
    chat_server.send("channel", channel="nowhere")
    for _attempt in range(2):
        chat_server.send("publish", user="ana", channel="geral", message="word once", id="same")
    index = chat_server.publish("word hidden")["index"]
    chat_server.send("publish", user="bia", channel="geral", message="word of bia")
    assert len(found(chat_server, "word")) == 3
    chat_server.send("moderate", action="hide", number=index)
    chat_server.send("moderate", action="hide", user="bia")
    assert found(chat_server, "word") == [("geral", "word once")]
    assert found(chat_server, "teacher") == []


def test_direct_messages_are_found_only_for_their_two_users(chat_server):
    chat_server.send("login", user="caio")
    chat_server.message("ana", "bia", "word one")
    chat_server.message("caio", "ana", "word two")
    chat_server.publish("word three")
    assert found(chat_server, "word", "bia") == [("@bia", "word one"), ("geral", "word three")]
    assert found(chat_server, "word", places=["@caio"]) == [("@ana", "word two")]
    assert found(chat_server, "word", "", places=["@bia"]) == []


def test_messages_are_found_under_the_current_name_of_their_channel(chat_server):
    def change(channel, **how):
        assert chat_server.send("change_channel", user="ana", channel=channel, **how)["status"] == "sucesso"

    for channel in ("a", "c", "gone"):
        chat_server.send("channel", channel=channel, user="ana")
        chat_server.publish(f"word in {channel}", channel)
    change("gone", remove=True)
    change("a", rename="b")
    change("c", rename="a")
    chat_server.publish("word in c as a", "a")
    change("a", rename="d")
    change("b", rename="a")
    assert found(chat_server, "word") == [("a", "word in a"), ("d", "word in c"), ("d", "word in c as a")]
    assert found(chat_server, "word", places=["a"]) == [("a", "word in a")]


@pytest.mark.parametrize(
    ("query", "rule"),
    [
        ({}, "search_what"),
        ({"text": " \u0301 "}, "search_what"),
        ({"text": "x", "places": "geral"}, "search_where"),
        ({"text": "x", "places": ["geral"] * 1001}, "search_where"),
        ({"text": "x" * 5000}, "text_long"),
        ({"text": "x", "user": "nobody"}, "user_unknown"),
    ],
)
def test_invalid_search_is_refused_with_a_reason(query, rule):
    assert ChatServer().send("search", **query)["rule"] == rule


def test_index_segments_are_written_when_idle_and_excluded_from_the_state_hash():
    chat_server = indexing(SEGMENT, SEGMENT)
    for number in range(5 * SEGMENT):
        chat_server.time.now += 2 * word_index.QUIET_SECONDS
        chat_server.publish(f"text {number}")
    assert not chat_server.disk.tables["search"].rows
    digest = chat_server.node.chat.digest
    chat_server.wait(0.5)
    assert len(chat_server.disk.tables["search"].rows) == chat_server.node.chat.applied // SEGMENT
    assert chat_server.node.chat.digest == digest
    again = Server("a", ("a",), chat_server.time, rank=1, disk=chat_server.disk)
    again.wait(3.0)
    assert len(again.ask(request("search", text="text"))["messages"]) == 5 * SEGMENT


def test_indexed_search_matches_a_full_scan(monkeypatch):
    for name, value in {"PAGE_TERMS": 3, "COMMON_FROM": 4, "MEMORY_MAX": 4000}.items():
        monkeypatch.setattr(word_index, name, value)
    chance, chat_server = random.Random(1), indexing(40, 7)

    def words(most, longest):
        count = chance.randint(1, most)
        return ["".join(chance.choices("xyÇ👍", k=chance.randint(1, longest))) for _word in range(count)]

    texts = [chance.choice(" \n\t\xa0").join(words(5, 4)) for _text in range(150)]
    for text in texts:
        chat_server.publish(text)
    for _search in range(40):
        wanted = words(3, 3)
        expected = [("geral", text) for text in texts if all(word in text for word in wanted)]
        assert found(chat_server, " ".join(wanted).replace("Ç", "c"), limit=30) == expected
    assert len(chat_server.disk.tables["search"].rows) > len(texts) // 40 + 1, (
        "segments end when their memory is used up"
    )


@pytest.mark.parametrize(
    ("text", "query", "expected"),
    [
        ("rare", {}, ["rare word"]),
        ("one two", {}, []),
        ("word", {"places": ["small"]}, ["rare word"]),
        ("spam", {}, []),
    ],
)
def test_search_reads_only_matching_entries(text, query, expected, monkeypatch):
    chat_server = indexing(60, 1)
    chat_server.send("channel", channel="small")
    chat_server.publish("rare word", "small")
    for _round in range(36):
        chat_server.publish("word one")
        chat_server.publish("word two")
        chat_server.send("publish", user="bia", channel="geral", message="spam")
    chat_server.send("moderate", action="hide", user="bia")
    chat_server.wait(3.0)
    read = []
    monkeypatch.setattr(
        search, "searchable_text", lambda entry: read.append(entry.body.text) or word_index.searchable_text(entry)
    )
    assert [message for _place, message in found(chat_server, text, **query)] == expected
    assert len(read) <= len(expected) + 2, "each of the two segments tests its heads after one rejected match"


@pytest.mark.parametrize("damage", [None, (b"\x91", 0), (b"\x90", 0), (7, 0)])
def test_corrupt_search_index_page_does_not_change_search_results(damage):
    chat_server = indexing(SEGMENT, SEGMENT)
    for number in range(3 * SEGMENT):
        chat_server.publish(f"text {number}x")
    chat_server.wait(2.0)
    for key in chat_server.disk.tables["postings"].rows:
        chat_server.node.chat.tables.put_local("postings", key, damage)
    assert found(chat_server, "text 5x") == [("geral", "text 5x")]


@pytest.mark.parametrize("table", ["search", "postings"])
def test_index_bit_flips_do_not_change_results(table):
    chat_server = indexing(SEGMENT, SEGMENT)
    for number in range(3 * SEGMENT):
        chat_server.publish(f"text {number}x")
    chat_server.wait(2.0)

    def flipped(value):
        if isinstance(value, int):
            return [value ^ 1, value ^ 64]
        return [value[:at] + bytes([value[at] ^ 2]) + value[at + 1 :] for at in range(len(value))]

    tried = 0
    for key, row in list(chat_server.disk.tables[table].rows.items()):
        for column, value in enumerate(row):
            for wrong in flipped(value):
                chat_server.node.chat.tables.put_local(table, key, (*row[:column], wrong, *row[column + 1 :]))
                assert [found["message"] for found in chat_server.send("search", text="text 5x")["messages"]] == [
                    "text 5x"
                ]
                tried += 1
        chat_server.node.chat.tables.put_local(table, key, row)
    assert tried > 50


def test_search_finds_messages_that_a_hidden_user_sent_after_being_unmuted(chat_server):
    chat_server.send("publish", user="bia", channel="geral", message="word before")
    chat_server.send("moderate", action="hide", user="bia")
    chat_server.send("moderate", action="unmute", user="bia")
    later = [f"word {number}" for number in range(3 * SEGMENT)]
    for text in later:
        chat_server.send("publish", user="bia", channel="geral", message=text)
    assert found(chat_server, "word") == [("geral", text) for text in later]


@pytest.mark.parametrize("common_from", [2, 512], ids=["bits", "lists"])
def test_search_indexing_resumes_a_partial_segment_after_a_restart(monkeypatch, common_from):
    monkeypatch.setattr(word_index, "COMMON_FROM", common_from)
    monkeypatch.setattr(search, "REJECTED_MAX", 0)
    chat_server = indexing(1000, 1)
    for number in range(6):
        chat_server.publish(f"before {number}")
    chat_server.wait(word_index.SAVE_SECONDS + 1)
    indexed, read = chat_server.node.chat.applied, []
    chat_server.start()
    chat_server.node._indexer._step = 1
    add = word_index.GrowingSegment.add
    monkeypatch.setattr(word_index.GrowingSegment, "add", lambda self, text: (add(self, text), read.append(self.last)))
    chat_server.wait(0.5)
    chat_server.publish("after 3")
    chat_server.wait(word_index.SAVE_SECONDS + 1)
    assert read == list(range(indexed + 1, chat_server.node.chat.applied + 1))
    assert [(key, row[0]) for key, row in chat_server.disk.tables["search"].rows.items()] == [
        ((1,), chat_server.node.chat.applied)
    ]
    assert found(chat_server, "3") == [("geral", "before 3"), ("geral", "after 3")]
    assert len(found(chat_server, "before")) == 6


@pytest.mark.parametrize(("place", "count", "has_tested_heads"), [("geral", 20, False), ("other", 1, True)])
def test_search_tests_authors_and_channels_only_after_it_has_rejected_matches(
    monkeypatch, place, count, has_tested_heads
):
    chat_server = indexing(1000, 1)
    chat_server.send("channel", channel="other")
    chat_server.publish("word", "other")
    for _number in range(20):
        chat_server.publish("word")
    tested = []
    with_head = word_index.GrowingSegment.with_head
    monkeypatch.setattr(word_index.GrowingSegment, "with_head", lambda *args: tested.append(1) or with_head(*args))
    assert len(found(chat_server, "word", places=[place])) == count
    assert bool(tested) == has_tested_heads


def test_search_finds_all_messages_after_a_restart_with_a_corrupt_index_segment():
    chat_server = indexing(1000, 1)
    chat_server.publish("text before")
    chat_server.wait(word_index.SAVE_SECONDS + 2.0, step=0.5)
    pages = chat_server.disk.tables["postings"]
    assert pages.rows
    for key in list(pages.rows):
        pages.write(key, (b"\x90", 0))
    chat_server.start()
    chat_server.node._indexer._step = 1
    chat_server.wait(1.0)
    chat_server.publish("text after")
    assert found(chat_server, "text") == [("geral", "text before"), ("geral", "text after")]


def test_search_indexing_of_long_messages_is_spread_over_several_loop_iterations(monkeypatch):
    monkeypatch.setattr(word_index, "BYTES_AT_ONCE", 1)
    chat_server = indexing(1000, 8)
    for number in range(8):
        chat_server.publish(f"text {number}x")
    chat_server.turn(word_index.QUIET_SECONDS + 0.01)
    assert chat_server.node._indexer.segment_before(1000).last == chat_server.node.log.last.index - 7
    assert found(chat_server, "text 5x") == [("geral", "text 5x")]


def server_with_unindexed_messages():
    """Return a server whose index is three turns behind, and a function that returns the last indexed entry."""
    chat_server = indexing(10_000, 2 * word_index.ENTRIES_AT_ONCE)
    for number in range(4 * word_index.ENTRIES_AT_ONCE):
        chat_server.publish(f"text {number}")
    chat_server.turn(0.02)  # a server that has just been busy skips its timers
    return chat_server, lambda: chat_server.node._indexer._growing.last


def test_search_index_catches_up_in_short_turns_with_rests_between_them():
    chat_server, last_indexed = server_with_unindexed_messages()
    chat_server.turn(word_index.QUIET_SECONDS + 0.001)
    assert last_indexed() == word_index.ENTRIES_AT_ONCE
    chat_server.turn(word_index.CATCH_UP_REST_SECONDS / 2)
    assert last_indexed() == word_index.ENTRIES_AT_ONCE
    chat_server.turn(word_index.CATCH_UP_REST_SECONDS)
    assert last_indexed() == 2 * word_index.ENTRIES_AT_ONCE


def test_search_indexing_waits_while_another_role_in_the_process_is_busy():
    chat_server, last_indexed = server_with_unindexed_messages()
    chat_server.node.requests.read_queue.is_cpu_contended = True
    chat_server.wait(1.0)
    assert last_indexed() == 0
    chat_server.node.requests.read_queue.is_cpu_contended = False
    chat_server.wait(1.0)
    assert last_indexed() == 3 * word_index.ENTRIES_AT_ONCE
