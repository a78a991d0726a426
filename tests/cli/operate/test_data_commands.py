"""`coreto backup`, `restore`, `reset` and `recover`, on the folders of real clusters."""

import json
import shutil
import sys
from contextlib import closing, contextmanager

import pytest

from coreto.cli.launch.role_options import server_folder
from coreto.cli.operate.backup_and_recovery import run_data
from coreto.cli.operate.erase import run_erase
from coreto.cli.parser import parse
from coreto.core.effects import Persist, TableWrite
from coreto.launcher.data.folder import DataFolder, FolderError
from coreto.launcher.data.folder_lock import FolderLock
from coreto.launcher.offline.locked_folder import REFERENCE_LOCK
from coreto.store.copies import summarize_file
from coreto.store.reference import ReferenceStore
from coreto.store.server import FILE_NAME, ServerStore, read_bootstrap_record
from tests.support.cluster import Cluster
from tests.support.in_process import run_here
from tests.support.logs import batches, bootstrapped_store, logged
from tests.support.plain import PlainClient
from tests.support.ports import free_base_port
from tests.support.program import run
from tests.support.running import plan, running
from tests.support.sockets import ending_context

pytestmark = pytest.mark.processes

MESSAGES = ["one", "two", "three"]
NEWCOMERS = 40
"""Enough clients for every server to answer one, even while a server still copies the log."""


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """The data folder of a stopped cluster with some data; tests must not change it."""
    folder = tmp_path_factory.mktemp("original")
    with Cluster(folder, "--data", folder / "data", "--lang", "en") as cluster:
        with client_of(cluster) as client:
            client.write("login", user="ana")
            client.write("channel", channel="geral")
            for text in MESSAGES:
                client.write("publish", user="ana", channel="geral", message=text)
        cluster.wait_applied()
        assert cluster.end() == 0
    return folder / "data"


@pytest.fixture
def data(original, tmp_path):
    """A copy of that folder, for one test."""
    return shutil.copytree(original, tmp_path / "data")


def up(folder, do):
    """Run a cluster on a folder, and use it."""
    with running(plan(data=folder)) as cluster:
        do(cluster)


@contextmanager
def client_of(cluster):
    with ending_context() as context, PlainClient(context, cluster.broker) as client:
        yield client


def texts(client):
    return [row["message"] for row in client.ask("history", channel="geral")["messages"]]


def goes_on(cluster):
    """Check that the history is complete, and that new messages are stored."""
    with client_of(cluster) as client:
        assert texts(client) == MESSAGES
        assert client.write("publish", user="ana", channel="geral", message="more")["seq"] == len(MESSAGES) + 1
        assert texts(client) == [*MESSAGES, "more"]


def is_shown_to_everybody(cluster):
    """Wait until every server has copied the log."""
    for _ in range(NEWCOMERS):
        with client_of(cluster) as client:
            assert texts(client) == MESSAGES


def has_gone_on(cluster):
    with client_of(cluster) as client:
        assert texts(client) == [*MESSAGES, "more"]


def bootstrap_record_in(folder):
    found = read_bootstrap_record(folder)
    assert found is not None
    return found


def held(folder):
    found = summarize_file(folder)
    assert found is not None
    return found


def identities(data):
    return [bootstrap_record_in(folder) for folder in sorted((data / "servers").iterdir())]


def clusters(data):
    return {bootstrap_record.cluster for bootstrap_record in identities(data)}


