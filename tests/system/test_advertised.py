"""The advertised address of a cluster that listens on every interface."""

import json

import pytest

from tests.support.program import run

ELSEWHERE = "lab-01.invalid"


@pytest.mark.parametrize(
    "apart",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
def test_server_and_broker_addresses_use_the_advertised_host(new_cluster, tmp_path, apart):
    where = ("--listen", "0.0.0.0", "--advertise", ELSEWHERE)
    with new_cluster("--data", tmp_path / "data", "--servers", "1", *where, *apart) as running:
        (server,) = running.servers
        assert running.broker == f"tcp://{ELSEWHERE}:{running.base_port}"
        assert server.address.startswith(f"tcp://{ELSEWHERE}:")
        reference = running.reference.replace(ELSEWHERE, "127.0.0.1")
        listed = json.loads(run("admin", "list", "--json", "--reference", reference).stdout)["servers"]
        assert [row["address"] for row in listed] == [server.address]
        assert running.end() == 0
