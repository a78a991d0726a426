"""A search covers the whole history, with and without the index of words."""

import random

import pytest

from coreto.core.chat import search, word_index
from tests.core.server.chatting import Town
from tests.support.machines import Server, request

SEGMENT = 4


def indexing(segment, step):
    town = Town()
    indexer = town.node._indexer
    indexer._segment_entries = indexer._growing._entries_max = segment
    indexer._step = step
    return town


@pytest.fixture(params=["from the log", "from the growing segment", "from stored segments"])
def town(request, monkeypatch):
    if request.param == "from the log":
        return Town()
    monkeypatch.setattr(search, "FEW_MATCHES", 1)
    return indexing(SEGMENT, SEGMENT) if request.param == "from stored segments" else indexing(1000, 1)


def found(town, text, user="ana", **query):
    """Return place and text of all matches, the oldest first."""
    town.wait(1.0)
    rows, before = [], 0
    while True:
        answer = town.tell("search", user=user, text=text, before=before, **query)
        rows[:0] = [(row.get("channel") or "@" + row["dst"], row["message"]) for row in answer["messages"]]
        if not answer["more"]:
            return rows
        before = answer["before"]


def test_all_words_are_found_as_parts_of_words_or_of_the_author_without_case_and_accents(town):
    for text in ("Reunião\nàs 10", "reunião amanhã", "nada", "100% _certo_"):
        town.publish(text)
    assert found(town, "UNIAO as") == [("geral", "Reunião\nàs 10")]
    assert found(town, "ana %") == [("geral", "100% _certo_")]
    assert found(town, "geral") == found(town, "bia") == []


def test_search_that_hits_its_work_limit_returns_a_cursor(town, monkeypatch):
    monkeypatch.setattr(search, "WORK_MAX", 1)
    texts = [f"text {number}" for number in range(3 * SEGMENT)]
    for text in texts:
        town.publish(text)
    assert town.tell("search", text="text")["more"] is True
    assert found(town, "text") == [("geral", text) for text in texts]


def test_limit_gives_the_newest_matches_with_their_numbers(town):
    for number in range(10):
        town.publish(f"text {number}")
    assert [row["seq"] for row in town.tell("search", text="text", limit=3)["messages"]] == [8, 9, 10]


def test_refused_repeated_and_hidden_messages_are_not_found(town):
    town.publish("word refused", "nowhere")
    town.tell("channel", channel="nowhere")
    for _attempt in range(2):
        town.tell("publish", user="ana", channel="geral", message="word once", id="same")
    index = town.publish("word hidden")["index"]
    town.tell("publish", user="bia", channel="geral", message="word of bia")
    assert len(found(town, "word")) == 3
    town.tell("moderate", action="hide", number=index)
    town.tell("moderate", action="hide", user="bia")
    assert found(town, "word") == [("geral", "word once")]
    assert found(town, "teacher") == []


def test_direct_messages_are_found_only_for_their_two_users(town):
    town.tell("login", user="caio")
    town.message("ana", "bia", "word one")
    town.message("caio", "ana", "word two")
    town.publish("word three")
    assert found(town, "word", "bia") == [("@bia", "word one"), ("geral", "word three")]
    assert found(town, "word", places=["@caio"]) == [("@ana", "word two")]
    assert found(town, "word", "", places=["@bia"]) == []


def test_messages_are_found_under_the_current_name_of_their_channel(town):
    def change(channel, **how):
        assert town.tell("change_channel", user="ana", channel=channel, **how)["status"] == "sucesso"

    for channel in ("a", "c", "gone"):
        town.tell("channel", channel=channel, user="ana")
        town.publish(f"word in {channel}", channel)
    change("gone", remove=True)
    change("a", rename="b")
    change("c", rename="a")
    town.publish("word in c as a", "a")
    change("a", rename="d")
    change("b", rename="a")
    assert found(town, "word") == [("a", "word in a"), ("d", "word in c"), ("d", "word in c as a")]
    assert found(town, "word", places=["a"]) == [("a", "word in a")]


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
    assert Town().tell("search", **query)["rule"] == rule


def test_index_segments_are_written_when_idle_and_excluded_from_the_state_hash():
    town = indexing(SEGMENT, SEGMENT)
    for number in range(5 * SEGMENT):
        town.time.now += 2 * word_index.QUIET_SECONDS
        town.publish(f"text {number}")
    assert not town.disk.tables["search"].rows
    digest = town.node.chat.digest
    town.wait(0.5)
    assert len(town.disk.tables["search"].rows) == town.node.chat.applied // SEGMENT
    assert town.node.chat.digest == digest
    again = Server("a", ("a",), town.time, rank=1, disk=town.disk)
    again.wait(3.0)
    assert len(again.ask(request("search", text="text"))["messages"]) == 5 * SEGMENT


