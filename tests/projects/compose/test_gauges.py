"""The engine's clock and disk, from readings."""

import pytest

from coreto.projects.compose.engine_clock_and_disk import DiskWatch, EngineClock

GIB, MIB = 1 << 30, 1 << 20


def offset_of(clock):
    monotonic, unix = clock.now()
    return round(unix - monotonic, 3)


def test_container_clock_offset_ignores_delayed_readings_but_follows_clock_jumps():
    clock = EngineClock()
    clock.add_reading(1000.0, 10.0)
    clock.add_reading(1000.5, 13.0)
    assert offset_of(clock) == 990
    clock.add_reading(1124.0, 14.0)
    assert offset_of(clock) == 1110
    for second in range(8):
        clock.add_reading(500.0 + second, 15.0 + second)
    assert offset_of(clock) == 485


@pytest.mark.parametrize(("free", "per_second"), [(50 * GIB, 150 * MIB), (50 * GIB, 3 * GIB), (GIB, 20 * MIB)])
def test_fast_filling_disk_is_detected_a_few_seconds_before_it_reaches_the_reserve(free, per_second):
    disk, now, reserve = DiskWatch(), 0.0, min(2 * GIB, free // 4)
    while not disk.is_nearly_full(left := int(free - now * per_second), now):
        now += 0.5
    assert reserve + 3 * per_second < left <= reserve + 4 * per_second


def test_disk_with_little_room_is_usable_and_a_full_one_is_not():
    disk = DiskWatch()
    assert not any(disk.is_nearly_full(500 * MIB - second * MIB, second) for second in range(100))
    assert DiskWatch().is_nearly_full(99 * MIB, 0.0)
