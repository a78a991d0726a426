"""Today's program opens the files of commit 048bf916: `server.db` 6, journal 1, dialects, `check.toml` and settings.

In the data folder, which `kill -9` left, bia created `lab`, gave it a topic, joined it and renamed it to `redes`. She
created and deleted `velha`. The teacher hid one of her messages, and everything by caio, who is muted.
"""

import lzma
import shutil

import pytest

from coreto.cli.parser import parse
from coreto.client import Client, RefusedError
from coreto.projects.check.programs.check_file import read_check_file
from tests.compatibility.released_files import FILES, ran_here, unpacked

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("kind", ["data", "backup"])
def test_second_release_data_folder_keeps_messages_channels_and_moderation(kind, new_cluster, connect, tmp_path):
    data = unpacked(f"{kind}-048bf916", tmp_path)
    if kind == "backup":
        backup, data = data, tmp_path / "restored"
        ran_here("restore", backup, "--new-cluster", "--data", data)
    cluster = new_cluster("--data", data)
    cluster.begin()
    cluster.wait_ready()
    plain = connect(cluster.broker)

    def texts(**wanted):
        return [row["message"] for row in plain.ask("history", **wanted)["messages"]]

    assert texts(channel="redes") == [
        "primeira",
        "* bia changed the topic to: redes às 10",
        "* bia renamed this channel to redes: type /join redes",
        "com o nome novo",
    ]
    assert [text for text in texts(channel="geral") if text in ("ofensa", "fica", "spam")] == ["fica"]
    assert texts(channel="sala")[1:] == ["ação ✓", "depois da queda"]
    assert "de caio" not in texts(channel="sala")
    assert texts(user="bia") == ["segredo"]
    with Client(cluster.broker) as client:
        assert client.channels() == ["geral", "redes", "sala"]
        assert client.channel_topics() == {"redes": "redes às 10"}
        assert "redes" in [place.place for place in client.places("bia").places if place.joined]
        assert [found.message for found in client.search("ana", "acao")] == ["ação ✓"]
        assert client.search("bia", "ofensa") == []
        with pytest.raises(RefusedError):
            client.publish("caio", "sala", "de novo")
        client.publish("ana", "sala", "hoje")
    assert cluster.end() == 0


def test_second_release_journal_can_still_be_drawn_and_exported(tmp_path):
    journal = tmp_path / "journal.jsonl"
    journal.write_bytes(lzma.decompress((FILES / "journal-048bf916.jsonl.xz").read_bytes()))
    assert "s3" in ran_here("diagram", journal, "--around", "kill")
    assert len(ran_here("export", "lines", journal).splitlines()) >= len(journal.read_text("utf-8").splitlines())
    ran_here("export", "page", journal, "--output", tmp_path / "page.html")


def test_second_release_scenario_file_is_still_valid():
    ran_here("scenario", "check", FILES / "scenario-048bf916.toml")


def test_second_release_dialect_file_still_translates_requests_and_replies(new_cluster, connect):
    cluster = new_cluster("--ephemeral", "--dialect", FILES / "dialect-048bf916.toml")
    cluster.begin()
    cluster.wait_ready()
    reply = connect(cluster.broker).ask("entrar", apelido="ana")
    assert (reply["status"], reply["certo"]) == ("ok", True)


def test_second_release_checker_config_still_defines_client_server_and_reference(tmp_path):
    shutil.copy(FILES / "check-048bf916.toml", tmp_path / "check.toml")
    found = read_check_file(tmp_path)
    assert (found.client.build, found.client.type[1]) == ("npm install", ("Texto", "{text}"))
    assert (found.server.run, found.reference.run) == (("python", "server.py", "{name}"), "./reference {port}")


def test_second_release_settings_file_is_still_applied(monkeypatch):
    monkeypatch.setenv("CORETO_CONFIG", str(FILES / "settings-048bf916.toml"))
    monkeypatch.delenv("CORETO_LANG", raising=False)
    options = parse(["up"])
    assert (options.base_port, options.lang, options.servers, options.wide, options.client_rate) == (
        5655,
        "pt",
        5,
        True,
        10,
    )
