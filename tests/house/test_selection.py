"""Each test runs in its tier and in the stage of its group, and a test of `compute` that does more fails."""

import os
import re
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from xml.etree import ElementTree

import pytest
import yaml
import zmq

from tests.support.groups import GROUPS, WORKERS_MAX, group_of, only_computing
from tests.support.ports import EVERY_BASE, SPAN, share
from tests.support.tiers import DEFAULT, TESTS, Listing, selects

pytestmark = pytest.mark.processes


def open_zmq_socket():
    with zmq.Context() as context:
        context.socket(zmq.REQ).close()


def hide_a_failed_start():
    with suppress(OSError):
        subprocess.run([os.devnull], check=False)


def sleep_in_a_thread():
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: time.sleep(0))


@pytest.mark.parametrize(
    ("act", "deed"),
    [
        (lambda: socket.socket().close(), "opens a socket"),
        (open_zmq_socket, "opens a socket"),
        (lambda: subprocess.run([sys.executable, "-V"], check=True), "starts a child"),
        (hide_a_failed_start, "starts a child"),
        (lambda: time.sleep(0), "sleeps"),
        (sleep_in_a_thread, "sleeps"),
    ],
)
def test_io_guard_fails_a_compute_only_test_that_does_io(act, deed):
    with pytest.raises(pytest.fail.Exception, match=deed), only_computing():
        act()


def test_io_guard_ignores_a_sleep_in_a_thread_left_by_an_earlier_test():
    go = threading.Event()
    earlier = threading.Thread(target=lambda: go.wait() and time.sleep(0))
    earlier.start()
    with only_computing():
        go.set()
        earlier.join()


def test_most_specific_pattern_wins_in_a_test_selection_list():
    listing = Listing(
        "wire\n!wire/test_codec.py\nwire/test_codec.py::test_one  # why\n!wire/test_codec.py::test_one[b]"
    )
    assert listing.has("tests/wire/test_new.py::test_any")
    assert listing.has("tests/wire/test_codec.py::test_one[a]")
    assert not listing.has("tests/wire/test_codec.py::test_one[b]")
    assert not listing.has("tests/wire/test_codec.py::test_one_more")
    assert listing.has_part_of("wire/test_codec.py")
    assert not listing.has_part_of("wireless/test_chat.py")


def test_every_entry_in_the_default_test_list_exists():
    for entry in DEFAULT.listed:
        file, *names = entry.partition("[")[0].split("::")
        assert (TESTS / file).exists(), entry
        for name in names:
            assert re.search(rf"(def|class) {name}\b", (TESTS / file).read_text("utf-8")), entry


@pytest.mark.parametrize("marked_tier", ["nightly", "release"])
def test_marked_test_runs_only_in_its_own_tier(request, marked_tier):
    tiers = ("default", "ci", "nightly", "release")
    assert "ci" in [tier for tier in tiers if selects(tier, request.node)]
    request.node.add_marker(getattr(pytest.mark, marked_tier)("a reason"))
    assert [tier for tier in tiers if selects(tier, request.node)] == [marked_tier]


def test_marker_that_excludes_a_test_from_ci_requires_a_reason(request):
    request.node.add_marker("nightly")
    with pytest.raises(pytest.UsageError, match="needs the reason"):
        selects("ci", request.node)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not report the processor time of children")
def test_test_cost_includes_child_process_cpu_time(tmp_path):
    (tmp_path / "conftest.py").write_text(
        "from tests.support.costs import *\n"
        "def pytest_configure(config):\n"
        "    config.pluginmanager.register(CostMeter())\n"
        "    config.pluginmanager.register(CostTable('costs.csv'))\n"
    )
    (tmp_path / "test_two.py").write_text(
        "import subprocess, sys\n"
        "def test_cheap(): pass\n"
        "def test_dear():\n"
        "    subprocess.run([sys.executable, '-c', 'import time\\nwhile time.process_time() < 0.3: pass'])\n"
    )
    variables = os.environ | {
        "PYTHONPATH": str(TESTS.parent),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_ADDOPTS": "",
    }
    subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=tmp_path, env=variables, check=True)
    rows = [line.split(",") for line in (tmp_path / "costs.csv").read_text().splitlines()]
    spent = {name: float(processor_seconds) for processor_seconds, _seconds, name in rows}
    assert spent["test_two.py::test_cheap"] < 0.25 < spent["test_two.py::test_dear"]


STAGED_CONFTEST = """
import pytest
from tests.support.groups import mark_groups
from tests.support.stages import Stage
def pytest_addoption(parser):
    parser.addoption("--stage")
def pytest_configure(config):
    config.pluginmanager.register(Stage(config.getoption("stage")))
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    mark_groups(items)
"""
STAGED_TESTS = """
import pytest
pytestmark = pytest.mark.processes
@pytest.mark.timing
def test_of_timing(): pass
def test_of_processes(): assert False
"""


