"""No file of a container hides another."""

import io
import tarfile

import pytest

from coreto.projects.compose import files
from coreto.projects.compose.files import Files, read_archive


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    for name, value in {"BYTES_MAX": 200, "FILE_BYTES_MAX": 100, "END_BYTES": 4, "FILES_MAX": 5}.items():
        monkeypatch.setattr(files, name, value)


def archive(**contents):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as packed:
        for name, content in contents.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            packed.addfile(member, io.BytesIO(content))
    return io.BytesIO(stream.getvalue())


def test_container_archive_that_is_empty_or_has_only_small_files_is_read_completely():
    assert read_archive(archive(a=b"1", b=b"2" * 100), "/") == Files({"/a": b"1", "/b": b"2" * 100}, is_whole=True)
    assert read_archive(io.BytesIO(), "/") == Files({}, is_whole=True)


def test_large_file_in_a_container_archive_is_truncated_and_later_files_are_still_read():
    read = read_archive(archive(log=b"head" + b"x" * 999 + b"tail", texts=b"stored"), "/data")
    assert read == Files({"/data/log": b"headtail", "/data/texts": b"stored"}, is_whole=False)


def test_exceeding_the_byte_limit_truncates_the_largest_file():
    read = read_archive(archive(a=b"a" * 90, b=b"b" * 100, texts=b"t" * 20), "/")
    assert read == Files({"/a": b"a" * 90, "/b": b"b" * 8, "/texts": b"t" * 20}, is_whole=False)


def test_container_archive_that_is_truncated_or_has_too_many_files_is_marked_incomplete():
    assert not read_archive(archive(**dict.fromkeys("abcdef", b"")), "/").is_whole
    assert not read_archive(io.BytesIO(archive(a=b"a" * 90).read(550)), "/").is_whole
