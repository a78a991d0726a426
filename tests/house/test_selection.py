"""The lists of tests are read correctly, and the guard of the quick tests notices what they may not do."""

import os
import re
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
import yaml
import zmq

from tests.support.groups import GROUPS, WORKERS_MAX, group_of
from tests.support.ports import EVERY_BASE, SPAN, share
from tests.support.selection import (
    BACKGROUND,
    DEFAULT,
    QUICK,
    RACES,
    RELEASE,
    TESTS,
    Listing,
    only_computing,
    selects_file,
)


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
def test_quick_test_that_does_more_than_compute_fails(act, deed):
    with pytest.raises(pytest.fail.Exception, match=deed), only_computing():
        act()


def test_thread_of_an_earlier_test_may_sleep():
    go = threading.Event()
    earlier = threading.Thread(target=lambda: go.wait() and time.sleep(0))
    earlier.start()
    with only_computing():
        go.set()
        earlier.join()


def test_most_specific_line_of_a_list_decides():
    listing = Listing(
        "wire\n!wire/test_codec.py\nwire/test_codec.py::test_one  # why\n!wire/test_codec.py::test_one[b]"
    )
    assert listing.has("tests/wire/test_new.py::test_any")
    assert listing.has("tests/wire/test_codec.py::test_one[a]")
    assert not listing.has("tests/wire/test_codec.py::test_one[b]")
    assert not listing.has("tests/wire/test_codec.py::test_one_more")
    assert listing.has_part_of("wire/test_codec.py")
    assert not listing.has_part_of("wireless/test_chat.py")


def test_everything_on_the_lists_exists():
    for entry in [*QUICK.listed, *DEFAULT.listed, *RELEASE.listed, *RACES.listed, *BACKGROUND.listed]:
        file, *names = entry.partition("[")[0].split("::")
        assert (TESTS / file).exists(), entry
        for name in names:
            assert re.search(rf"(def|class) {name}\b", (TESTS / file).read_text("utf-8")), entry


def test_every_file_runs_either_in_the_background_or_with_the_other_tests():
    for path in TESTS.rglob("test_*.py"):
        assert selects_file("full", path, "only") != selects_file("full", path, "without")
    assert selects_file("full", TESTS / "simulator/test_seeds.py", "only")


def test_every_test_that_the_ci_leaves_out_has_a_reason():
    assert [entry for entry, reason in RELEASE.reasons.items() if not reason] == []


def test_hosted_workflow_has_a_job_for_each_group():
    workflow = yaml.safe_load((TESTS.parent / ".github/workflows/test.yml").read_text("utf-8"))
    assert sorted(workflow["jobs"]["suite"]["strategy"]["matrix"]["group"]) == sorted(GROUPS)


def test_group_follows_from_the_fixtures_of_a_test(request, monkeypatch):
    assert request.node.get_closest_marker("processes")
    monkeypatch.setattr(request.node, "fixturenames", ["browser"])
    assert group_of(request.node) == "browser"
    monkeypatch.setattr(request.node, "fixturenames", ["browser", "hosts"])
    assert group_of(request.node) == "namespaces"


def test_worker_that_replaces_a_crashed_one_gets_ports():
    assert len(share(EVERY_BASE, WORKERS_MAX + 1, WORKERS_MAX)) > 4 * SPAN


def test_no_file_imports_a_test_file():
    """That would run the file's set-up in every run that selects the importer. Move what both need beside them."""
    imports = re.compile(rb"^\s*(from|import) tests[\w.]*(\.| import )test_", re.MULTILINE)
    assert not [path.name for path in TESTS.rglob("*.py") if imports.search(path.read_bytes())]
