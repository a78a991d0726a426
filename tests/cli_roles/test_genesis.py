"""A server that was in a cluster before, and shall form a new one."""

import pytest

from coreto.cli.launch.role_options import server_folder
from coreto.store.server import BootstrapRecord, ServerStore
from coreto.wire.log import Config, Voter
from tests.support.in_process import run_here
from tests.support.program import run

pytestmark = pytest.mark.processes

NAME, NOWHERE = "lab-02", "tcp://127.0.0.1:1"


@pytest.fixture
def joined(tmp_path, monkeypatch):
    """Return the usual folder of a server that once joined a cluster of somebody else."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setenv("LOCALAPPDATA", str(tmp_path))
    folder = server_folder(NAME)
    folder.mkdir(parents=True)
    store = ServerStore(folder)
    store.store_bootstrap_record(BootstrapRecord(NAME, "a" * 32, "c" * 32, Config((Voter("b" * 32, "s1"),)), 0))
    store.close()
    return folder


def test_genesis_flag_on_another_clusters_data_is_refused_without_suggesting_a_reset(joined):
    finished = run("server", "--name", NAME, "--reference", NOWHERE, "--genesis", "3", "--lang", "en")
    assert finished.returncode == 1
    assert f"{joined} has another cluster" in finished.stderr
    assert "reset" not in finished.stderr


def test_reset_finds_a_joined_server_by_name(joined):
    finished = run_here("reset", NAME, "--yes", "--lang", "en")
    assert (finished.returncode, finished.stderr) == (0, "")
    assert not (joined / "server.db").exists()
