"""Unpacks the files that releases have written, and runs commands on them."""

import shutil
from pathlib import Path

from tests.support.program import run

FILES = Path(__file__).with_name("files")
GERAL = [f"mensagem {number} ✓" for number in range(1, 14)]


def unpacked(name, folder):
    """Unpack one of the folders, and return its path."""
    shutil.unpack_archive(FILES / f"{name}.tar.xz", folder / name)
    return folder / name


def ran(*arguments):
    """Run a command that must succeed; return what it printed."""
    finished = run(*arguments)
    assert finished.returncode == 0, finished.stderr
    assert "Traceback" not in finished.stderr
    return finished.stdout
