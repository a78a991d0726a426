"""Today's program opens a data folder of format 7: channels with ids, and a stored segment of the index of words."""

from coreto.client import Client
from tests.compatibility.released_files import unpacked


def test_data_folder_of_format_7_keeps_members_topics_and_its_search_table(new_cluster, tmp_path):
    cluster = new_cluster("--data", unpacked("data-format-7", tmp_path))
    cluster.begin()
    cluster.wait_ready()
    with Client(cluster.broker) as client:
        assert client.channels() == ["estudo", "geral", "prova"]
        assert client.channel_topics() == {"geral": "de bia", "prova": "sexta"}
        assert [(place.place, place.unread) for place in client.places("caio").places] == [("prova", 1)]
        assert [(found.topic, found.message) for found in client.search("ana", "reuniao")] == [
            ("prova", "Reunião às 10")
        ]
        assert [found.seq for found in client.search("ana", "mensagem 1099")] == [1100]
    assert cluster.end() == 0
