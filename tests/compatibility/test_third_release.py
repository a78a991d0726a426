"""Today's program opens the files of commit 4b4d2ac1 (`server.db` 7, journal 2, an edition), and `server.db` 8.

In the data folders, which `kill -9` left, bia created `lab`, gave it a topic and renamed it to `redes`. The teacher hid
one of her messages, and muted caio. ana wrote so much in `geral` that a segment of the index of words is stored.
"""

import lzma

import pytest

from coreto.client import Client, RefusedError
from coreto.journal.file import read_journal
from coreto.projects.check.editions import read_edition
from tests.compatibility.released_files import FILES, ran_here, unpacked

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("name", ["data-4b4d2ac1", "backup-4b4d2ac1", "data-format-8"])
def test_third_release_data_folder_keeps_messages_channels_and_moderation(name, new_cluster, tmp_path):
    data = unpacked(name, tmp_path)
    if is_backup := name.startswith("backup"):
        backup, data = data, tmp_path / "restored"
        ran_here("restore", backup, "--new-cluster", "--data", data)
    cluster = new_cluster("--data", data, "--lang", "en")
    cluster.begin()
    cluster.wait_ready()
    with Client(cluster.broker) as client:
        first, second, hidden, *later = (row.message for row in client.history(channel="redes"))
        assert (first, second, later) == ("primeira", "ação ✓", ["de caio", *["antes da queda"] * (not is_backup)])
        assert "hidden" in hidden
        assert [row.message for row in client.history(user="bia")] == ["segredo"]
        assert client.history(channel="geral")[-1].seq == 1100
        assert client.channel_topics() == {"redes": "redes às 10"}
        assert [found.message for found in client.search("ana", "acao")] == ["ação ✓"]
        with pytest.raises(RefusedError):
            client.publish("caio", "redes", "de novo")
    assert cluster.end() == 0
    assert ("coreto restore" in cluster.errors()) != is_backup


def test_third_release_journal_can_still_be_read_and_drawn(tmp_path):
    journal = tmp_path / "journal.jsonl"
    journal.write_bytes(lzma.decompress((FILES / "journal-4b4d2ac1.jsonl.xz").read_bytes()))
    assert len(read_journal(journal)[1]) == 1225
    assert "s3" in ran_here("diagram", journal, "--around", "kill")


def test_third_release_course_edition_file_still_overrides_requirements():
    edition = read_edition(str(FILES / "edition-4b4d2ac1.toml"))
    assert (edition.numbers.heartbeat_messages, edition.requirements["election"].part) == (20, 5)
    assert "display" not in edition.requirements
