"""The teacher's commands in a `LocalCluster`, where each command has a new session."""

import pytest

from coreto import LocalCluster
from coreto.client.errors import ClientError, RefusedError
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def test_admin_and_bot_commands_work_in_an_embedded_cluster():
    with LocalCluster(1) as cluster, cluster.client() as client:
        assert [row["name"] for row in cluster.execute("poll-clock")["rows"]] == ["s1"]
        assert cluster.execute("hold-election")["facts"]["coordinator"] == "s1"
        assert cluster.execute("announce s1")["done"].startswith("Announced s1")
        cluster.execute("bots 2")
        wait_until(lambda: client.users() == ["bot1", "bot2"], "the bots have logged in")
        with pytest.raises(RefusedError, match="only disrupt client messages at the broker"):
            cluster.execute("drop proxy clients 100%")


def test_killed_servers_are_listed_with_a_suggested_fix():
    with LocalCluster(2) as cluster:
        cluster.execute("kill all")
        assert [row["state"] for row in cluster.execute("servers")["rows"]] == ["killed", "killed"]
        with pytest.raises(ClientError, match="type /restart all"):
            cluster.execute("status")
