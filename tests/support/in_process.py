"""Runs a command in the test's own process, which spares half a second for a new interpreter."""

import io
import os
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.texts import activate
from tests.support.program import Finished, environment


def run_here(*arguments: str | Path, commands: str = "") -> Finished:
    """Like `program.run`, for a command that ends by itself. Unlike the fixture `run_cli`, it has any language and
    input. A test of signals, of real streams or of a whole `coreto up` needs a process."""
    stdin, stdout, stderr = (io.TextIOWrapper(io.BytesIO(text.encode()), "utf-8") for text in (commands, "", ""))
    variables = environment()
    with pytest.MonkeyPatch.context() as patch:
        for name in os.environ.keys() - variables.keys():
            patch.delenv(name)
        for name, value in variables.items() - os.environ.items():
            patch.setenv(name, value)
        for name, stream in (("stdin", stdin), ("stdout", stdout), ("stderr", stderr)):
            patch.setattr(sys, name, stream)
        try:
            status = main(list(map(str, arguments)))
        except SystemExit as end:
            status = end.code
        finally:
            activate("en")
    return subprocess.CompletedProcess(arguments, status, _written(stdout), _written(stderr))


def _written(stream: io.TextIOWrapper) -> str:
    stream.seek(0)
    return stream.read()
