"""The machines of a cluster are replaced, one after the other: nothing is lost, and newcomers find it."""

import pytest

from coreto.net.sockets import make_context
from tests.faults.crashable_cluster import CrashableCluster
from tests.support.plain import PlainClient
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

VOTE_SECONDS = 60.0


@pytest.mark.parametrize(
    "replaced",
    [["s1"], pytest.param(["s1", "s2", "s3"] * 2, marks=pytest.mark.nightly("CI replaces one machine"))],
    ids=["one", "all twice"],
)
def test_cluster_survives_the_replacement_of_machines_and_accepts_a_new_learner(tmp_path, replaced):
    context = make_context()
    texts = []
    with CrashableCluster(tmp_path, context, servers=3) as cluster, PlainClient(context, cluster.broker) as client:
        client.write("login", user="ana")
        client.write("channel", channel="geral")
        for number, name in enumerate(replaced):
            texts.append(f"before replacement {number} of {name}")
            client.write("publish", user="ana", channel="geral", message=texts[-1])
            cluster.kill(name)
            cluster.remove_disk(name)
            cluster.forget_genesis(name)
            cluster.start(name)
            wait_until(lambda: _is_whole(cluster), f"{name} votes again, and its old disk no longer", VOTE_SECONDS)

        cluster.add_server("s4")
        cluster.start("s4")
        wait_until(lambda: cluster.statuses().get("s4", {}).get("role") == "learner", "s4 copies the log", VOTE_SECONDS)
        index = client.write("publish", user="ana", channel="geral", message="the last")["index"]
        for address in cluster.addresses.values():
            with PlainClient(context, address) as server:
                rows = server.ask("history", channel="geral", min_index=index)["messages"]
                assert [row["message"] for row in rows] == [*texts, "the last"]
        assert cluster.end() == []
    context.destroy(linger=0)


def _is_whole(cluster: CrashableCluster) -> bool:
    """Whether three servers vote, and all of them know that no other disk does."""
    voting = [status for status in cluster.statuses().values() if status.get("role") not in (None, "learner")]
    return [sorted(status["voters"]) for status in voting] == [["s1", "s2", "s3"]] * 3
