"""`coreto erase` leaves a text in no file, and everything else where it was."""

import json
import os
import shutil
from contextlib import closing, suppress

import pytest
from prompt_toolkit.history import FileHistory

from coreto.cli import main
from coreto.client import Client
from coreto.launcher.data import deletion
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.folder_contents import read_contents
from coreto.store.server import ServerStore
from tests.compatibility.released_files import GERAL, unpacked
from tests.support.cluster import Cluster
from tests.support.in_process import run_here
from tests.support.running import plan, running

pytestmark = pytest.mark.processes

SECRET = "CPF 123.456.789-00"
ERASED = "(erased)"


def stored(client):
    rows = [*client.history(channel="geral"), *client.history(user="ana")]
    return [(row.seq, row.index, row.user, row.message) for row in rows]


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """The data folder of a stopped cluster, and its messages; tests must not change it."""
    folder = tmp_path_factory.mktemp("original")
    with Cluster(folder, "--data", folder / "data", "--lang", "en") as cluster:
        with Client(cluster.broker) as client:
            client.login("ana")
            client.login("bia")
            client.create_channel("geral")
            client.publish("ana", "geral", "oi")
            for text in (SECRET, SECRET, "oi"):  # a retry, and another message with the same id
                client.ask("publish", user="bia", channel="geral", message=text, id="same")
            client.message("bia", "ana", f"meu {SECRET}")
            client.change_channel("bia", "geral", topic=SECRET)
            client.publish("ana", "geral", "tchau")
            messages = stored(client)
        cluster.wait_applied()
        assert cluster.end() == 0
    return folder / "data", messages


@pytest.fixture
def data(original, tmp_path):
    return shutil.copytree(original[0], tmp_path / "files" / "data")


def read_all(folder, check=lambda client: None):
    """Run a cluster on a folder, and return its messages and what it said."""
    said = []
    with running(plan(data=folder, say=said.append)) as cluster, Client(cluster.broker) as client:
        messages = stored(client)
        check(client)
    return messages, " ".join(said)


def erase(data, *arguments, status=0, **options):
    finished = run_here("erase", *arguments, "--data", data, "--lang", "en", **options)
    assert (finished.returncode == 0) == (status == 0), finished.stderr
    assert "Traceback" not in finished.stderr
    return finished


def holding(folder, text=SECRET):
    files = [path for path in folder.rglob("*") if path.is_file()]
    return [path for path in files if text.lower().encode() in path.read_bytes().lower()]


def test_erasing_a_user_removes_their_texts_from_every_file_and_keeps_message_positions(data, original):
    assert run_here("recover", "--new-cluster", "--yes", "--data", data).returncode == 0, "it keeps the old files"
    FileHistory(data / "history").store_string(SECRET)
    assert len(holding(data)) == 7
    assert json.loads(erase(data, "--user", "bia", "--yes", "--json").stdout)["erased"] == 4, "the retry isn't counted"
    assert run_here("backup", data.parent / "copy", "--data", data).returncode == 0
    assert holding(data.parent) == []

    def goes_on(client):
        assert client.channel_topics() == {}
        assert client.search("ana", "bia") == client.search("ana", "erased") == []
        assert client.publish("bia", "geral", "de novo")["seq"] == 5

    wanted = [(seq, index, user, ERASED if user == "bia" else text) for seq, index, user, text in original[1]]
    assert read_all(data, goes_on)[0] == wanted


def test_erasing_an_entry_also_erases_its_retry_but_no_other_message(data, original):
    index = original[1][1][1]
    shown = erase(data, "--entry", str(index), commands="erase\n")
    assert shown.stderr.count(f"bia → geral: {SECRET}") == 1
    assert read_all(data)[0] == [(*row[:3], ERASED) if row[1] == index else row for row in original[1]]


def test_offline_server_does_not_restore_erased_text(data):
    away = shutil.move(data / "servers" / "s1", data.parent / "away")
    erase(data, "cpf  123", "--yes")
    shutil.rmtree(data / "servers" / "s1")
    shutil.move(away, data / "servers" / "s1")
    messages, said = read_all(data)
    assert SECRET not in str(messages)
    assert "coreto reset s1" in said
    assert run_here("backup", data.parent / "copy", "--data", data).returncode == 0
    assert run_here("reset", "s1", "--yes", "--data", data).returncode == 0
    assert read_all(data)[0] == messages
    assert holding(data.parent) == []


