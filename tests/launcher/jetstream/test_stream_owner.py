"""With an existing NATS, a data folder can be moved or restored, but a copy of it can't write into the live chat."""

import shutil
from pathlib import Path

import pytest

from coreto.core.take_over import FirstMachine
from coreto.launcher.data.deletion import has_other_files
from coreto.launcher.data.folder import DataFolder, FolderError
from coreto.launcher.data.lab_state import LabState, write_lab_state
from coreto.launcher.jetstream.stream_owner import METADATA_KEY, StreamOwnership
from tests.support.advice import advised, follow
from tests.support.nats import Nats
from tests.support.nats_chat import chat, refusal
from tests.support.tools import needs

pytestmark = pytest.mark.processes

with_nats = needs("nats-server")
CLUSTER = "c" * 32


class Machines:
    """Starts folders against one stream's metadata, without NATS."""

    def __init__(self, monkeypatch):
        self._monkeypatch = monkeypatch
        self.metadata = {}

    def start(self, data, machine="here", *, crashes=False, takes_over=False):
        """Return "starts", "announces" or "refused"."""
        self._monkeypatch.setattr("socket.gethostname", lambda: machine)
        DataFolder(data).stream.mkdir(parents=True, exist_ok=True)
        ownership, notices = StreamOwnership(data, DataFolder(data).stream, CLUSTER), []
        try:
            ownership.check(self.metadata, notices.append, takes_over=takes_over)
        except FolderError:
            return "refused"
        ownership.claim(self.metadata.update)
        if not crashes:
            ownership.release()
        return "announces" if notices else "starts"


@pytest.fixture
def machines(monkeypatch):
    return Machines(monkeypatch)


@pytest.fixture
def live(tmp_path):
    return tmp_path / "live"


@pytest.fixture
def copy(tmp_path):
    return tmp_path / "copy"


def hide(folder):
    """Put a folder out of sight, as if it were lost or on another machine."""
    return folder.rename(folder.with_name("hidden"))


def test_copied_data_folder_cannot_use_the_nats_stream_while_the_original_exists(machines, live, copy):
    machines.start(live)
    shutil.copytree(live, copy)
    assert [machines.start(copy), machines.start(live)] == ["refused", "starts"]


def test_renamed_data_folder_keeps_its_nats_stream_and_copies_are_still_refused(machines, live, copy):
    machines.start(live, crashes=True)
    shutil.copytree(live, copy)
    assert [machines.start(hide(live)), machines.start(copy)] == ["starts", "refused"]


def test_copied_data_folder_takes_over_the_nats_stream_if_the_original_is_missing(machines, live, copy):
    machines.start(live)
    shutil.copytree(live, copy)
    machines.start(live, crashes=True)
    found = hide(live)
    assert [machines.start(copy), machines.start(found)] == ["announces", "refused"]


def test_data_folder_keeps_its_nats_stream_after_a_crash_and_a_host_name_change(machines, live):
    machines.start(live, "old", crashes=True)
    assert machines.start(live, "new") == "starts"


@pytest.mark.parametrize(
    ("is_copied_while_running", "runs_again", "result"),
    [(False, False, "announces"), (False, True, "refused"), (True, False, "refused")],
)
def test_another_machine_can_claim_the_nats_stream_only_with_an_up_to_date_clean_copy(
    machines, live, copy, is_copied_while_running, runs_again, result
):
    machines.start(live)
    machines.start(live, crashes=is_copied_while_running)
    shutil.copytree(live, copy)
    if runs_again:
        machines.start(live)
    hide(live)
    assert machines.start(copy, "there") == result


def test_new_folder_of_a_takeover_runs_beside_the_first_one_but_its_copy_does_not(machines, live, copy, tmp_path):
    machines.start(live, "lab-01", crashes=True)
    replacement = tmp_path / "replacement"
    replacement.mkdir()
    first = FirstMachine(CLUSTER, host="", base_port=5555, client_rate=0, teacher="", generation=(2, ""))
    write_lab_state(replacement, LabState(first, has_joined=True))
    assert machines.start(replacement, "lab-02") == "starts"
    shutil.copytree(replacement, copy)
    results = [machines.start(live, "lab-01"), machines.start(copy, "lab-02"), machines.start(replacement, "lab-02")]
    assert results == ["starts", "refused", "starts"]


