"""A changed bit in a write-ahead log is reported as damage or has no effect; synced data is never lost without an
error."""

import shutil
import struct
import subprocess
import sys
from contextlib import closing

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from coreto.store.database import StoreError
from coreto.store.server import FILE_NAME, ServerStore
from coreto.store.wal import FRAME_HEADER_BYTES, HEADER_BYTES, WAL_SUFFIX, find_wal_damage
from tests.support.logs import batches

pytestmark = pytest.mark.processes

WAL = FILE_NAME + WAL_SUFFIX
SIZES = (1, 2, 3, 40, 1, 1, 60, 2)
COMMITTED = sum(SIZES)

LIVE_AND_DIE = """
import os, sys
from pathlib import Path
from tests.support.logs import batches, bootstrapped_store, logged

store = bootstrapped_store(Path(sys.argv[1]))
for number, batch in enumerate(batches(*map(int, sys.argv[2:])), 1):
    store.persist(logged(batch, number=number))
os._exit(9)
"""


def killed(folder, *sizes):
    """Write these batches in a program that is then killed; return its folder."""
    subprocess.run([sys.executable, "-c", LIVE_AND_DIE, folder, *map(str, sizes)], check=False, timeout=60)
    return folder


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return killed(tmp_path_factory.mktemp("server") / "killed", *SIZES)


@pytest.fixture
def copy(folder, tmp_path):
    return shutil.copytree(folder, tmp_path / "copy")


def frame_bytes(folder):
    (page_size,) = struct.unpack_from(">I", (folder / WAL).read_bytes(), 8)
    return FRAME_HEADER_BYTES + page_size


def commits(folder):
    """Where each transaction ends in the file, in bytes."""
    raw, size = (folder / WAL).read_bytes(), frame_bytes(folder)
    frames = range(HEADER_BYTES, len(raw), size)
    return [at + size for at in frames if struct.unpack_from(">I", raw, at + 4) != (0,)]


def flip(folder, place, bit=0):
    raw = bytearray((folder / WAL).read_bytes())
    raw[place] ^= 1 << bit
    (folder / WAL).write_bytes(raw)


def length(folder):
    with closing(ServerStore(folder)) as store:
        assert store.log.damages() == ()
        last = store.log.last_batch()
        return last.last if last else 0


def test_write_ahead_log_of_a_killed_program_is_intact(copy):
    assert find_wal_damage(copy / FILE_NAME) is None
    assert len(commits(copy)) > len(SIZES)
    start = commits(copy)[-2] - frame_bytes(copy)
    assert start % 512 + FRAME_HEADER_BYTES <= 512, "a commit header in two sectors proves nothing: change SIZES"
    assert length(copy) == COMMITTED


@settings(max_examples=120, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(share=st.floats(0, 1, exclude_max=True), bit=st.integers(0, 7))
def test_flipped_bit_counts_as_damage_unless_it_is_in_the_last_transaction(folder, tmp_path, share, bit):
    copy = tmp_path / "flipped"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(folder, copy)
    place = int(share * (copy / WAL).stat().st_size)
    flip(copy, place, bit)
    if place < commits(folder)[-2]:
        with pytest.raises(StoreError, match="coreto reset"):
            ServerStore(copy)
    else:
        assert length(copy) in (COMMITTED, COMMITTED - SIZES[-1])


@pytest.mark.parametrize("place", range(HEADER_BYTES))
def test_damage_in_any_byte_of_the_header_is_found(copy, place):
    flip(copy, place)
    assert find_wal_damage(copy / FILE_NAME) == 0


@pytest.mark.parametrize("back", [2, 3])
@pytest.mark.parametrize("place", range(FRAME_HEADER_BYTES))
def test_damage_in_any_header_byte_of_the_last_commit_frames_is_found(copy, back, place):
    flip(copy, commits(copy)[-back] - frame_bytes(copy) + place)
    assert find_wal_damage(copy / FILE_NAME) is not None


def test_file_that_ends_inside_its_last_transaction_is_accepted(folder, tmp_path):
    raw, ends = (folder / WAL).read_bytes(), commits(folder)
    for number, cut in enumerate({ends[-2] + 1, ends[-2] + 30, ends[-1] - 1, ends[-2] + frame_bytes(folder)}):
        copy = shutil.copytree(folder, tmp_path / str(number))
        (copy / WAL).write_bytes(raw[: min(cut, ends[-1] - 1)])
        assert length(copy) == COMMITTED - SIZES[-1]


def test_last_transaction_is_dropped_if_its_first_frame_is_missing(copy):
    raw, ends = bytearray((copy / WAL).read_bytes()), commits(copy)
    assert ends[-1] - ends[-2] > frame_bytes(copy), "it has several frames"
    raw[ends[-2] : ends[-2] + frame_bytes(copy)] = bytes(frame_bytes(copy))
    (copy / WAL).write_bytes(raw)
    assert length(copy) == COMMITTED - SIZES[-1]


def test_last_transaction_is_dropped_if_its_final_sectors_are_missing(copy):
    raw = bytearray((copy / WAL).read_bytes())
    raw[-1000:] = bytes(1000)
    (copy / WAL).write_bytes(raw)
    assert length(copy) == COMMITTED - SIZES[-1]


def test_frames_from_before_a_checkpoint_do_not_count_as_damage(tmp_path):
    with closing(ServerStore(tmp_path / "live")) as store:
        made = batches(60, 1, 1)
        store.log.write((made[0],))
        store._connection.execute("PRAGMA wal_checkpoint(RESTART)").fetchall()
        store.log.write((made[1],))
        copy = shutil.copytree(tmp_path / "live", tmp_path / "copy")
        size = (copy / WAL).stat().st_size
        assert commits(copy)[-1] > commits(copy)[0], "old frames remain behind"
        assert find_wal_damage(copy / FILE_NAME) is None
        flip(copy, size - 1)
        assert find_wal_damage(copy / FILE_NAME) is None, "old frames count for nothing"
    assert length(copy) == 61


@pytest.mark.parametrize("content", [b"", b"\0" * 31, b"\0" * 20000, b"\xff" * 20000, b"Dear diary, " * 999])
def test_wal_without_an_intact_frame_is_treated_as_empty(tmp_path, content):
    ServerStore(tmp_path).close()
    (tmp_path / WAL).write_bytes(content)
    assert find_wal_damage(tmp_path / FILE_NAME) is None


def test_damaged_wal_without_a_database_is_harmless(tmp_path):
    (tmp_path / "gone.db-wal").write_bytes(bytes(range(200)))
    assert find_wal_damage(tmp_path / "gone.db") is None
