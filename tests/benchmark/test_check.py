"""A measurement is valid only if every acknowledged message is in the log once."""

import pytest

from coreto.benchmark.load import LoadGenerator, compare, publications, why_invalid
from coreto.client.client import Client
from coreto.texts import activate
from tests.support.running import plan, running

pytestmark = pytest.mark.processes

SIZE = 20


@pytest.fixture(autouse=True)
def _english():
    activate("en")


def test_log_with_each_message_once_passes_the_check():
    assert compare(["a", "b"], ["b", "a"]) == ""


def test_log_with_additional_messages_passes_the_check():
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
def test_log_with_lost_or_duplicated_messages_fails_the_check(acknowledged, stored, word):
    assert word in compare(acknowledged, stored)


def test_check_reads_the_log_of_a_real_cluster():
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
