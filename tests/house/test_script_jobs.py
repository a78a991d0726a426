"""Every script does its smallest real job, in a copy of the checkout. No figure is judged, because those need a quiet
machine."""

import filecmp
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.own_network import machine_network
from tests.support.program import environment
from tests.support.tools import needs, require
from tests.support.variants import marked

ROOT = Path(__file__).parents[2]
SHARED = (".venv", ".cache", "node_modules")
NOT_COPIED = shutil.ignore_patterns(*SHARED, ".git", "dist", ".hypothesis")
CATALOGUE = "app/coreto/texts/locale/pt/LC_MESSAGES/coreto.po"
JOB_SECONDS = 280
DONE_OR_GOAL_MISSED = (0, 1)
"""A short run on a busy machine may miss the goal for its figure."""

GENERATORS = {
    "commands": "docs/en/commands.md",
    "guide": "docs/en/guide/blank-disk.md",
    "pictures": "docs/pictures/kill-3.svg",
    "vectors": "docs/protocol/vectors.json",
}
"""A file that each of these scripts writes."""
JOBS = {
    "bench-growth --curves users --most 1 --messages 50 --repetitions 1": r"\| 1 \| [\d,]+ \|",
    "measure delays --delays 1": r"\d ms",
    "measure start --runs 1": r"\d s",
    "release --notes": r"^### ",
    "scenarios --times 1 --idle reference-lost": "reference-lost",
}
"""What each job must print."""
MEASUREMENTS = (
    "measure audience --minutes 0.1 --screens 1 --phones 1",
    "measure class --students 3 --seconds 1",
    "measure crowd",
    "measure exercises --only lamport",
    "measure failover --trials 1",
    "measure idle --messages 100 --seconds 1",
    "measure languages --runs 1 --seeds 0-1",
    "measure library --messages 100 --runs 1 --clusters 1",
    "measure logs --pairs 1 --kills 1",
    "measure memory --messages 2000 --runs 1",
    "measure page --only sizes",
    "measure project --runs 1",
    "measure publication --bursts 1",
    "measure search --messages 500",
    "measure slow --seconds 1",
    "measure subscribers --runs 1",
    "measure survey --messages 300",
    "measure tab --record 3 --minutes 1",
    "measure tap --messages 2000",
)
"""Each of these loads a real cluster for some seconds, and must print a figure."""
JOBS |= dict.fromkeys(MEASUREMENTS, r"\d")
RUN_ELSEWHERE = {
    "build": "tests/packaging/conftest.py",
    "compile": "tests/simulator/random_runs/test_compiled.py",
    "engine": ".ci/run",
    "help": "tests/house/test_scripts.py",
    "imitate": "tests/house/test_imitations.py",
    "install": ".ci/run",
    "install-interop": ".ci/run",
    "install-nats": ".ci/install",
    "install-node": ".ci/run",
    "lint": "scripts/test",
    "mishaps": "tests/networks/test_mishaps.py",
    "races": ".ci/run",
    "screenshot": "tests/packaging/test_programs.py",
    "soak": "tests/faults/test_soak.py",
    "test": ".ci/run",
}
"""The file that runs each of these scripts, or the program behind it."""
OWN_TESTS = {"bench-peers", "format", "messages", "mutate", "page-pictures", "run", "screens"}

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(sys.platform != "linux", reason="the scripts are written for Debian"),
]
FURTHER = pytest.mark.nightly("takes long, and only a change of the script or of what it calls can break it")


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("scripts") / "checkout"
    shutil.copytree(ROOT, folder, ignore=NOT_COPIED)
    for name in (*SHARED, "tests/interop/node/node_modules"):
        (folder / name).symlink_to(ROOT / name)
    return folder


