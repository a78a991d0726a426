"""Runs the tests under seeded delays (see `coreto.net.seeded_delays`)."""

import os

import pytest

from coreto.net import seeded_delays


def use_seed(seed):
    """Use this seed here, and in the processes that are started from now on. An empty seed turns the delays off."""
    os.environ[seeded_delays.SEED_VARIABLE] = seeded_delays._seed = seed
    seeded_delays.is_on = bool(seed)
    seeded_delays._generators = {}


class SeededDelays:
    """A plugin of pytest, for `--delays SEED`."""

    def __init__(self, seed):
        self._seed = seed

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item):
        """Give each test its own delays, which do not depend on the tests before it."""
        use_seed(f"{self._seed} {item.nodeid}")

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        if report.failed:
            hold = os.environ.get("TEST_HOLD_SECONDS")
            flags = f"--seeds {self._seed}" + (f" --hold {hold}" if hold else "")
            report.sections.append(("seeded delays", f"To repeat: scripts/races {flags} '{item.nodeid}'"))
        return report
