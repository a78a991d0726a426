"""Coreto runs none of the Python files in the folder where a student starts it."""

import subprocess
import sys

import pytest

from tests.support.ports import free_base_port
from tests.support.program import END_SECONDS, environment

pytestmark = pytest.mark.processes

EXERCISE = "open(__file__ + '.ran', 'w').close()"
LIBRARIES = ("random", "socket", "signal", "queue", "threading", "zmq", "msgpack", "json")


def run_among(folder, exercises, *words):
    for name in exercises:
        (folder / f"{name}.py").write_text(EXERCISE)
    settings = environment() | {"CORETO_BASE_PORT": str(free_base_port())}
    done = subprocess.run(
        [sys.executable, *words],
        cwd=folder,
        env=settings,
        input=b"",
        capture_output=True,
        timeout=END_SECONDS,
        check=False,
    )
    assert list(folder.glob("*.ran")) == []
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    "command",
    [
        "up --ephemeral --processes --servers 1",
        pytest.param("simulate --seeds 0-1 --jobs 2", marks=pytest.mark.nightly("a second kind of child")),
    ],
)
def test_child_processes_do_not_import_modules_from_the_current_folder(tmp_path, tmp_path_factory, command):
    script = tmp_path_factory.mktemp("bin") / "start.py"
    script.write_text("from coreto.__main__ import program\nif __name__ == '__main__':\n    program()\n")
    run_among(tmp_path, ("coreto", *LIBRARIES), script, *command.split())


def test_python_m_coreto_does_not_import_modules_from_the_current_folder(tmp_path):
    run_among(tmp_path, LIBRARIES, "-m", "coreto", "up", "--ephemeral", "--servers", "1")
