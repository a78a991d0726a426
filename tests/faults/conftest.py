"""Clusters for fault tests: each test runs with threads and with processes."""

from collections.abc import Iterator

import pytest

from tests.support.fault_harness import FaultHarness, fault_harness

IN_PROCESSES = pytest.mark.nightly("CI runs this on threads, and each command on processes in effects/test_effects.py")


@pytest.fixture(params=["threads", pytest.param("processes", marks=IN_PROCESSES)])
def kind(request: pytest.FixtureRequest) -> str:
    """Whether the roles are threads or processes."""
    return str(request.param)


@pytest.fixture
def harness(kind: str) -> Iterator[FaultHarness]:
    """A cluster that runs."""
    with fault_harness(kind) as made:
        yield made
