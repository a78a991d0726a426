"""What makes Podman's logs and lookups like Docker's."""

import struct

import pytest

from coreto.projects.compose.podman import FollowedLines, OwnNamesFilter, without_inner_stamps

HEADER = struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 1)


def no_such_name(name, protocol=17):
    answer = struct.pack(">6H", 1, 0x8183, 1, 0, 0, 0) + bytes([len(name)]) + name + b"\0\0\1\0\1"
    frame = bytes(12) + b"\x08\x00\x45" + bytes(8) + bytes([protocol]) + bytes(10) + bytes(8) + answer
    return struct.pack("<4I", 0, 0, len(frame), len(frame)) + frame


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_dns_filter_drops_failed_lookups_only_for_the_projects_own_host_names(size):
    kept = no_such_name(b"brokre") + no_such_name(b"broker", protocol=6)
    stream, sieve = HEADER + no_such_name(b"Broker") + kept, OwnNamesFilter(["broker"])
    assert b"".join(sieve.feed(stream[at : at + size]) for at in range(0, len(stream), size)) == HEADER + kept


def test_podman_timestamps_are_stripped_from_log_lines_but_program_timestamps_are_kept():
    stamp, own = "2026-03-01T12:00:00.123456789-03:00 ", "2026-03-01T12:00:00.123Z "
    assert without_inner_stamps(f"{stamp}at {own}half{stamp} whole{stamp}") == f"{stamp}at {own}half whole"


def test_second_log_read_returns_the_missed_lines():
    stamps = [f"2026-03-01T12:00:00.00000000{digit}Z" for digit in range(5)]
    followed = FollowedLines()
    assert all(map(followed.note, [stamps[1], stamps[3], "Error:"]))
    assert followed.since() == 1772366399
    again = [stamps[number] for number in (0, 1, 1, 2, 3, 4)]
    assert list(map(followed.is_new, again)) == [False, False, True, True, False, True]
