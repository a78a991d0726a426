"""The wheel in an empty environment, the sdist, and the folder build/, which setuptools must not change."""

import json
import os
import subprocess
import sys
import tarfile
import venv
import zipfile
from pathlib import Path

import pytest

from tests.packaging.conftest import pip_wheel
from tests.packaging.manual_trial import check_manual
from tests.support.own_network import machine_network
from tests.support.ports import free_base_port
from tests.support.program import environment

pytestmark = [
    pytest.mark.processes,
    pytest.mark.timeout(600),
    pytest.mark.nightly("in CI, the build of the programs installs the package and tries it"),
]

PIP = ("-m", "pip", "--quiet", "--disable-pip-version-check")
SECONDS = 120


@pytest.fixture(scope="module")
@machine_network()
def inside(wheel, tmp_path_factory):
    """The folder with the programs of an environment in which the wheel is installed."""
    home = tmp_path_factory.mktemp("empty")
    venv.create(home)
    programs = home / ("Scripts" if os.name == "nt" else "bin")
    subprocess.run(
        [sys.executable, *PIP, "--python", programs / "python", "install", "--no-compile", wheel], check=True
    )
    return programs


def call(home, *command, commands=""):
    """Run a program to its end, outside this checkout."""
    settings = {"XDG_DATA_HOME": str(home), "CORETO_BASE_PORT": str(free_base_port())}
    return subprocess.run(
        command,
        input=commands,
        capture_output=True,
        text=True,
        env={**environment(), **settings},
        cwd=home,
        timeout=SECONDS,
        check=False,
    )


@pytest.mark.parametrize("words", [["coreto"], ["python", "-m", "coreto"]], ids=" ".join)
def test_installed_wheel_starts_a_cluster(inside, tmp_path, words):
    commands = "/login ana\n/channel geral\n/publish geral oi\n/history geral\n"
    finished = call(tmp_path, inside / words[0], *words[1:], commands=commands)
    assert finished.returncode == 0, finished.stderr
    assert "<ana> oi" in finished.stdout
    assert (tmp_path / "coreto").is_dir(), "the data is in the user's folder"


def test_installed_program_passes_its_selftest_in_portuguese(inside, tmp_path):
    finished = call(tmp_path, inside / "coreto", "selftest", "--lang", "pt")
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert "funciona nesta máquina" in finished.stdout


def test_installed_wheel_contains_the_guide(inside, tmp_path):
    finished = call(tmp_path, inside / "coreto", "guide", "--save", "course")
    assert finished.returncode == 0, finished.stderr
    assert (tmp_path / "course/protocol/starters/client.py").exists()


def test_installed_wheel_serves_the_manual(inside, tmp_path):
    command = [
        inside / "coreto",
        "up",
        "--no-repl",
        "--ready-json",
        "--ephemeral",
        "--base-port",
        str(free_base_port()),
    ]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment(), cwd=tmp_path) as process:
        try:
            check_manual(json.loads(process.stdout.readline())["page"].partition("#")[0])
        finally:
            process.terminate()


def contents(wheel):
    """The files of a wheel."""
    with zipfile.ZipFile(wheel) as file:
        return {name: file.read(name) for name in file.namelist()}


@machine_network()
def test_sdist_builds_the_same_wheel(tree, wheel, tmp_path):
    # Not in the checkout, because its folder build/ has the name of the tool.
    command = [sys.executable, "-m", "build", "--sdist", "--outdir", tmp_path, tree]
    subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    (sdist,) = tmp_path.glob("*.tar.gz")
    with tarfile.open(sdist) as file:
        names = {name.partition("/")[2] for name in file.getnames()}
    tracked = {str(path.relative_to(tree)) for path in (tree / "build").rglob("*") if path.is_file()}
    assert tracked
    assert tracked <= names
    assert contents(pip_wheel(sdist, tmp_path / "again")) == contents(wheel)


def state(folder: Path):
    """Return every file in a folder with the time of its last change."""
    return {path: path.stat().st_mtime_ns for path in [folder, *folder.rglob("*")]}


@machine_network()
def test_installing_writes_nothing_into_the_build_folder(tree, tmp_path):
    before = state(tree / "build")
    command = [sys.executable, *PIP, "install", "--no-deps", "--no-compile", "--target", tmp_path / "there", tree]
    subprocess.run(command, check=True)
    assert (tmp_path / "there" / "coreto" / "__main__.py").exists()
    assert state(tree / "build") == before
