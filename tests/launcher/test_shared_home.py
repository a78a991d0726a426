"""Two machines share one home, and so its data folders."""

import pytest

from coreto.launcher.data.folder import SERVER_LOCK, DataFolder
from coreto.launcher.data.folder_lock import FolderLock
from tests.support.ports import free_base_port
from tests.support.running import cluster_of, plan

pytestmark = pytest.mark.processes


@pytest.fixture
def used(tmp_path, monkeypatch):
    """A folder that `coreto up` has locked on lab-07. Its control endpoint cannot be reached from here."""
    cluster = cluster_of(plan(data=tmp_path))
    with monkeypatch.context() as patch:
        patch.setattr("socket.gethostname", lambda: "lab-07")
        assert cluster.take_folder()
    monkeypatch.setattr("coreto.cli.launch.up.JOIN_SECONDS", 0.1)
    yield tmp_path
    cluster.stop()


@pytest.mark.parametrize(
    "command", [["up"], ["up", "--take-over", "127.0.0.1"], ["exec", "servers"], ["reset", "--yes"]], ids=" ".join
)
def test_command_on_a_folder_that_another_machine_uses_names_that_machine(command, used, run_cli):
    refused = run_cli(*command, "--data", used)
    assert refused.returncode != 0
    assert "on the machine lab-07" in refused.stderr


def test_server_on_a_folder_that_another_machine_uses_names_that_machine(tmp_path, monkeypatch, run_cli):
    lock = FolderLock(tmp_path / SERVER_LOCK)
    with monkeypatch.context() as patch:
        patch.setattr("socket.gethostname", lambda: "lab-07")
        assert lock.take()
        lock.sign()
    refused = run_cli("server", "--name", "x", "--data", tmp_path, "--base-port", free_base_port())
    lock.release()
    assert "on the machine lab-07" in refused.stderr


def test_stale_machine_name_in_a_lock_file_does_not_block_the_data_folder(tmp_path):
    (tmp_path / "lock.machine").write_text("lab-07")
    folder = DataFolder(tmp_path)
    assert folder.in_use_elsewhere() == ""
    assert folder.take()
    assert DataFolder(tmp_path).in_use_elsewhere() == ""
    folder.sign()
    assert DataFolder(tmp_path).in_use_elsewhere() == ""
    folder.release()
    assert [entry.name for entry in tmp_path.iterdir()] == ["lock"]
