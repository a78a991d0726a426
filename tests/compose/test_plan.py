"""The compose file that really runs."""

import json

import pytest

from coreto.compose.plan import Limits, Plan


@pytest.mark.parametrize(
    ("own", "timeout", "start_period"),
    [({"timeout": "2s"}, "1m", "1m"), ({"timeout": "500ms", "start_period": "2m30s"}, "1m", "2m30s")],
)
def test_health_check_gets_at_least_a_minute(tmp_path, own, timeout, start_period):
    check = {"test": ["CMD", "true"], "retries": 5}
    service = {"image": "any", "networks": {"default": None}, "healthcheck": check | own}
    plan = Plan({"name": "group", "services": {"a": service}}, tmp_path, "run", tmp_path, Limits())
    written = json.loads(plan.run_file({"default": "10.0.0.2"}))["services"]["a"]
    assert written["healthcheck"] == check | {"timeout": timeout, "start_period": start_period}
