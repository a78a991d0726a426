"""scripts/screenshot double-clicks the built program on a virtual desktop."""

import shutil
import subprocess
import sys

import pytest

from tests.support.own_network import machine_network
from tests.support.program import environment

pytestmark = [
    pytest.mark.processes,
    pytest.mark.nightly("installs a desktop"),
    pytest.mark.skipif(sys.platform != "linux", reason="the script is written for Debian"),
]


@pytest.mark.timeout(900)
def test_screenshot_shows_a_start_and_a_refused_start(tree, dist, tmp_path):
    checkout = tmp_path / "checkout"
    shutil.copytree(tree / "scripts", checkout / "scripts")
    shutil.copytree(dist, checkout / "dist")
    with machine_network():
        subprocess.run([checkout / "scripts/screenshot", tmp_path], env=environment(), check=True)
    started, error = ((tmp_path / name).read_bytes() for name in ("started.png", "error.png"))
    assert started.startswith(b"\x89PNG")
    assert error.startswith(b"\x89PNG")
    assert started != error
