"""The number of files that this program may open; the last ones are reserved for itself."""

import resource

import pytest

from coreto.net.open_file_limit import files_max, is_reserved, raise_files_limit

SYSTEM_MAX = 10_240
"""The maximum for one process on macOS, which does not report a limit."""


@pytest.fixture
def limits(monkeypatch):
    """The limits of a system that refuses more than it reports."""
    held = [256, resource.RLIM_INFINITY]

    def put(_kind, wanted):
        if wanted[0] > SYSTEM_MAX:
            raise ValueError("current limit exceeds maximum limit")
        held[:] = wanted

    monkeypatch.setattr(resource, "getrlimit", lambda _kind: tuple(held))
    monkeypatch.setattr(resource, "setrlimit", put)
    return held


def test_open_file_limit_is_reduced_until_the_system_accepts_it(limits):
    raise_files_limit()
    assert limits == [8_192, resource.RLIM_INFINITY]
    assert files_max() == 8_192


def test_open_file_limit_is_kept_if_it_cannot_be_raised(limits):
    limits[1] = 256
    raise_files_limit()
    assert files_max() == 256


def test_highest_file_descriptors_are_reserved_for_the_programs_own_files(limits):
    assert [number for number in range(256) if is_reserved(number)] == list(range(224, 256))
