"""The wheel in an empty environment, and the sdist. test_programs.py runs more commands of the installed wheel."""

import subprocess
import sys
import tarfile
import zipfile

import pytest

from tests.packaging.conftest import pip_wheel
from tests.support.own_network import machine_network
from tests.support.program import environment

pytestmark = [pytest.mark.processes, pytest.mark.timeout(600)]

SECONDS = 120


@pytest.mark.nightly("builds and installs a wheel; in CI, the build runs the self-test of each packaged program")
def test_installed_program_passes_its_selftest_in_portuguese(installed, tmp_path):
    command = [installed / "coreto", "selftest", "--lang", "pt"]
    settings = environment() | {"XDG_DATA_HOME": str(tmp_path)}
    finished = subprocess.run(
        command, input="", capture_output=True, text=True, env=settings, cwd=tmp_path, timeout=SECONDS, check=False
    )
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert "funciona nesta máquina" in finished.stdout


def contents(wheel):
    """The files of a wheel."""
    with zipfile.ZipFile(wheel) as file:
        return {name: file.read(name) for name in file.namelist()}


@pytest.mark.nightly("compares two whole builds, each in an environment that it has to install first")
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
