"""A program check runs in two processes, and the student waits while each loads its code."""

import subprocess
import sys

import pytest

from tests.support.program import environment

pytestmark = pytest.mark.processes

LIST_MODULES = "import sys; from coreto.cli.parser import parse; parse(sys.argv[1:]); print(*sys.modules)"
CHECKER = "coreto.projects.check.programs.checker"
REPORTS = "coreto.projects.check.reports.text_report"


@pytest.mark.parametrize(("flags", "needed"), [((), REPORTS), (("--prepared", "job"), CHECKER)])
def test_each_process_of_a_check_loads_only_its_own_half(flags, needed):
    command = [sys.executable, "-c", LIST_MODULES, "check", "client", *flags]
    modules = subprocess.check_output(command, env=environment(), text=True).split()
    assert {CHECKER, REPORTS}.intersection(modules) == {needed}
