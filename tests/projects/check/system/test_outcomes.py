"""Which status of a reply means success."""

import pytest

from coreto.projects.check.system.outcomes import ReplyStatus, reply_rows

ERROR = ReplyStatus("erro", says_success=False)


@pytest.mark.parametrize(("effective", "ineffective", "outcome"), [(1, 21, "refusal"), (20, 2, "success")])
def test_error_status_is_read_as_success_only_if_most_such_requests_took_effect(effective, ineffective, outcome):
    cases = [("publish", ERROR, True)] * effective + [("publish", ERROR, False)] * ineffective
    assert reply_rows(cases, {})["erro"].outcome == outcome
