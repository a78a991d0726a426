"""Our own starter programs, each with one edit: it breaks that one rule, and no other."""

import pytest

from tests.tools.check.specimens import Case, cases_of, expected, failures
from tests.tools.check.students import SLOW, checks_of, story

pytestmark = SLOW


@pytest.fixture(scope="module")
def checks(request):
    yield from checks_of(request, Case.check)


@pytest.mark.parametrize("case", cases_of("server"), ids=str)
def test_program_with_one_error_breaks_only_one_rule(checks, case):
    report = checks[str(case)].result()
    assert failures(report) == expected(case.name), story(report)
