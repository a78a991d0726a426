"""A retry is never told "not stored" while its first attempt may still be committed."""

import pytest

from coreto.simulator.cluster.clients import PlainClient
from tests.simulator.cluster.lasting_faults import LastingFaults

WRITE = {"user": "ana", "channel": "sala", "message": "only once", "id": "first"}


def cut_off_with_an_uncommitted_write(seed):
    run = LastingFaults(seed, 3)
    for source in run.cluster.servers:
        for target in run.cluster.servers:
            run.cluster.cut(source, target)
    run.client.ask("publish", WRITE)
    run.wait(20)
    assert run.client.operations[-1].code == "unknown"
    return run


def ask_on_a_new_connection(run, name, data):
    client = PlainClient(run.cluster, name)
    client.stopped = True
    client.ask("publish", data)
    run.wait(6)
    return client.operations[-1].code


@pytest.mark.parametrize("seed", range(3))
def test_retry_of_an_uncommitted_write_is_unknown_and_another_write_is_refused(seed):
    run = cut_off_with_an_uncommitted_write(seed)
    assert ask_on_a_new_connection(run, "retry", WRITE) == "unknown"
    assert ask_on_a_new_connection(run, "other", WRITE | {"id": "second"}) == "no_quorum"
    run.cluster.heal()
    run.wait(5)
    assert ask_on_a_new_connection(run, "healed", WRITE) == "ok"
    run.client.ask("history", {"channel": "sala", "level": "linear"})
    run.wait(1)
    assert [row["message"] for row in run.client.operations[-1].answer["messages"]] == ["only once"]
