"""A cluster of separate processes for a whole file."""

from collections.abc import Iterator

import pytest

from tests.support.roles import ProcessCluster
from tests.support.waiting import wait_until


@pytest.fixture(scope="module")
def process_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProcessCluster]:
    """Nine processes of one cluster, with a bot; each must stop normally."""
    with ProcessCluster(tmp_path_factory.mktemp("process_cluster"), has_views=True) as made:
        wait_until(made.coordinator, "a coordinator", 60.0)
        made.start("bot", "bot", "--broker", made.frontend, "--rate", "2")
        yield made
        for role in reversed(made.roles.values()):
            assert role.end() == 0, role.errors()
        assert not [role.name for role in made.roles.values() if "Traceback" in role.errors()]
