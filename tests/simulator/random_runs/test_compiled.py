"""A seed gives the same result with the compiled package of `scripts/compile` as with the sources."""

import os
import subprocess
import sys

import msgspec
import pytest

from scripts.generating.compiled import COMPILABLE_BASES, COPY, ROOT, main

pytestmark = pytest.mark.processes

RUN = """
import msgspec
from coreto.core.server import node
from coreto.simulator.random_runs import run
modules = [module.__file__ for module in (node, run)]
print(msgspec.json.encode([modules, run.run({seed}, {servers})]).decode())
"""


def ended(seed, servers, path=""):
    """Run a seed with the first package on `path`; return the files that ran, and the report."""
    code = RUN.format(seed=seed, servers=servers)
    environment = {**os.environ, "PYTHONPATH": str(path)}
    done = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True, check=True)
    files, report = msgspec.json.decode(done.stdout)
    return files, report


@pytest.fixture(scope="module")
def compiled():
    """The folder of the compiled package."""
    assert main() == 0
    return COPY


def test_every_class_in_the_list_of_compilable_base_classes_exists():
    sources = [path.read_text("utf-8") for path in (ROOT / "app" / "coreto" / "simulator").rglob("*.py")]
    for name in COMPILABLE_BASES - {"ABC", "Generic", "Protocol"}:
        assert any(f"\nclass {name}" in source for source in sources), name


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("seed", "servers"), [(2, 3), (1007, 5)])
@pytest.mark.release("compiles C for minutes")
def test_compiled_simulator_gives_the_same_results_as_the_python_source(compiled, seed, servers):
    files, report = ended(seed, servers, compiled)
    assert all(file.startswith(str(COPY)) and not file.endswith(".py") for file in files), files
    files, expected = ended(seed, servers)
    assert all(file.startswith(str(ROOT / "app")) for file in files), files
    assert report == expected
    assert report["operations"] > 0