def test_indexed_search_matches_a_full_scan(monkeypatch):
    for name, value in {"PAGE_TERMS": 3, "COMMON_FROM": 4, "MEMORY_MAX": 4000}.items():
        monkeypatch.setattr(word_index, name, value)
    chance, town = random.Random(1), indexing(40, 7)

    def words(most, longest):
        count = chance.randint(1, most)
        return ["".join(chance.choices("xyÇ👍", k=chance.randint(1, longest))) for _word in range(count)]

    texts = [chance.choice(" \n\t\xa0").join(words(5, 4)) for _text in range(150)]
    for text in texts:
        town.publish(text)
    for _search in range(40):
        wanted = words(3, 3)
        expected = [("geral", text) for text in texts if all(word in text for word in wanted)]
        assert found(town, " ".join(wanted).replace("Ç", "c"), limit=30) == expected
    assert len(town.disk.tables["search"].rows) > len(texts) // 40 + 1, "segments end when their memory is used up"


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
    town = indexing(60, 1)
    town.tell("channel", channel="small")
    town.publish("rare word", "small")
    for _round in range(36):
        town.publish("word one")
        town.publish("word two")
        town.tell("publish", user="bia", channel="geral", message="spam")
    town.tell("moderate", action="hide", user="bia")
    town.wait(3.0)
    read = []
    monkeypatch.setattr(
        search, "searchable_text", lambda entry: read.append(entry.body.text) or word_index.searchable_text(entry)
    )
    assert [message for _place, message in found(town, text, **query)] == read == expected


@pytest.mark.parametrize("damage", [None, (b"\x91", 0), (b"\x90", 0), (7, 0)])
def test_damaged_page_of_the_index_changes_no_result(damage):
    town = indexing(SEGMENT, SEGMENT)
    for number in range(3 * SEGMENT):
        town.publish(f"text {number}x")
    town.wait(2.0)
    for key in town.disk.tables["postings"].rows:
        town.node.chat.tables.put_local("postings", key, damage)
    assert found(town, "text 5x") == [("geral", "text 5x")]


@pytest.mark.parametrize("table", ["search", "postings"])
def test_index_bit_flips_do_not_change_results(table):
    town = indexing(SEGMENT, SEGMENT)
    for number in range(3 * SEGMENT):
        town.publish(f"text {number}x")
    town.wait(2.0)

    def flipped(value):
        if isinstance(value, int):
            return [value ^ 1, value ^ 64]
        return [value[:at] + bytes([value[at] ^ 2]) + value[at + 1 :] for at in range(len(value))]

    tried = 0
    for key, row in list(town.disk.tables[table].rows.items()):
        for column, value in enumerate(row):
            for wrong in flipped(value):
                town.node.chat.tables.put_local(table, key, (*row[:column], wrong, *row[column + 1 :]))
                assert [found["message"] for found in town.tell("search", text="text 5x")["messages"]] == ["text 5x"]
                tried += 1
        town.node.chat.tables.put_local(table, key, row)
    assert tried > 50


def test_hidden_users_later_messages_in_the_same_segment_are_still_found(town):
    town.tell("publish", user="bia", channel="geral", message="word before")
    town.tell("moderate", action="hide", user="bia")
    town.tell("moderate", action="unmute", user="bia")
    later = [f"word {number}" for number in range(3 * SEGMENT)]
    for text in later:
        town.tell("publish", user="bia", channel="geral", message=text)
    assert found(town, "word") == [("geral", text) for text in later]


@pytest.mark.parametrize("common_from", [2, 512], ids=["bits", "lists"])
def test_restart_continues_the_partial_segment(monkeypatch, common_from):
    monkeypatch.setattr(word_index, "COMMON_FROM", common_from)
    monkeypatch.setattr(search, "FEW_MATCHES", 1)
    town = indexing(1000, 1)
    for number in range(6):
        town.publish(f"before {number}")
    town.wait(word_index.SAVE_SECONDS + 1)
    indexed, read = town.node.chat.applied, []
    town.start()
    town.node._indexer._step = 1
    add = word_index.GrowingSegment.add
    monkeypatch.setattr(word_index.GrowingSegment, "add", lambda self, text: (add(self, text), read.append(self.last)))
    town.wait(0.5)
    town.publish("after 3")
    town.wait(word_index.SAVE_SECONDS + 1)
    assert read == list(range(indexed + 1, town.node.chat.applied + 1))
    assert [(key, row[0]) for key, row in town.disk.tables["search"].rows.items()] == [((1,), town.node.chat.applied)]
    assert found(town, "3") == [("geral", "before 3"), ("geral", "after 3")]
    assert len(found(town, "before")) == 6


def test_segment_with_a_damaged_page_is_not_continued_after_a_restart():
    town = indexing(1000, 1)
    town.publish("text before")
    town.wait(word_index.SAVE_SECONDS + 2.0, step=0.5)
    pages = town.disk.tables["postings"]
    assert pages.rows
    for key in list(pages.rows):
        pages.write(key, (b"\x90", 0))
    town.start()
    town.node._indexer._step = 1
    town.wait(1.0)
    town.publish("text after")
    assert found(town, "text") == [("geral", "text before"), ("geral", "text after")]


def test_long_messages_are_indexed_over_several_turns(monkeypatch):
    monkeypatch.setattr(word_index, "BYTES_AT_ONCE", 1)
    town = indexing(1000, 8)
    for number in range(8):
        town.publish(f"text {number}x")
    town.turn(word_index.QUIET_SECONDS + 0.01)
    assert town.node._indexer.segment_before(1000).last == town.node.log.last.index - 7
    assert found(town, "text 5x") == [("geral", "text 5x")]
