"""The clusters for clients in other languages: one in a single process, and nine separate processes."""

from collections.abc import Iterator
from typing import NamedTuple

import pytest

from tests.support.cluster import Cluster, Server
from tests.support.roles import ProcessCluster
from tests.support.waiting import wait_until

FORMED_SECONDS = 60.0
APART = pytest.mark.nightly("CI runs the same clients against the cluster in one process")


class Meeting(NamedTuple):
    """The addresses of a cluster."""

    broker: str
    proxy: str
    servers: list[Server]


@pytest.fixture(scope="module", params=["all-in-one", pytest.param("nine processes", marks=APART)])
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster | Meeting]:
    """A running cluster for the whole file."""
    folder = tmp_path_factory.mktemp("cluster")
    if request.param == "all-in-one":
        with Cluster(folder) as running:
            yield running
            assert running.end() == 0
        return
    with ProcessCluster(folder, has_views=True) as process_cluster:
        wait_until(process_cluster.coordinator, "a coordinator", FORMED_SECONDS)
        servers = [Server(row["name"], row["rank"], row["addr"]) for row in process_cluster.listed()]
        process_cluster.start("bot", "bot", "--broker", process_cluster.frontend, "--rate", "1")
        yield Meeting(process_cluster.frontend, process_cluster.xpub, servers)