def files(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def ok(*arguments, commands=""):
    finished = run_here(*arguments, "--lang", "en", commands=commands)
    assert finished.returncode == 0, finished.stderr
    return finished


def refused(*arguments, commands=""):
    """Return the sentence with which a command is refused."""
    finished = run_here(*arguments, "--lang", "en", commands=commands)
    assert finished.returncode == 1, finished
    assert finished.stdout == ""
    sentence = finished.stderr.splitlines()[-1]
    assert sentence.endswith(".")
    assert "Traceback" not in finished.stderr
    return sentence


@pytest.fixture
def backup(data, tmp_path):
    ok("backup", tmp_path / "backup", "--data", data)
    return tmp_path / "backup"


def test_restored_backup_is_a_new_cluster_with_the_same_history(data, backup, tmp_path):
    shutil.rmtree(data)
    finished = run("restore", backup, "--new-cluster", "--data", tmp_path / "new", "--json")
    assert finished.returncode == 0, finished.stderr
    told = json.loads(finished.stdout)
    assert told["servers"] == ["s1", "s2", "s3"]
    assert clusters(tmp_path / "new") == {told["cluster"]}
    up(tmp_path / "new", goes_on)
    up(tmp_path / "new", has_gone_on)


def test_restored_cluster_and_its_servers_have_new_ids(data, backup, tmp_path):
    ok("restore", backup, "--new-cluster", "--data", tmp_path / "new")
    old, new = identities(data), identities(tmp_path / "new")
    assert clusters(data).isdisjoint(clusters(tmp_path / "new"))
    assert {bootstrap_record.replica for bootstrap_record in old}.isdisjoint(
        bootstrap_record.replica for bootstrap_record in new
    )
    surveys = [held(folder) for folder in (tmp_path / "new" / "servers").iterdir()]
    for found in surveys:
        assert found.config == found.bootstrap_record.initial_config == new[0].initial_config
        assert {voter.replica for voter in found.config.voters} == {
            bootstrap_record.replica for bootstrap_record in new
        }
    assert len({found.last for found in surveys}) == 1


def test_backup_restored_twice_gives_two_clusters(backup, tmp_path):
    for name in ("a", "b"):
        ok("restore", backup, "--new-cluster", "--data", tmp_path / name)
    assert clusters(tmp_path / "a").isdisjoint(clusters(tmp_path / "b"))


def test_a_restored_cluster_can_be_backed_up_and_restored_again(backup, tmp_path):
    ok("restore", backup, "--new-cluster", "--data", tmp_path / "a")
    ok("backup", tmp_path / "second", "--data", tmp_path / "a")
    ok("restore", tmp_path / "second", "--new-cluster", "--data", tmp_path / "b")
    up(tmp_path / "b", goes_on)


def test_backup_reports_the_copied_servers_and_the_last_entry(data, tmp_path):
    entry = max(held(folder).last.index for folder in (data / "servers").iterdir())
    before = files(data)
    told = json.loads(ok("backup", tmp_path / "b", "--data", data, "--json").stdout)
    assert files(data) == before
    assert sorted(told["servers"]) == ["s1", "s2", "s3"]
    assert told["last"] == entry
    assert sorted(path.name for path in tmp_path.iterdir()) == ["b", "data"]


def test_data_commands_refuse_a_running_cluster(data, tmp_path):
    def try_all(cluster):
        for arguments in (
            ["backup", tmp_path / "b", "--data", data],
            ["reset", "--yes", "--data", data],
            ["recover", "--new-cluster", "--yes", "--data", data],
        ):
            assert "stop them first" in refused(*arguments)
        goes_on(cluster)

    up(data, try_all)


def test_backup_into_a_folder_with_files_is_refused(data, tmp_path):
    (tmp_path / "full").mkdir()
    (tmp_path / "full" / "thesis.txt").write_text("years of work")
    assert "not empty" in refused("backup", tmp_path / "full", "--data", data)
    assert files(tmp_path / "full") == {"thesis.txt": b"years of work"}


@pytest.mark.parametrize("wipe", [["s1"], ["s1", "s2"]])
def test_backup_is_refused_if_no_majority_of_the_servers_is_intact(data, tmp_path, wipe):
    for name in wipe:
        raw = bytearray((data / "servers" / name / FILE_NAME).read_bytes())
        raw[0] ^= 1
        (data / "servers" / name / FILE_NAME).write_bytes(raw)
    if len(wipe) == 1:
        finished = ok("backup", tmp_path / "b", "--data", data)
        assert str(data / "servers" / "s1") in finished.stderr
        ok("restore", tmp_path / "b", "--new-cluster", "--data", tmp_path / "new")
        assert len(identities(tmp_path / "new")) == 3
    else:
        refusal = refused("backup", tmp_path / "b", "--data", data)
        assert "coreto recover" in refusal
        assert all(str(data / "servers" / name) in refusal for name in wipe)
        assert not (tmp_path / "b").exists()


def test_restore_and_recover_need_the_new_cluster_flag(data, backup, tmp_path):
    before = files(data)
    assert "--new-cluster" in refused("restore", backup, "--data", tmp_path / "new")
    assert "--new-cluster" in refused("recover", "--yes", "--data", data)
    assert files(data) == before
    assert not (tmp_path / "new").exists()


def test_restore_into_a_folder_with_data_is_refused(data, backup, tmp_path):
    before = files(data)
    assert "already" in refused("restore", backup, "--new-cluster", "--data", data)
    assert files(data) == before
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "thesis.txt").write_text("years of work")
    assert "thesis.txt" in refused("restore", backup, "--new-cluster", "--data", tmp_path / "mine")


