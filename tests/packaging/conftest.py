"""Fixtures for packaging: a copy of the checkout, its wheel, and the built programs."""

import os
import shutil
import subprocess
import sys
import venv
from pathlib import Path

import pytest

import archive
from tests.support.own_network import machine_network
from tests.support.program import environment
from tests.support.project_files import project_files

ROOT = Path(__file__).parents[2]
BUILD_SECONDS = 900
"""Maximum time: an installation, PyInstaller, and the self-tests."""


@machine_network()
def pip_wheel(source: Path, target: Path) -> Path:
    """Build a wheel from a folder or an sdist, and return it."""
    flags = ["--quiet", "--no-deps", "--wheel-dir", str(target)]
    subprocess.run([sys.executable, "-m", "pip", "wheel", *flags, str(source)], check=True)
    (wheel,) = target.glob("*.whl")
    return wheel


@pytest.fixture(scope="session")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of all files that git would include, like a new clone."""
    copy = tmp_path_factory.mktemp("tree") / "coreto"
    for file in project_files("--cached", "--others", "--exclude-standard"):
        target = copy / file.relative_to(ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, target)
    return copy


@pytest.fixture(scope="session")
def wheel(tree: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The wheel of that copy."""
    return pip_wheel(tree, tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="session")
@machine_network()
def installed(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the programs of an empty environment in which the wheel was installed."""
    home = tmp_path_factory.mktemp("empty")
    venv.create(home)
    programs = home / ("Scripts" if os.name == "nt" else "bin")
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", "--python", programs / "python"]
    subprocess.run([*pip, "install", "--no-compile", wheel], check=True)
    return programs


def build_sources() -> dict[Path, int]:
    """Return everything in build/ but Python's own cache, with the time of its last change."""
    paths = [path for path in (ROOT / "build").rglob("*") if "__pycache__" not in path.parts]
    return {path: path.stat().st_mtime_ns for path in paths}


@pytest.fixture(scope="session")
def sources_before_build() -> dict[Path, int]:
    return build_sources()


@pytest.fixture(scope="session")
@machine_network()
def dist(tmp_path_factory: pytest.TempPathFactory, sources_before_build: dict[Path, int]) -> Path:
    """The results of scripts/build, which tries each. DIST=FOLDER takes those of an earlier build.

    Use it only in test_programs.py. Another file may go to another worker, whose build would delete this one's files.
    """
    if earlier := os.environ.get("DIST"):
        return Path(earlier).resolve()
    place = tmp_path_factory.mktemp("dist")
    built = subprocess.run(
        [ROOT / "scripts" / "build", "--into", place],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=BUILD_SECONDS,
        check=False,
    )
    assert built.returncode == 0, built.stdout + built.stderr
    return place


@pytest.fixture(scope="session")
def programs(dist: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The program as a folder, and as one file."""
    home = tmp_path_factory.mktemp("programs")
    (zipped,) = dist.glob("*.zip")
    (single,) = [path for path in dist.iterdir() if path.suffix not in (".zip", ".sha256")]
    archive.unpack(zipped, home)
    return {"folder": home / "coreto" / "coreto", "file": Path(shutil.copy(single, home))}
