"""A measurement is valid only if every acknowledged message is in the log once."""

import pytest

from coreto.benchmark.load import LoadGenerator, compare, publications, why_invalid
from coreto.client.client import Client
from tests.support.running import plan, running

pytestmark = pytest.mark.processes

SIZE = 20


def test_benchmark_is_valid_if_each_acknowledged_message_is_stored_once():
    assert compare(["a", "b"], ["b", "a"]) == ""


def test_benchmark_is_valid_if_the_log_also_has_unacknowledged_messages():
    assert compare(["a"], ["a", "b"]) == ""


@pytest.mark.parametrize(
    ("acknowledged", "stored", "word"),
    [
        (["a", "b"], ["a"], "not in the log: b"),
        (["a"], ["a", "a"], "more than once: a"),
        (["a", "a"], ["a"], "more than once: a"),
    ],
    ids=["lost", "stored twice", "acknowledged twice"],
)
def test_benchmark_is_invalid_if_messages_were_lost_or_duplicated(acknowledged, stored, word):
    assert word in compare(acknowledged, stored)


def test_benchmark_validation_compares_acknowledgements_with_a_real_clusters_log():
    with running(plan()) as cluster, Client(cluster.broker) as client:
        client.login("ana")
        client.create_channel("geral")
        load = LoadGenerator(cluster.context, cluster.broker, publications("ana", "geral", SIZE), window=16, total=600)
        load.run()
        assert len(load.answered) == 600
        assert why_invalid(client, "geral", SIZE, load.answered) == ""
        invented = load.answered[0]._replace(id="never", number=999)
        assert "never" in why_invalid(client, "geral", SIZE, [*load.answered, invented])
        again = [one._replace(number=one.number + 1) for one in load.answered]
        assert "601" in why_invalid(client, "geral", SIZE, again), "texts count too"
