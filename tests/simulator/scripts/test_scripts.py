"""Every protocol script gives its stored output, and fails without the rule that it names.

`pytest tests/simulator/scripts --regenerate` stores the current output; check the difference before you commit
it. The longest script needs `--nightly`.
"""

import re
from operator import attrgetter
from pathlib import Path

import pytest

from coreto.simulator.cluster.checkers import ViolationError
from coreto.simulator.cluster.removed_rules import RULES, without
from coreto.simulator.puzzles.reading import puzzles
from coreto.simulator.scripts.expectations import ExpectationError
from coreto.simulator.scripts.script import SCRIPTS
from tests.simulator.random_runs.mutants import FOUND_BY
from tests.simulator.scripts.script_texts import run_script
from tests.simulator.search.mutants import FIRST_SEEDS
from tests.support.variants import marked

FILES = sorted(Path(str(SCRIPTS)).glob("*.txt"))
MUTATION = re.compile(r"^# mutation: (.+)$", re.MULTILINE)
"""The rule without which the script fails …"""
VERDICT = re.compile(r"^# verdict: (.+)$", re.MULTILINE)
"""… and the failure: an invariant of replication.md §13, or `expect`."""
SCENARIOS = range(1, 37)
"""The scenarios of replication.md §14: S1 to S36."""
LONGEST = pytest.mark.nightly("simulates ten minutes; CI runs it without its rule, and replaces disks in test_churn.py")
FURTHER = pytest.mark.nightly("a further script; CI runs all of them without the step checks")
stem = attrgetter("stem")


def head(pattern: re.Pattern[str], path: Path) -> str:
    found = pattern.search(path.read_text("utf-8"))
    assert found, f"{path.name} has no line `{pattern.pattern}`"
    return found[1]


@pytest.mark.parametrize("path", marked(FILES, LONGEST, only=["M3-replaced-after-ten-minutes"], name=stem), ids=stem)
def test_protocol_script_output_matches_its_golden_file(path, request):
    text = path.read_text("utf-8")
    shown = run_script(text)
    if request.config.getoption("--regenerate"):
        path.write_text(shown, "utf-8")
    else:
        assert shown == text


@pytest.mark.parametrize("path", FILES, ids=stem)
def test_script_fails_when_its_protocol_rule_is_removed(path):
    with without(head(MUTATION, path)), pytest.raises((ViolationError, ExpectationError)) as caught:
        run_script(path.read_text("utf-8"))
    assert getattr(caught.value, "invariant", "expect") == head(VERDICT, path)


@pytest.mark.parametrize(
    "path", marked(FILES, FURTHER, but=["S04-figure-8", "M2-one-voter-at-a-time"], name=stem), ids=stem
)
def test_protocol_script_also_passes_in_strict_mode(path):
    strict = re.sub(r"^stage .*", r"\g<0> strict", path.read_text("utf-8"), flags=re.MULTILINE)
    assert run_script(strict) == strict


def test_every_design_scenario_has_a_protocol_script():
    assert {path.stem.partition("-")[0] for path in FILES} >= {f"S{number:02}" for number in SCENARIOS}


def test_every_protocol_rule_mutant_is_caught_by_a_seed_script_or_puzzle():
    of_puzzles = {puzzle.removal for puzzle in puzzles().values()}
    assert RULES.keys() == FOUND_BY.keys() | FIRST_SEEDS.keys() | of_puzzles | {head(MUTATION, path) for path in FILES}