def test_erase_follows_a_server_folder_linked_to_another_disk(data):
    (data / "servers" / "s2").symlink_to(shutil.move(data / "servers" / "s2", data.parent / "disk"))
    erase(data, SECRET, "--yes")
    assert holding(data.parent) == []


def test_erasing_on_one_server_warns_about_copies_on_the_others(data):
    alone = shutil.copytree(data / "servers" / "s2", data.parent / "alone")
    assert "LOST" in erase(alone, SECRET, commands="erase\n").stderr
    assert holding(alone) == []
    assert holding(alone, "tchau") == [alone / "server.db"]


def test_erase_command_works_on_a_data_folder_from_the_first_release(tmp_path):
    old = unpacked("data", tmp_path)
    erase(old, "segredo de ana", "--yes")
    assert holding(old, "segredo de ana") == []
    assert [text for *_, text in read_all(old)[0]][: len(GERAL)] == GERAL


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["--yes"], "Specify what to erase"),
        ([SECRET, "--user", "bia", "--yes"], "Specify what to erase"),
        (["--user", "nobody", "--yes"], "no message or topic"),
        (["--entry", "1", "--yes"], "no message or topic"),
        ([" ", "--yes"], "no message or topic"),
        ([SECRET], "Nothing was changed"),
    ],
)
def test_ambiguous_or_unconfirmed_erase_changes_nothing(data, monkeypatch, arguments, reason, run_cli):
    monkeypatch.setenv("CORETO_USER", "ana")
    (data.parent / "coreto.toml").write_text('user = "ana"\n', "utf-8")
    monkeypatch.setenv("CORETO_CONFIG", str(data.parent / "coreto.toml"))
    before = read_contents(DataFolder(data)).identities
    finished = run_cli("erase", *arguments, "--data", data)
    assert finished.returncode != 0
    assert reason in finished.stderr
    assert read_contents(DataFolder(data)).identities == before


def test_erase_is_refused_if_only_a_minority_of_servers_is_present(data):
    for name in ("s1", "s2"):
        shutil.rmtree(data / "servers" / name)
    assert "Only 1 of the 3" in erase(data, SECRET, "--yes", status=1).stderr


def test_erase_refuses_a_log_stored_in_nats_and_suggests_moving_it_to_disk(data):
    alone = shutil.copytree(data / "servers" / "s2", data.parent / "alone")
    with closing(ServerStore(alone)) as store:
        store.store_stream_position(3, 5)
    DataFolder(data).stream.mkdir()
    for folder in (data, alone):
        assert "move-log --to disk" in erase(folder, SECRET, "--yes", status=1).stderr


class Killed(BaseException):
    """Stands for `kill -9`."""


@pytest.mark.parametrize("is_single", [False, True])
def test_interrupted_erase_finishes_when_run_again(original, tmp_path, monkeypatch, is_single):
    def attempt(folder, steps):
        """Return whether the command was killed before one more renaming or deletion."""

        def counted(function):
            def call(*arguments, **options):
                nonlocal steps
                steps -= 1
                if steps < 0:
                    raise Killed
                return function(*arguments, **options)

            return call

        with monkeypatch.context() as patch, suppress(Killed):
            patch.setattr(os, "replace", counted(os.replace))
            patch.setattr(os, "rmdir", counted(os.rmdir))
            patch.setattr(deletion, "delete_database", counted(deletion.delete_database))
            main(["erase", SECRET, "--yes", "--data", str(folder)])
        return steps < 0

    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "home"))
    source = original[0] / "servers/s1" if is_single else original[0]
    for steps in range(30):
        folder = shutil.copytree(source, tmp_path / str(steps))
        shutil.copytree(original[0] / "servers/s2", folder / ("server.old-1" if is_single else "servers.old-1/s2"))
        if not attempt(folder, steps):
            break
        main(["erase", SECRET, "--yes", "--data", str(folder)])
        assert holding(folder) == [], steps
        assert is_single or (folder / "retired").exists()
    assert 4 < steps < 29
