"""A cluster without a prompt writes a service's log, which other people may read."""

import pytest

from tests.support.ports import free_base_port
from tests.support.program import start

pytestmark = pytest.mark.processes


def test_service_log_shows_the_web_address_without_the_teachers_key():
    with start("up", "--no-repl", "--ephemeral", "--servers", "1", "--base-port", str(free_base_port())) as service:
        try:
            line = next(line for line in service.stderr if "http://" in line)
        finally:
            service.terminate()
            rest = service.communicate()
    assert "coreto exec page" in line
    assert "k=" not in line + "".join(rest)