@pytest.mark.parametrize("content", [None, "{", '{"format": 1}', '{"format": 99}'])
def test_restoring_a_folder_without_a_backup_is_refused(tmp_path, content):
    (tmp_path / "some").mkdir()
    if content is not None:
        (tmp_path / "some" / "backup.json").write_text(content)
    assert "no backup" in refused("restore", tmp_path / "some", "--new-cluster", "--data", tmp_path / "new")


def test_damaged_backup_is_not_restored(backup, tmp_path):
    for path in backup.rglob(FILE_NAME):
        path.write_bytes(path.read_bytes().replace(b"three", b"thrEe"))
    assert "damaged" in refused("restore", backup, "--new-cluster", "--data", tmp_path / "new")
    assert run("up", "--no-repl", "--script", "none", "--data", tmp_path / "new").returncode
    assert not list((tmp_path / "new").glob("servers*"))


# Recovery.


def test_recovery_from_one_server_creates_a_new_cluster(data):
    old = clusters(data)
    for name in ("s1", "s3"):
        shutil.rmtree(data / "servers" / name)
    finished = ok("recover", "--new-cluster", "--data", data, commands="recover\n")
    assert "LOST" in finished.stderr
    assert "just start the cluster" not in finished.stderr
    assert clusters(data).isdisjoint(old)
    assert [bootstrap_record.name for bootstrap_record in identities(data)] == ["s1", "s2", "s3"]
    assert bootstrap_record_in(data / "servers.old-1" / "s2").cluster in old
    up(data, goes_on)


def test_recovery_uses_the_server_with_the_longest_log_by_default(data):
    with closing(ServerStore(data / "servers" / "s2")) as store:
        store.persist(Persist(1, log=(1,), meta=(("commit", (0,)), ("checkpoint", (0, 0)))))
    told = json.loads(ok("recover", "--new-cluster", "--yes", "--json", "--data", data).stdout)
    assert told["last"] > 0
    shutil.rmtree(data / "servers")
    (data / "servers.old-1").rename(data / "servers")
    told = json.loads(ok("recover", "--new-cluster", "--yes", "--json", "--from", "s2", "--data", data).stdout)
    assert told["last"] == 0
    assert "s9" in refused("recover", "--new-cluster", "--yes", "--from", "s9", "--data", data)


def test_recovery_with_an_intact_majority_is_refused(data, run_cli):
    finished = run_cli("recover", "--new-cluster", "--data", data)
    assert finished.returncode == 1
    assert "just start the cluster" in finished.stderr


def test_recovery_of_a_healthy_cluster_warns_and_reports_where_user_files_were_moved(data):
    (data / "servers/notes.txt").write_text("mine")
    said = ok("recover", "--new-cluster", "--yes", "--data", data).stderr
    assert "a new cluster will be created anyway" in said
    assert f"were moved to {data / 'servers.old-1'}" in said
    assert (data / "servers.old-1/notes.txt").read_text() == "mine"


def test_backup_inside_the_data_folder_survives_a_reset(data):
    ok("backup", data / "servers/mine", "--data", data)
    before = files(data / "servers/mine")
    ok("reset", "--yes", "--data", data)
    assert files(data / "servers/mine") == before


def test_erase_command_does_not_list_the_users_own_folders_for_deletion(data):
    for folder in ("servers", "servers.old-notes"):
        (data / folder).mkdir(exist_ok=True)
        (data / folder / "notes.txt").write_text("mine")
    finished = ok("erase", "three", "--data", data, commands="erase\n")
    assert "servers.old-notes" not in finished.stderr
    assert f"were moved to {data / 'servers.old-1'}" in finished.stderr


def test_log_shorter_than_its_commit_index_is_not_recovered(data):
    with closing(ServerStore(data / "servers" / "s3")) as store:
        store.persist(Persist(1, log=(1,)))
    assert "shorter" in refused("recover", "--new-cluster", "--yes", "--from", "s3", "--data", data)


@pytest.mark.parametrize("typed", ["", "yes\n", "reset\n"])
def test_recovery_without_confirmation_is_refused(data, typed):
    before = files(data)
    assert "Nothing was changed" in refused("recover", "--new-cluster", "--data", data, commands=typed)
    assert files(data) == before


