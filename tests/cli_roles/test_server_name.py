"""A server without --name keeps its name and its data when the host name changes."""

import pytest

from coreto.cli.launch import roles, server_name
from coreto.launcher.data.folder import DataFolder
from coreto.store.server import BootstrapRecord, ServerStore, opened
from coreto.wire.log import Config, Voter
from tests.support.ports import free_base_port

pytestmark = pytest.mark.processes


@pytest.fixture
def start(tmp_path, monkeypatch, run_cli):
    """Goes as far as to run a server on a machine with this host name; returns its name and its folder."""
    started = []
    monkeypatch.setattr("coreto.cli.launch.role_options.cluster_folder", lambda: tmp_path / "coreto")
    monkeypatch.setattr(server_name, "is_on_own_disk", lambda _folder: True)
    monkeypatch.setattr(roles, "run_role", lambda config, *_rest: started.append((config.name, config.folder)) or 0)

    def start(host, *flags):
        monkeypatch.setattr("socket.gethostname", lambda: host)
        finished = run_cli("server", "--genesis", "1", "--base-port", free_base_port(), *flags)
        return started.pop() if started else finished.stderr

    return start


def join(name, folder):
    with opened(folder) as store:
        store.store_bootstrap_record(BootstrapRecord(name, "replica", "cluster", Config((Voter("replica", name),)), 1))


def test_server_keeps_its_name_and_data_folder_when_the_host_name_changes(start):
    at_home = start("MacBook-de-Ana.local")
    assert at_home[0] == "MacBook-de-Ana.local"
    join(*at_home)
    assert start("wifi-0-23.campus.example") == at_home


@pytest.mark.parametrize("has_database", [False, True])
def test_server_on_a_cloned_machine_gets_a_new_name_if_the_original_never_joined(start, has_database):
    _name, folder = start("image")
    assert (folder.parent / server_name.NAME_FILE).read_text() == "image"  # as 0.8.0 leaves it
    if has_database:
        ServerStore(folder).close()
    clone = start("lab-02")
    assert clone[0] == "lab-02"
    join(*clone)
    assert start("renamed") == clone


def test_server_on_a_cloned_machine_warns_that_it_keeps_the_original_name(start, monkeypatch):
    said = []
    monkeypatch.setattr(roles, "say", said.append)
    join(*start("image"))
    start("image")
    assert said == []
    start("lab-02")
    (notice,) = said
    assert "keeps the name image" in notice
    assert server_name.NAME_FILE in notice


def test_machines_sharing_a_home_directory_get_different_server_names(start, monkeypatch):
    monkeypatch.setattr(server_name, "is_on_own_disk", lambda _folder: False)
    monkeypatch.setattr(server_name, "system_name", str)
    assert [start(host)[0] for host in ("lab-02", "lab-03")] == ["lab-02", "lab-03"]


def test_server_takes_its_name_from_an_explicitly_given_data_folder(start, tmp_path):
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    folder.bootstrap_cluster(1)
    folder.release()
    assert start("wifi-0-23", "--data", folder.path / "servers/s1")[0] == "s1"


def test_long_host_name_is_stripped_of_its_domain_and_refused_if_still_too_long(start):
    assert "at most 32 characters" in " ".join(start("x" * 33).split())
    assert start("dhcp-10-23.wireless.campus.university.example")[0] == "dhcp-10-23"