@pytest.mark.parametrize(
    ("selection", "status", "names"),
    [
        ([], 1, ["compute", "processes", "timing"]),
        (["-m", "not processes"], 0, ["compute", "timing"]),
        (["-x"], 1, ["compute", "processes"]),
    ],
)
def test_staged_runner_runs_each_selected_test_once_in_group_order(tmp_path, selection, status, names):
    (tmp_path / "conftest.py").write_text(STAGED_CONFTEST)
    (tmp_path / "test_a.py").write_text(STAGED_TESTS)
    (tmp_path / "test_b.py").write_text("def test_of_compute(): pass")
    command = [sys.executable, "-m", "tests.support.stages", "-v", "-n", "0", "-p", "xdist.plugin", *selection]
    command += ["--junitxml", "report.xml"]
    variables = os.environ | {"PYTHONPATH": str(TESTS.parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert re.findall(r"::test_of_(\w+) (?:PASSED|FAILED)", done.stdout) == names
    assert re.findall(r"^ +\d+ s  (\w+): ", done.stdout, re.MULTILINE) == names
    assert done.returncode == status
    reported = [case.get("name") for case in ElementTree.parse(tmp_path / "report.xml").iter("testcase")]
    assert reported == [f"test_of_{name}" for name in names]


TIERED_CONFTEST = """
from tests.conftest import pytest_addoption, pytest_collection_modifyitems, pytest_report_header
from tests.support.tiers import DEFAULT
DEFAULT.listed["test_a.py::test_of_default"] = True
"""
TIERED_TESTS = """
import pytest
def test_of_default(): pass
def test_of_ci(): pass
@pytest.mark.nightly("a reason")
@pytest.mark.parametrize("seed", [1])
def test_of_night(seed): pass
"""


@pytest.mark.parametrize(
    ("selection", "tier", "names"),
    [
        ([], "default", ["default"]),
        (["test_a.py::test_of_night", "test_b.py"], "ci", ["night", "default", "ci"]),
    ],
)
def test_pytest_prints_its_tier_and_runs_a_named_test_from_any_tier(tmp_path, selection, tier, names):
    (tmp_path / "conftest.py").write_text(TIERED_CONFTEST)
    for file in ("test_a.py", "test_b.py"):
        (tmp_path / file).write_text(TIERED_TESTS)
    command = [sys.executable, "-m", "pytest", "-v", *selection]
    variables = os.environ | {"PYTHONPATH": str(TESTS.parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert re.findall(r"::test_of_(\w+)\S* PASSED", done.stdout) == names
    assert f"tier: {tier}" in done.stdout


def test_github_workflow_has_a_job_for_each_test_group():
    workflow = yaml.safe_load((TESTS.parent / ".github/workflows/test.yml").read_text("utf-8"))
    assert sorted(workflow["jobs"]["suite"]["strategy"]["matrix"]["group"]) == sorted(GROUPS)


@pytest.mark.parametrize("group", GROUPS)
def test_nightly_workflow_parts_run_each_test_once(group):
    workflow = yaml.safe_load((TESTS.parent / ".github/workflows/nightly.yml").read_text("utf-8"))
    commands = [job["command"].split() for job in workflow["jobs"]["part"]["strategy"]["matrix"]["include"]]
    parts = [words[2:] for words in commands if words[:2] == [".ci/run", "--nightly"]]

    def takes(words, folder):
        folders = [word for word in words if word.startswith("tests/")] or [folder]
        return folder in folders and f"--ignore={folder}" not in words and ("-m" not in words or group in words)

    for folder in {f"tests/{path.relative_to(TESTS).parts[0]}" for path in TESTS.rglob("test_*.py")}:
        assert sum(takes(words, folder) for words in parts) == 1, folder


def test_test_group_is_derived_from_its_fixtures(request, monkeypatch):
    assert request.node.get_closest_marker("processes")
    monkeypatch.setattr(request.node, "fixturenames", ["browser"])
    assert group_of(request.node) == "browser"
    monkeypatch.setattr(request.node, "fixturenames", ["browser", "hosts"])
    assert group_of(request.node) == "namespaces"


def test_replacement_for_a_crashed_pytest_worker_gets_a_port_range():
    assert len(share(EVERY_BASE, WORKERS_MAX + 1, WORKERS_MAX)) > 4 * SPAN


def test_no_file_imports_a_test_file():
    """That would run the file's set-up in every run that selects the importer. Move what both need beside them."""
    imports = re.compile(rb"^\s*(from|import) tests[\w.]*(\.| import )test_", re.MULTILINE)
    assert not [path.name for path in TESTS.rglob("*.py") if imports.search(path.read_bytes())]
