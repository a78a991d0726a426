"""Runs the groups of tests one after another, each with its own number of workers, and prints the time of each.

    python -m tests.support.stages [pytest's own arguments]

Each *stage* is one run of pytest. The first imports every test, and saves the *plan*: the files that have tests of each
group. A later stage imports only its own files, or is left out if it has none. A stage that `-x` stops deletes the
plan, which ends the run. Each stage adds its test suite to the file of `--junitxml`.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.support.groups import GROUPS, group_of, worker_count


class Stage:
    """A plugin of pytest, for `--stage=GROUP:PLAN`. It keeps the tests of that group."""

    def __init__(self, option):
        group, _, plan = option.partition(":")
        self._group = group
        self._plan = Path(plan)
        self._is_first = group == GROUPS[0]
        self._files = None if self._is_first else set(read_plan(self._plan)[group])

    def pytest_ignore_collect(self, collection_path):
        is_needless = (
            not self._is_first and collection_path.match("test_*.py") and str(collection_path) not in self._files
        )
        return is_needless or None

    @pytest.hookimpl(trylast=True)  # after the tier, -m and -k have selected
    def pytest_collection_modifyitems(self, config, items):
        groups = {item: group_of(item) for item in items}
        if self._is_first and getattr(config, "workerinput", {}).get("workerid", "gw0") == "gw0":
            files = {group: sorted({str(item.path) for item in items if groups[item] == group}) for group in GROUPS}
            self._plan.write_text(json.dumps(files), "utf-8")
        config.hook.pytest_deselected(items=[item for item in items if groups[item] != self._group])
        items[:] = [item for item in items if groups[item] == self._group]

    @pytest.hookimpl(wrapper=True)  # around the hook that overwrites the file of --junitxml
    def pytest_sessionfinish(self, session: pytest.Session) -> Generator[None]:
        if hasattr(session.config, "workerinput"):
            return (yield)
        if session.shouldfail:
            self._plan.unlink(missing_ok=True)
        report_name = session.config.getoption("xmlpath", None)
        if self._is_first or not report_name:
            return (yield)
        path = Path(os.path.expandvars(report_name)).expanduser()
        report = ElementTree.parse(path)
        result = yield
        report.getroot().extend(ElementTree.parse(path).getroot())
        report.write(path, "utf-8", xml_declaration=True)
        return result


def read_plan(path):
    return json.loads(path.read_text("utf-8"))


def run_stages(arguments, plan):
    """Return pytest's status of the first stage that failed. Without `-x`, the later stages still run."""
    # Once the first stage has written that file, pytest would take it for a test, and look for its settings there.
    arguments = "\0".join(arguments).replace("--costs\0", "--costs=").split("\0") if arguments else []
    outcomes = {}
    for group in GROUPS:
        if outcomes and not read_plan(plan)[group]:
            continue
        workers = worker_count(group)
        print(f"Stage {group}, {workers or 1} at a time", flush=True)
        began = time.monotonic()
        # The tests of a file share a cluster or a build, so one worker gets them all. Tests in containers share little,
        # and are so few that a file which waits behind a long one would leave the other worker idle.
        dealing = "worksteal" if group == "containers" else "loadfile"
        options = ["-n", str(workers), "--dist", dealing, "--no-loadscope-reorder", f"--stage={group}:{plan}"]
        status = subprocess.run([sys.executable, "-m", "pytest", *options, *arguments], check=False).returncode
        outcomes[group] = status, time.monotonic() - began
        was_stopped = status not in (
            pytest.ExitCode.OK,
            pytest.ExitCode.TESTS_FAILED,
            pytest.ExitCode.NO_TESTS_COLLECTED,
        )
        if was_stopped or not plan.exists():
            break

    ran = {group: outcome for group, outcome in outcomes.items() if outcome[0] != pytest.ExitCode.NO_TESTS_COLLECTED}
    for group, (status, seconds) in ran.items():
        print(f"{seconds:5.0f} s  {group}: {'FAILED' if status else 'passed'}")
    if not ran:
        return pytest.ExitCode.NO_TESTS_COLLECTED
    return next((status for status, _ in ran.values() if status), pytest.ExitCode.OK)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        try:
            sys.exit(run_stages(sys.argv[1:], Path(folder, "plan.json")))
        except KeyboardInterrupt:
            sys.exit(pytest.ExitCode.INTERRUPTED)
