"""Our own starter programs, each with one edit: it breaks that one rule, and no other."""

import pytest

from tests.projects.check.specimens import Case, cases_of, expected, failures
from tests.projects.check.students import FURTHER, SLOW, checks_of, story
from tests.support.variants import marked

pytestmark = SLOW

IN_CI = ("server-Good", "server-S10-alone")


@pytest.fixture(scope="module")
def checks(request):
    yield from checks_of(request, Case.check)


@pytest.mark.parametrize("case", marked(cases_of("server"), FURTHER, but=IN_CI), ids=str)
def test_starter_server_with_one_planted_bug_fails_only_the_matching_rule(checks, case):
    report = checks[str(case)].result()
    assert failures(report) == expected(case.name), story(report)
