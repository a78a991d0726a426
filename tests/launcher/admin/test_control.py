"""The control endpoint: its address is in a file, and it answers only requests with the token."""

import json
import stat
import sys
import time
from pathlib import Path

import msgpack
import pytest
import zmq

from coreto.client.errors import UnreachableError
from coreto.launcher.admin.control import ControlWorker
from coreto.launcher.admin.control_client import ControlClient, find_running
from coreto.launcher.data.folder import DataFolder
from coreto.net.request_frames import DELIMITER
from coreto.net.sockets import connected_socket
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ARRIVE_MS = 3000
INFO = {"ready": True, "broker": "tcp://127.0.0.1:5555"}


@pytest.fixture
def file(tmp_path):
    return tmp_path / "control.json"


@pytest.fixture
def control(context, launch, file):
    """A control endpoint with its file."""
    worker = launch(ControlWorker(context, file, lambda request: INFO, lambda name: None))
    worker.announce()
    return worker


@pytest.fixture
def found(control, file):
    """Return the content of the file."""
    return json.loads(file.read_text())


@pytest.fixture
def dealer(context, found):
    with connected_socket(context, zmq.DEALER, found["address"], queue_until_connected=True) as made:
        yield made


def ask(dealer, request):
    dealer.send_multipart([DELIMITER, request])


def assert_only_answer(dealer, control, token):
    """The endpoint ignores malformed requests, and continues."""
    ask(dealer, msgpack.packb({"token": token, "command": "info"}))
    wait_until(lambda: dealer.poll(10) or not control.is_alive(), "an answer, or the end")
    assert control.failure is None
    assert msgpack.unpackb(dealer.recv_multipart()[-1]) == INFO
    assert not dealer.poll(0)


def test_control_request_with_the_right_token_gets_an_answer(control, file):
    assert find_running(file) == INFO


def test_control_endpoint_is_on_loopback(found):
    assert found["address"].startswith("tcp://127.0.0.1:")


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has other rights")
def test_control_file_is_readable_only_by_its_owner(control, file):
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has other rights")
def test_existing_control_file_becomes_private(control, file):
    file.chmod(0o644)
    control.announce()
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


REFUSED = {
    "wrong token": msgpack.packb({"token": "0" * 32, "command": "info"}),
    "no token": msgpack.packb({"command": "info"}),
    "bytes": b"\xff\xfe",
    "no map": msgpack.packb(7),
    "numbers": msgpack.packb({"token": 7}),
    "not ASCII": msgpack.packb({"token": "é", "command": "info"}),
    "not UTF-8": b"\x81\xa5token\xa2\xff\xfe",
}


@pytest.mark.parametrize("request_", REFUSED.values(), ids=REFUSED.keys())
def test_control_request_without_the_right_token_gets_no_answer(dealer, control, found, request_):
    ask(dealer, request_)
    assert_only_answer(dealer, control, found["token"])


def test_unknown_command_is_answered_with_an_error(dealer, found):
    ask(dealer, msgpack.packb({"token": found["token"], "command": "dance"}))
    assert dealer.poll(ARRIVE_MS)
    assert "error" in msgpack.unpackb(dealer.recv_multipart()[-1])


def test_each_start_of_a_cluster_creates_a_new_control_token(control, found, context, launch, file):
    launch(ControlWorker(context, file, lambda request: INFO, lambda name: None)).announce()
    assert json.loads(file.read_text())["token"] != found["token"]


def test_control_file_is_deleted_when_the_cluster_stops(control, file):
    control.stop()
    assert control.join()
    assert not file.exists()
    assert find_running(file) is None


@pytest.mark.parametrize("text", ["", "{", "[]", "7", '{"address": "tcp://127.0.0.1:1"}'])
def test_damaged_control_file_is_treated_like_a_missing_cluster(file, text):
    file.write_text(text)
    assert find_running(file) is None


def test_control_file_of_a_crashed_cluster_is_treated_like_a_missing_cluster(monkeypatch, file):
    monkeypatch.setattr("coreto.launcher.admin.control_client.INFO_TIMEOUT_MS", 100)
    file.write_text(json.dumps({"address": free_address(), "token": "x"}))
    assert find_running(file) is None


@pytest.mark.skipif(sys.platform == "win32", reason="Windows can't delete a program's current folder")
def test_deleted_current_folder_is_treated_like_a_missing_cluster(tmp_path, monkeypatch):
    (folder := tmp_path / "deleted").mkdir()
    monkeypatch.chdir(folder)
    folder.rmdir()
    with pytest.raises(UnreachableError):
        ControlClient(Path("data/control.json")).info()


def test_error_distinguishes_a_missing_cluster_from_one_that_does_not_answer(tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.launcher.admin.control_client.INFO_TIMEOUT_MS", 50)
    folder = DataFolder(tmp_path)
    assert folder.take()  # a killed cluster leaves both its lock file and its control file behind
    folder.release()
    folder.control.write_text(json.dumps({"address": free_address(), "token": "t"}))
    with pytest.raises(UnreachableError, match="No running cluster is using the folder"):
        ControlClient(folder.control).info()
    assert folder.take()
    with pytest.raises(UnreachableError, match="is running, but is not responding"):
        ControlClient(folder.control).info()
    folder.release()


class SilentCluster(ControlClient):
    """A cluster that does not answer; each request waits for 3 s of the clock `now`."""

    now = 0.0

    def info(self):
        self.now += 3.0
        raise UnreachableError("")


def test_wait_for_a_silent_cluster_ends_soon_after_the_given_time(tmp_path, monkeypatch):
    cluster = SilentCluster(tmp_path / "control.json")
    monkeypatch.setattr(time, "monotonic", lambda: cluster.now)
    monkeypatch.setattr("coreto.net.cancellation.sleep", lambda _seconds: None)  # it would wait on the frozen clock
    with pytest.raises(UnreachableError):
        cluster.wait_info(5.0)
    assert cluster.now == 6.0
