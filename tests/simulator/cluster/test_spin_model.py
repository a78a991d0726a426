"""Spin finds no violation in docs/design/replication.pml within small bounds, and finds one for each removed rule."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.tools import needs
from tests.support.variants import marked

pytestmark = [needs("spin", "gcc"), pytest.mark.timeout(600)]

MODEL = Path(__file__).parents[3] / "docs" / "design" / "replication.pml"
RULES = re.findall(r"^#define ([A-Z]\d\w*) ", MODEL.read_text("utf-8"), re.MULTILINE)
LARGER = pytest.mark.nightly("larger bounds")
FURTHER = pytest.mark.nightly("a further rule; each needs a verifier of its own")
SMALL_BOUNDS = "N=3 E=2 L=2 WRITES=1"
SAFE_BOUNDS = (
    "N=3 E=4 L=3 WRITES=0",
    "N=3 E=3 L=3 WRITES=1 CHANGES=2 REPAIRS=1",
    "N=3 E=2 L=4 WRITES=1 CHANGES=2 REPAIRS=1",
    "N=4 E=3 L=2 WRITES=0 CHANGES=2",
)
BROKEN_WITHOUT = {
    "C1": SAFE_BOUNDS[0],
    "P3_LOG": SAFE_BOUNDS[2],
    "P3_CONFIG": SAFE_BOUNDS[2],
    "M2_NOOP": SAFE_BOUNDS[3],
    "M2_ONE": SAFE_BOUNDS[2],
    "A2": SAFE_BOUNDS[2],
    "D5_PROOF": SAFE_BOUNDS[2],
    "D5_PROMISE": SAFE_BOUNDS[2],
}
"""The same bounds are safe with the rule, so its removal is what causes the violation."""


def verify(folder, definitions, optimization):
    def run(*command):
        return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout

    shutil.copy(MODEL, folder)
    run("spin", *(f"-D{definition}" for definition in definitions.split()), "-a", MODEL.name)
    run("gcc", optimization, "-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=2000", "-o", "pan", "pan.c")
    return run("./pan", "-n")


@pytest.mark.parametrize(
    ("bounds", "optimization"),
    [(SMALL_BOUNDS, "-O0"), *(pytest.param(bounds, "-O1", marks=LARGER) for bounds in SAFE_BOUNDS)],
)
def test_spin_model_checker_finds_no_safety_violation(tmp_path, bounds, optimization, record_property):
    report = verify(tmp_path, bounds, optimization)
    assert "errors: 0" in report
    assert not re.search("not completed|too small|MEMLIM", report)
    record_property(bounds, re.search(r"\S+ states, stored", report)[0])


@pytest.mark.parametrize("rule", marked(RULES, FURTHER, but=["A2"]))
def test_spin_model_checker_finds_a_violation_when_a_protocol_rule_is_removed(tmp_path, rule):
    report = verify(tmp_path, f"{BROKEN_WITHOUT[rule]} WITHOUT={rule}", "-O0")
    assert "assertion violated" in report
    assert "invalid array index" not in report
