"""Fails a test during which anything crashes, unless the test declares it with `expects_crash("KeyError")`."""

import pytest

from tests.support.crashes import CrashWatcher, describe_crashes


class CrashGuard:
    """A pytest plugin. A crash in a shared fixture fails the test that was running, or that tore the fixture down."""

    def __init__(self, config):
        self._watcher = CrashWatcher().__enter__()
        config.add_cleanup(self._watcher.__exit__)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        expected_types = [name for mark in item.iter_markers("expects_crash") for name in mark.args]
        tracebacks = self._watcher.take(expected_types)
        if tracebacks and report.failed:
            report.sections.append(("crashes", describe_crashes(tracebacks)))
        elif tracebacks:
            report.outcome = "failed"
            report.longrepr = describe_crashes(tracebacks)
        return report
