"""Unpacks the files that releases have written, and runs commands on them."""

import io
import shutil
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path
from subprocess import CompletedProcess
from unittest.mock import patch

from coreto.cli import main
from tests.support.program import run

FILES = Path(__file__).with_name("files")
GERAL = [f"mensagem {number} ✓" for number in range(1, 14)]


def unpacked(name, folder):
    """Unpack one of the folders, and return its path."""
    shutil.unpack_archive(FILES / f"{name}.tar.xz", folder / name)
    return folder / name


def run_here(*arguments):
    """Run a command in this process, which is faster than a new interpreter. Its input is empty."""
    output, errors = io.StringIO(), io.StringIO()
    with patch("sys.stdin", io.StringIO()), redirect_stdout(output), redirect_stderr(errors):
        try:
            status = main([*map(str, arguments)])
        except SystemExit as end:
            status = end.code
    return CompletedProcess(arguments, status, output.getvalue(), errors.getvalue())


def ran(*arguments, runner=run):
    """Run a command that must succeed; return what it printed."""
    finished = runner(*arguments)
    assert finished.returncode == 0, finished.stderr
    assert "Traceback" not in finished.stderr
    return finished.stdout


ran_here = partial(ran, runner=run_here)
