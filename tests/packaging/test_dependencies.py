"""Coreto installs without a compiler: the package index has a wheel of every dependency, direct or not."""

import configparser
import subprocess
import sys

import pytest

from tests.packaging.conftest import ROOT
from tests.support.own_network import machine_network

pytestmark = [
    pytest.mark.processes,
    pytest.mark.release("asks the package index, whose answer changes with time, not with a commit"),
]

PLATFORMS = {
    "windows": ["win_amd64"],
    "intel mac": ["macosx_13_0_x86_64"],
    "arm mac": ["macosx_13_0_arm64"],
    "linux": ["manylinux2014_x86_64", "manylinux_2_28_x86_64"],
}


@pytest.mark.parametrize("python", ["3.14"])
@pytest.mark.parametrize("system", PLATFORMS)
def test_every_dependency_has_a_wheel(tmp_path, system, python):
    settings = configparser.ConfigParser(interpolation=None)
    settings.read(ROOT / "setup.cfg", "utf-8")
    command = [sys.executable, "-m", "pip", "download", "--quiet", "--only-binary=:all:", f"--dest={tmp_path}"]
    command += [f"--python-version={python}", *(f"--platform={name}" for name in PLATFORMS[system])]
    command += settings["options"]["install_requires"].strip().splitlines()
    with machine_network():
        finished = subprocess.run(command, capture_output=True, text=True, check=False)
    assert finished.returncode == 0, finished.stderr