def test_interrupted_recovery_is_finished_by_the_next_start(data):
    old = clusters(data)
    ok("recover", "--new-cluster", "--yes", "--data", data)
    (data / "servers").rename(data / "servers.next")
    new = {bootstrap_record_in(folder).cluster for folder in (data / "servers.next").iterdir()}
    up(data, goes_on)
    assert clusters(data) == new != old


# Reset.


def test_cluster_started_after_a_full_reset_has_a_new_id(data):
    old = clusters(data)
    assert run("reset", "--data", data, commands="reset\n").returncode == 0
    assert not (data / "servers").exists()
    up(data, lambda cluster: None)
    assert clusters(data).isdisjoint(old)


def test_reset_of_one_server_keeps_the_data_of_the_others(data):
    told = json.loads(ok("reset", "s2", "--yes", "--json", "--data", data).stdout)
    assert told["wiped"] == ["s2"]
    assert list((data / "servers" / "s2").iterdir()) == []
    up(data, is_shown_to_everybody)


def test_wiped_server_copies_its_data_from_the_others(data):
    ok("reset", "s2", "--yes", "--data", data)
    up(data, goes_on)


def test_servers_are_not_wiped_if_no_majority_would_be_left(data):
    before = files(data)
    assert "only 1 of 3" in refused("reset", "s1", "s2", "--yes", "--data", data)
    assert files(data) == before
    ok("reset", "s1", "--yes", "--data", data)
    assert "only 1 of 3" in refused("reset", "s2", "--yes", "--data", data)
    ok("reset", "--yes", "--data", data)


def test_cluster_starts_again_after_the_damaged_reference_database_is_deleted(data):
    path = data / "reference" / "reference.db"
    path.write_bytes(b"!" + path.read_bytes()[1:])
    said = refused("up", "--no-repl", "--data", data, "--base-port", str(free_base_port()))
    assert str(path) in said
    assert "delete this file" in said
    path.unlink()
    up(data, goes_on)


def test_warning_before_a_reset_of_the_reference_says_that_no_message_is_lost(data, run_cli):
    assert "It holds no messages" in run_cli("reset", "reference", "--data", data).stderr


def test_cluster_starts_again_after_the_reference_service_is_reset(data):
    ok("reset", "reference", "--yes", "--data", data)
    up(data, goes_on)


@pytest.mark.parametrize("role", ["servers/s1", "reference"])
def test_reset_of_a_role_folder_is_refused_while_the_cluster_is_running(data, role):
    before = files(data)
    taken = DataFolder(data)
    assert taken.take()
    assert "stop them first" in refused("reset", "--yes", "--data", data / role)
    taken.release()
    assert files(data) == before


def test_data_flag_pointing_to_a_server_folder_selects_that_server(data):
    ok("reset", "--yes", "--data", data / "servers" / "s1")
    assert "only 1 of 3" in refused("reset", "--yes", "--data", data / "servers" / "s2")
    told = json.loads(ok("recover", "--new-cluster", "--yes", "--json", "--data", data / "servers" / "s3").stdout)
    assert told["servers"] == ["s1", "s2", "s3"]


@pytest.mark.skipif(sys.platform == "win32", reason="only administrators may create links")
def test_symlinked_server_folder_is_reset_like_a_regular_one(data, tmp_path):
    link = data / "servers" / "s1"
    link.symlink_to(link.rename(tmp_path / "other-disk"))
    taken = DataFolder(data)
    assert taken.take()
    assert "stop them first" in refused("reset", "--yes", "--data", link)
    taken.release()
    ok("reset", "--yes", "--data", link)
    assert link.is_symlink()
    assert read_bootstrap_record(link) is None
    up(data, goes_on)


def test_standalone_reference_forgets_its_cluster_on_reset(tmp_path):
    (tmp_path / REFERENCE_LOCK).touch()
    with closing(ReferenceStore(tmp_path)) as store:
        store.persist(Persist(1, tables=(TableWrite("genesis", ("id-s1",), ("s1",)),)))
    ok("reset", "--yes", "--data", tmp_path)
    with closing(ReferenceStore(tmp_path)) as store:
        assert store.initial_voters() == {}


@pytest.mark.parametrize("typed", ["", "no\n"])
def test_reset_without_confirmation_is_refused(data, typed):
    before = files(data)
    assert "Nothing was changed" in refused("reset", "--data", data, commands=typed)
    assert files(data) == before


def test_reset_of_an_unknown_server_is_refused(data):
    before = files(data)
    assert "s9" in refused("reset", "s1", "s9", "--yes", "--data", data)
    assert files(data) == before