def test_takeover_may_use_the_files_of_a_crashed_first_machine(machines, live, copy):
    machines.start(live, crashes=True)
    shutil.copytree(live, copy)
    assert machines.start(copy, "there", takes_over=True) == "refused", "the original is in sight"
    hide(live)
    assert [machines.start(copy, "there"), machines.start(copy, "there", takes_over=True)] == ["refused", "announces"]


@pytest.mark.parametrize(
    ("transfer", "crashes", "result"),
    [(Path.rename, True, "starts"), (shutil.copytree, False, "announces"), (shutil.copytree, True, "refused")],
)
def test_folder_from_an_unreadable_home_starts_unless_the_original_may_be_running(
    machines, live, copy, monkeypatch, transfer, crashes, result
):
    def deny(_path, _other):
        raise PermissionError

    machines.start(live, crashes=crashes)
    transfer(live, copy)
    monkeypatch.setattr(Path, "samefile", deny)
    assert machines.start(copy) == result


@pytest.mark.parametrize("value", ["", "[]", '{"machine": 1}'])
def test_nats_stream_with_unreadable_owner_metadata_can_be_claimed(machines, live, value):
    machines.metadata[METADATA_KEY] = value
    assert machines.start(live) == "starts"
    assert not has_other_files(live)


@with_nats
def test_copy_of_a_live_cluster_is_refused_with_advice_on_separating_it(tmp_path, live, copy, run_cli):
    with Nats(tmp_path) as nats:
        with chat(live, nats.url, servers=1) as one:
            one.write("real")
        shutil.copytree(live, copy)
        with chat(live, servers=1) as one:
            (command,) = advised(refusal(copy, servers=1), "would write into the same chat")
            follow(run_cli, command)
            with chat(copy, servers=1) as trial:
                trial.write("trial")
                assert trial.history() == ["real", "trial"]
            one.write("real too")
            assert one.history() == ["real", "real too"]


@with_nats
@pytest.mark.parametrize(
    "is_stream_lost", [False, pytest.param(True, marks=pytest.mark.nightly("CI keeps the stream"))]
)
def test_suggested_commands_restore_a_nats_backed_cluster_on_another_machine(
    tmp_path, live, copy, run_cli, monkeypatch, is_stream_lost
):
    with Nats(tmp_path) as nats:
        with chat(live, nats.url) as one:
            one.write("before the backup")
        shutil.copytree(live, copy)
        with chat(live) as one:
            one.write("after the backup")
        hide(live)
        with monkeypatch.context() as patch:
            patch.setattr("socket.gethostname", lambda: "there")
            (to_disk,) = advised(refusal(copy), "which may still be writing")
        if is_stream_lost:
            nats.operate(lambda jetstream, config: jetstream.delete_stream(config.name))
        (tmp_path / "addresses.txt").write_text(nats.url)
        follow(run_cli, to_disk)
        follow(run_cli, ["move-log", "--to", tmp_path / "addresses.txt", "--data", copy])
        shutil.copytree(copy, tmp_path / "second copy")
        assert "would write into the same chat" in refusal(tmp_path / "second copy")
        with chat(copy) as restored:
            restored.write("new")
            assert restored.history() == ["before the backup", *["after the backup"] * (not is_stream_lost), "new"]


@with_nats
def test_cluster_starts_with_a_warning_if_its_nats_account_cannot_update_the_stream(tmp_path, live):
    user = '{ user: u, password: p, permissions { publish { deny: "$JS.API.STREAM.UPDATE.*" } } }'
    with Nats(tmp_path, f"authorization {{ users: [{user}] }}", "u:p") as nats, chat(live, nats.url, servers=1) as one:
        one.wait_told("could not be marked as this folder's")
        assert "needs the permission STREAM.UPDATE" in " ".join(one.notices)
        assert "refuses to store" not in " ".join(one.notices)
        one.write("works")
        assert one.history() == ["works"]
