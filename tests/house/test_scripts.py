"""`--help` of every script explains it, without installing anything."""

import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.processes

FOLDER = Path(__file__).parents[2] / "scripts"
RUNS = {"run", "install"}
"""Scripts whose task is to install something."""
SCRIPTS = [path.name for path in FOLDER.iterdir() if path.is_file() and not path.suffix and path.name != "help"]
INSTALLERS = ("apt-get", "pip", "python", "python3", "npm", "tmux")


@pytest.mark.parametrize("name", sorted(set(SCRIPTS) - RUNS))
def test_developer_scripts_print_help_without_installing_anything(tmp_path, name):
    shutil.copytree(FOLDER, tmp_path / "scripts", ignore=shutil.ignore_patterns("measuring", "__pycache__"))
    (tmp_path / "bin").mkdir()
    for installer in INSTALLERS:
        path = tmp_path / "bin" / installer
        path.write_text(f"#!/bin/sh\ntouch {tmp_path}/called\nexit 1\n")
        path.chmod(0o755)
    asked = subprocess.run(
        [tmp_path / "scripts" / name, "--help"],
        capture_output=True,
        text=True,
        env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"},
        check=False,
    )
    assert asked.returncode == 0, asked.stderr
    assert len(asked.stdout.split()) > 5
    assert asked.stderr == ""
    assert sorted(path.name for path in tmp_path.iterdir()) == ["bin", "scripts"]


def test_scripts_readme_lists_every_script():
    index = (FOLDER / "README.md").read_text("utf-8")
    assert not [name for name in SCRIPTS if f"`{name}`" not in index]
