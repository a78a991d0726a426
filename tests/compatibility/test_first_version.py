"""Existing files keep working: today's program opens the files of the first version (commit 64a4067).

`files/` holds a data folder that was left by `kill -9` (a fourth server was promoted), a backup of it from
before that, a journal with some faults, and a scenario. They are never made anew: a new format adds new files.
"""

import json
import lzma

import pytest

from tests.compatibility.released_files import FILES, GERAL, ran_here, unpacked

pytestmark = pytest.mark.processes

REDES = ["olá\nduas linhas", "com id"]
USERS = ["João da Silva", "ana", "bia"]


def texts(client, **wanted):
    """Return the texts of a history."""
    return [row["message"] for row in client.ask("history", **wanted)["messages"]]


def test_data_folder_of_the_first_version_keeps_all_data(new_cluster, connect, tmp_path):
    cluster = new_cluster("--data", unpacked("data", tmp_path), "--lang", "en")
    cluster.begin()
    cluster.wait_ready()
    assert [server.name for server in cluster.servers] == ["s1", "s2", "s3", "s4"]
    client = connect(cluster.broker)
    assert sorted(client.ask("users")["users"]) == sorted([*USERS, "caio"])
    assert sorted(client.ask("channels")["channels"]) == ["geral", "redes"]
    assert texts(client, channel="geral") == [*GERAL, "depois da cópia"]
    assert texts(client, channel="redes") == REDES
    assert texts(client, user="ana") == ["resposta de bia", "oi, ana"]
    assert texts(client, user="bia") == ["segredo de ana"]
    client.write("publish", user="ana", channel="geral", message="hoje")
    assert texts(client, channel="geral")[-1] == "hoje"
    members = json.loads(ran_here("members", "--json", "--base-port", str(cluster.base_port)))
    assert "s4" in json.dumps(members)
    assert cluster.end() == 0
    assert "damaged" not in cluster.errors()


def test_backup_of_the_first_version_is_restored_completely(new_cluster, connect, tmp_path):
    data = tmp_path / "restored"
    ran_here("restore", unpacked("backup", tmp_path), "--new-cluster", "--data", data)
    cluster = new_cluster("--data", data)
    cluster.begin()
    cluster.wait_ready()
    client = connect(cluster.broker)
    assert sorted(client.ask("users")["users"]) == sorted(USERS)
    assert texts(client, channel="geral") == GERAL
    assert texts(client, channel="redes") == REDES
    assert texts(client, user="bia") == ["segredo de ana"]
    assert cluster.end() == 0


@pytest.fixture
def journal(tmp_path):
    """The journal, unpacked."""
    path = tmp_path / "journal.jsonl"
    path.write_bytes(lzma.decompress((FILES / "journal.jsonl.xz").read_bytes()))
    return path


def test_journal_of_the_first_version_is_drawn_plotted_and_exported(journal, tmp_path):
    assert "s3" in ran_here("diagram", journal, "--around", "kill")
    assert "<svg" in ran_here("diagram", journal, "--svg", "-")
    ran_here("plot", journal, "--svg", tmp_path / "plot.svg")
    assert "s1" in ran_here("export", "shiviz", journal)
    lines = ran_here("export", "lines", journal).splitlines()
    assert len(lines) >= len(journal.read_text("utf-8").splitlines())


def test_scenario_of_the_first_version_runs_and_passes_its_checks():
    ran_here("scenario", "check", FILES / "scenario.toml")
    ran_here("scenario", "run", FILES / "scenario.toml")
