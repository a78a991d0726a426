"""Only the owner can read the files of a cluster, because they contain direct messages."""

import stat

from coreto.launcher.data.folder import DataFolder
from coreto.store.server import ServerStore
from tests.support.program import run


def open_to_others(*folders):
    """Return the files and folders that others have any access to."""
    found = [path for folder in folders for path in (folder, *folder.rglob("*"))]
    return [path for path in found if path.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO)]


def test_journals_backups_and_data_folders_are_private(new_cluster, connect, tmp_path):
    data, backup, restored = tmp_path / "new" / "data", tmp_path / "backup", tmp_path / "restored"
    journal = tmp_path / "journal.jsonl"
    cluster = new_cluster("--data", data, "--journal", journal)
    cluster.begin()
    cluster.wait_ready()
    connect(cluster.broker).write("login", user="ana")
    assert {path.name for path in data.rglob("*")} >= {"lock", "control.json", "server.db", "server.db-wal"}
    assert open_to_others(data.parent, journal) == []
    assert cluster.end() == 0
    assert run("backup", backup, "--data", data).returncode == 0
    assert run("restore", backup, "--new-cluster", "--data", restored).returncode == 0
    assert open_to_others(backup, restored) == []


def test_data_folder_that_others_could_read_becomes_private_at_the_next_start(tmp_path):
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    folder.bootstrap_cluster(3)
    folder.reference.mkdir()
    folder.release()
    (folder.path / "notes.txt").write_text("not of the program")
    for path in (folder.path, *folder.path.rglob("*")):
        path.chmod(0o755 if path.is_dir() else 0o644)
    assert folder.take()
    assert open_to_others(folder.path) == [folder.path / "notes.txt"]
    folder.release()


def test_opening_a_server_folder_makes_its_old_files_private(tmp_path):
    ServerStore(tmp_path).close()
    (tmp_path / "server.db").chmod(0o644)
    store = ServerStore(tmp_path)
    store.replica_before_bootstrap()
    assert {path.name for path in tmp_path.iterdir()} >= {"server.db", "server.db-wal"}
    assert open_to_others(tmp_path) == []
    store.close()