@pytest.mark.parametrize("command", [["backup", "TARGET"], ["reset", "--yes"], ["recover", "--new-cluster", "--yes"]])
def test_error_for_a_missing_data_folder_names_the_data_flag(tmp_path, command):
    words = [str(tmp_path / word) if word == "TARGET" else word for word in command]
    assert "--data" in refused(*words, "--data", tmp_path / "nowhere")
    assert not (tmp_path / "nowhere").exists()


def test_errors_are_json_if_json_was_requested(tmp_path):
    finished = run("reset", "--json", "--yes", "--data", tmp_path / "nowhere")
    assert finished.returncode == 1
    assert json.loads(finished.stdout)["status"] == 1
    assert finished.stderr == ""


@pytest.mark.parametrize("command", [["reset"], ["recover"], ["restore", "backup"]])
def test_confirmation_flags_cannot_be_set_by_an_environment_variable_or_the_settings_file(monkeypatch, command):
    monkeypatch.setenv("CORETO_YES", "1")
    monkeypatch.setenv("CORETO_NEW_CLUSTER", "1")
    options = parse(command)
    assert not getattr(options, "yes", False)
    assert not getattr(options, "new_cluster", False)


# A single server.


@pytest.fixture
def alone(tmp_path):
    """The folder of a stopped single server with some log entries."""
    with closing(bootstrapped_store(tmp_path / "alone", "s1", "s2", "s3")) as store:
        store.persist(logged(*batches(2, 3)))
    return tmp_path / "alone"


def test_single_server_is_restored_as_a_cluster_of_one(alone, tmp_path):
    ok("backup", tmp_path / "b", "--data", alone)
    ok("restore", tmp_path / "b", "--new-cluster", "--data", tmp_path / "new")
    found = held(tmp_path / "new")
    assert (found.bootstrap_record.name, found.last.index) == ("s1", 6)
    assert [voter.name for voter in found.config.voters] == ["s1"]


def test_single_server_is_recovered_as_a_cluster_of_one(alone):
    ok("recover", "--new-cluster", "--yes", "--data", alone)
    found = held(alone)
    assert found.bootstrap_record.cluster != "cluster"
    assert [voter.name for voter in found.config.voters] == ["s1"]
    assert bootstrap_record_in(alone / "server.old-1").cluster == "cluster"


def test_recovery_does_not_overwrite_an_old_backup_when_backup_numbers_have_a_gap(alone):
    ok("recover", "--new-cluster", "--yes", "--data", alone)
    (alone / "server.old-1").rename(alone / "server.old-2")  # as if the user had deleted the first of two
    recovered_cluster = bootstrap_record_in(alone).cluster
    ok("recover", "--new-cluster", "--yes", "--data", alone)
    assert bootstrap_record_in(alone / "server.old-2").cluster == "cluster"
    assert bootstrap_record_in(alone / "server.old-3").cluster == recovered_cluster


@pytest.mark.parametrize("names", [[], ["s1"]])
def test_single_server_can_be_wiped(alone, names):
    ok("reset", *names, "--yes", "--data", alone)
    assert read_bootstrap_record(alone) is None


def test_reset_with_a_wrong_name_does_not_wipe_a_single_server(alone):
    assert "s2" in refused("reset", "s2", "--yes", "--data", alone)
    assert bootstrap_record_in(alone).name == "s1"


@pytest.mark.parametrize("command", [["backup", "TARGET"], ["reset", "--yes"], ["recover", "--new-cluster", "--yes"]])
def test_error_suggests_the_server_folder_if_its_parent_folder_is_given(alone, command):
    words = [str(alone.parent / word) if word == "TARGET" else word for word in command]
    assert f"--data {alone}" in refused(*words, "--data", alone.parent)


@pytest.mark.parametrize("command", [["backup", "copy"], ["reset", "--yes"], ["erase", "word"]])
def test_error_names_the_default_folder_of_a_single_server(tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_dir", lambda *_names, **_options: str(tmp_path / "coreto"))
    folder = server_folder("lab-02")
    folder.mkdir(parents=True)
    options = parse(command)
    with pytest.raises(FolderError, match=folder.name):
        (run_erase if command[0] == "erase" else run_data)(options)


def test_data_commands_refuse_a_running_single_server(alone):
    lock = FolderLock(alone / "server.lock")
    assert lock.take()
    assert "stop them first" in refused("reset", "--yes", "--data", alone)
    lock.release()
