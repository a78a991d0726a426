"""A server of another cluster cannot take over a running chat (replication.md M7)."""

import pytest

from tests.support.program import run
from tests.support.waiting import wait_until


@pytest.mark.parametrize("mode", [(), ("--processes",)], ids=["threads", "processes"])
def test_server_from_another_cluster_exits_without_disturbing_the_running_cluster(mode, new_cluster, connect, tmp_path):
    cluster = new_cluster("--data", tmp_path / "data", *mode)
    cluster.begin()
    cluster.wait_ready()
    other = ("--name", "s9", "--genesis", 1, "--data", tmp_path / "s9", "--base-port", cluster.base_port)
    ended = run("server", *map(str, other), "--lang", "en")
    assert ended.returncode == 1
    assert "A different cluster is already running here" in ended.stderr
    wait_until(lambda: "s9 belongs to another cluster" in cluster.errors(), "the window of the cluster names it")
    client = connect(cluster.broker)
    client.write("login", user="ana")
    status = client.ask("status")
    assert (status["voters"], status["conflict"]) == (["s1", "s2", "s3"], "")
    assert [row["name"] for row in connect(cluster.reference).ask("list")["list"]] == ["s1", "s2", "s3"]
    assert cluster.errors().count("s9 belongs to another cluster") == 1