def run_script(checkout, job, statuses=(0,)):
    script, *arguments = job.split()
    variables = environment() | {"PYTHONPATH": str(checkout / "app")}
    finished = subprocess.run(
        [checkout / "scripts" / script, *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        env=variables,
        timeout=JOB_SECONDS,
        check=False,
    )
    assert finished.returncode in statuses, finished.stdout + finished.stderr
    assert "Traceback" not in finished.stderr, finished.stderr
    return finished.stdout


def test_every_developer_script_and_measurement_has_a_smoke_test():
    jobs = [job.split() for job in JOBS]
    scripts = {path.name for path in (ROOT / "scripts").iterdir() if path.is_file() and not path.suffix}
    assert scripts == {job[0] for job in jobs} | {*GENERATORS, *RUN_ELSEWHERE, *OWN_TESTS}
    assert all((ROOT / file).exists() for file in RUN_ELSEWHERE.values())
    usage = re.search(r"usage: scripts/measure (\S+)", (ROOT / "scripts/measure").read_text("utf-8"))
    assert set(usage[1].split("|")) == {job[1] for job in jobs if job[0] == "measure"}


@pytest.mark.parametrize("script", GENERATORS)
def test_generator_script_reproduces_its_committed_output_file(checkout, script):
    file = GENERATORS[script]
    (checkout / file).write_text("")
    run_script(checkout, script)
    assert filecmp.cmp(checkout / file, ROOT / file, shallow=False)


@pytest.mark.parametrize("job", marked(JOBS, FURTHER, but=["release --notes"]))
def test_each_developer_script_prints_its_expected_output(checkout, job):
    if job in MEASUREMENTS:
        require("nats-server")
    assert re.search(JOBS[job], run_script(checkout, job, statuses=DONE_OR_GOAL_MISSED), re.MULTILINE)


@pytest.mark.nightly("installs an environment of its own, and loads both systems for real seconds")
@needs("nats-server")
def test_bench_peers_script_prints_a_comparison_with_nats():
    """It installs the checkout into an environment of its own, which must not point to a copy."""
    with machine_network():
        printed = run_script(ROOT, "bench-peers --pairs 1 --idle-seconds 0")
    assert "Coreto, threads / NATS" in printed


def test_run_script_starts_coreto(checkout):
    assert run_script(checkout, "run --version").startswith("coreto ")


@pytest.mark.nightly("these scripts take no file names, and read every source file")
@pytest.mark.parametrize(
    ("script", "new_file", "text", "updated_file", "line"),
    [
        ("format", "scripts/untidy.py", "x=1", "scripts/untidy.py", "x = 1"),
        ("messages", "app/coreto/new_text.py", '_("A text that is new.")', CATALOGUE, 'msgid "A text that is new."'),
    ],
    ids=["format", "messages"],
)
def test_script_that_rewrites_sources_takes_in_a_new_file(checkout, script, new_file, text, updated_file, line):
    (checkout / new_file).write_text(f"{text}\n")
    run_script(checkout, script)
    assert line in (checkout / updated_file).read_text("utf-8").splitlines()


@pytest.mark.nightly("installs mutmut, and this is already its smallest subject")
def test_mutation_testing_script_kills_all_mutants_of_the_majority_code(checkout):
    with machine_network():  # it installs mutmut
        printed = run_script(checkout, "mutate majority")
    assert re.match(r"majority: [1-9]\d* killed, 0 left", printed)


@pytest.mark.nightly("each script plays whole sessions on a real cluster, in real time")
@pytest.mark.parametrize(
    ("job", "file", "content"),
    [
        pytest.param(
            "screens narrow", "tests/prompt/screens/narrow-60-columns-3-help.txt", b"/help", marks=needs("tmux")
        ),
        pytest.param(
            "page-pictures", "docs/pictures/page/overview.en.png", b"\x89PNG", marks=needs("chromium", "pngquant")
        ),
    ],
    ids=["screens", "page-pictures"],
)
def test_script_that_captures_screens_takes_a_deleted_one_again(checkout, job, file, content):
    (checkout / file).unlink()
    run_script(checkout, job)
    assert content in (checkout / file).read_bytes()
