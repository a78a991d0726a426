"""Runs a command in the test's own process, which spares half a second for a new interpreter."""

import io
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

from coreto.cli import main
from coreto.texts import activate
from tests.support.program import Finished, environment


def run_here(*arguments: str | Path, commands: str = "") -> Finished:
    """Like `program.run`, for a command that ends by itself. Unlike the fixture `run_cli`, it has any language and
    input. A test of signals, of real streams or of a whole `coreto up` needs a process."""
    stdin, stdout, stderr = (io.TextIOWrapper(io.BytesIO(text.encode()), "utf-8") for text in (commands, "", ""))
    # Not pytest's `monkeypatch`: the benchmarks import this module, and have no pytest.
    with _only_variables(environment()), patch.multiple(sys, stdin=stdin, stdout=stdout, stderr=stderr):
        try:
            status = main(list(map(str, arguments)))
        except SystemExit as end:
            status = end.code
        finally:
            activate("en")
    return subprocess.CompletedProcess(arguments, status, _written(stdout), _written(stderr))


@contextmanager
def _only_variables(variables: dict[str, str]) -> Iterator[None]:
    """Unlike `patch.dict`, never empty the environment, from which another thread may be starting a child."""
    before = dict(os.environ)
    _change_variables(variables)
    try:
        yield
    finally:
        _change_variables(before)


def _change_variables(variables: dict[str, str]) -> None:
    for name in os.environ.keys() - variables.keys():
        del os.environ[name]
    os.environ.update(variables.items() - os.environ.items())


def _written(stream: io.TextIOWrapper) -> str:
    stream.seek(0)
    return stream.read()
