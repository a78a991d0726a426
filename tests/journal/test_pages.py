"""The memory for the last messages."""

import itertools
import tracemalloc

import msgspec
import pytest

from coreto.journal.message_buffer import PAGE_BYTES, MessageBuffer
from coreto.journal.traffic_events import Item, Sent

MANY = 10**9


def message(number, size=1):
    """A message of about this many bytes."""
    return Sent(role="broker", peer="s2", kind="work", first=number, items=(Item("c" * size),))


def numbers(pages):
    return [message.first for message in pages.messages()]


def filled(most, most_bytes, count, size):
    pages = MessageBuffer(most, most_bytes)
    for number in range(count):
        pages.extend([message(number, size)])
    return pages


@pytest.mark.parametrize("count", [0, 1, 999, 1000])
def test_trace_buffer_keeps_all_messages_below_its_count_limit(count):
    pages = filled(1000, MANY, count, 1000)
    assert numbers(pages) == list(range(count))


def test_trace_buffer_drops_its_oldest_messages_above_its_count_limit():
    size = PAGE_BYTES // 10
    pages = filled(50, MANY, 1000, size)
    kept = numbers(pages)
    assert kept == list(range(1000 - len(kept), 1000))
    assert 50 <= len(kept) <= 50 + 10


@pytest.mark.parametrize("size", [100, PAGE_BYTES // 10, 10 * PAGE_BYTES])
def test_trace_buffer_respects_its_byte_limit_when_messages_are_large(size):
    """A message with hundreds of requests needs as much memory as hundreds of small ones."""
    most_bytes = 40 * PAGE_BYTES
    pages = filled(MANY, most_bytes, 80 * PAGE_BYTES // size, size)
    kept = pages.messages()
    assert sum(len(one.items[0].who) for one in kept) <= most_bytes
    assert len(kept) * size >= most_bytes // 4
    assert [one.first for one in kept][-1] == 80 * PAGE_BYTES // size - 1


def test_trace_buffer_keeps_an_oversized_message_until_the_next_one_arrives():
    pages = filled(10, PAGE_BYTES, 1, 5 * PAGE_BYTES)
    assert numbers(pages) == [0]
    pages.extend([message(1)])
    assert numbers(pages) == [1]


def test_trace_buffer_uses_little_more_memory_than_its_encoded_messages():
    tracemalloc.start()
    try:
        pages = filled(MANY, MANY, 40 * PAGE_BYTES // 200, 200)
        taken, _peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert taken < 1.2 * sum(len(msgspec.msgpack.encode(one)) for one in pages.messages())


def test_latest_messages_of_a_period_are_found_although_they_arrived_out_of_order():
    times = list(range(200))
    times[20], times[150] = times[150], times[20]
    pages = MessageBuffer(MANY, MANY)
    for batch in itertools.batched(times, 4, strict=True):
        pages.extend([msgspec.structs.replace(message(time, PAGE_BYTES // 10), time=float(time)) for time in batch])
    assert [one.first for one in pages.messages(until=155, count=30)] == list(range(126, 156))
    assert [one.first for one in pages.messages(since=18, until=22, count=30)] == list(range(18, 23))
