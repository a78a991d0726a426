"""Other windows on the same machine find the cluster of a data folder, and can take it over."""

import json
import socket
import threading

import pytest

from coreto.cli.launch.options import UpOptions, typed_options
from coreto.cli.launch.up_description import with_free_ports
from coreto.cli.parser import parse
from coreto.launcher.config import addresses
from coreto.launcher.data.folder import DataFolder
from tests.support.in_process import run_here
from tests.support.ports import accepts, free_base_port
from tests.support.program import END_SECONDS, run, start
from tests.support.systems import needs_loopback_addresses
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@needs_loopback_addresses
def test_commands_find_the_cluster_of_a_folder_at_its_own_address_and_ports(new_cluster, tmp_path):
    data = tmp_path / "data"
    with new_cluster("--data", data, "--listen", "127.0.0.2", "--servers", "2"):
        assert len(json.loads(run_here("members", "--json", "--data", data).stdout)["members"]) == 2
        assert run_here("remove", "s1", "--data", data).returncode == 0
        assert run_here("admin", "list", "--data", data).returncode == 0
        assert run_here("chat", "--data", data, commands="/login ana").returncode == 0
    stopped = run_here("promote", "s1", "--data", data)
    assert (stopped.returncode, "No cluster is running" in stopped.stderr) == (1, True)


def test_second_terminal_attaches_to_the_cluster_and_can_restart_it_on_the_same_ports(new_cluster, tmp_path):
    data, said = tmp_path / "data", list[str]()
    with (
        new_cluster("--data", data, "--servers", "1") as first,
        start("up", "--data", data, "--servers", "1") as second,
    ):
        readers = [threading.Thread(target=said.extend, args=(pipe,)) for pipe in (second.stdout, second.stderr)]
        for reader in readers:
            reader.start()

        try:
            wait_until(lambda: first.ready["page"] in "".join(said), "the second window shows the page", END_SECONDS)
            assert first.end() == 0
            second.stdin.write("/up\n/login ana\n")
            second.stdin.flush()
            wait_until(lambda: "Clients connect" in "".join(said), "the cluster runs in the second window", END_SECONDS)
            assert f"Clients connect to {first.ready['broker']};" in "".join(said)
            wait_until(lambda: "logged in as ana" in "".join(said), "the new prompt reads on", END_SECONDS)
            assert accepts(first.base_port)
            second.terminate()
            assert second.wait(END_SECONDS) == 0
        finally:
            second.kill()
            for reader in readers:
                reader.join()


def test_up_command_keeps_a_busy_base_port_only_if_its_own_cluster_is_running(tmp_path, monkeypatch):
    base, folder = free_base_port(), DataFolder(tmp_path)
    monkeypatch.setattr(addresses, "BASE_PORT", base)
    options = typed_options(UpOptions, parse(["up", "--base-port", str(base), "--data", str(tmp_path)]))
    with socket.create_server(("127.0.0.1", base)):
        assert folder.take()
        assert with_free_ports(options).base_port == base
        folder.release()
        assert with_free_ports(options).base_port != base


def test_ephemeral_cluster_says_that_its_data_is_deleted():
    said = run("up", "--ephemeral", "--servers", "1", "--base-port", str(free_base_port()), commands="/quit").stderr
    assert ("data is deleted on exit" in said, "is kept" in said) == (True, False)
