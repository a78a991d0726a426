"""The lock of a data folder, and the creation of a cluster in it."""

import shutil
import sqlite3
from contextlib import closing, suppress

import pytest
from prompt_toolkit.history import FileHistory

from coreto.launcher.data.folder import DataFolder, FolderError, new_identities
from coreto.launcher.data.folder_contents import read_contents
from coreto.launcher.data.key_file import own_key
from coreto.launcher.data.own_servers import prepare_servers
from coreto.launcher.data.ownership import is_own_file
from coreto.launcher.supervision.runner import StartError
from coreto.store.database import StoreError
from coreto.store.server import FILE_NAME, ServerStore, opened, read_bootstrap_record
from coreto.texts.flag_advice import offering
from coreto.wire.log import Config, Entry, Voter
from tests.support.logs import after, logged
from tests.support.running import plan
from tests.support.systems import needs_links

pytestmark = pytest.mark.processes


@pytest.fixture
def folder(tmp_path):
    """A data folder that is locked until the end of the test."""
    made = DataFolder(tmp_path / "some" / "data")
    yield made
    made.release()


def bootstrap_records_in(folder):
    return read_contents(folder).identities


def prepared(folder, servers, say=lambda sentence: None):
    """Return the servers that a start with `--servers` runs."""
    return list(prepare_servers(folder, plan(servers=servers), say).identities)


def content(path):
    return {str(each.relative_to(path)): each.read_bytes() for each in path.rglob("*") if each.is_file()}


def test_missing_data_folder_is_created_and_locked(folder):
    assert folder.take()
    assert folder.path.is_dir()
    assert bootstrap_records_in(folder) == []


def test_locked_folder_is_refused_until_it_is_released(folder):
    other = DataFolder(folder.path)
    assert folder.take()
    assert other.take() is False
    other.release()
    assert other.take() is False, "giving back what one does not have changes nothing"
    folder.release()
    assert other.take()
    other.release()


def test_control_file_that_a_killed_cluster_left_behind_is_deleted(folder):
    assert folder.take()
    folder.control.write_text("{}")
    folder.release()
    assert folder.take()
    assert not folder.control.exists()


def test_folder_with_files_of_other_programs_is_refused_and_left_unchanged(folder):
    folder.path.mkdir(parents=True)
    (folder.path / "thesis.txt").write_text("years of work")
    with pytest.raises(FolderError, match=r"thesis\.txt") as caught:
        folder.take()
    assert str(folder.path) in str(caught.value)
    assert content(folder.path) == {"thesis.txt": b"years of work"}


def test_existing_data_folder_with_an_extra_user_file_is_accepted(folder):
    assert folder.take()
    folder.release()
    (folder.path / "notes.txt").write_text("mine")
    assert folder.take()


@pytest.mark.parametrize("path", ["file", "file/data"])
def test_folder_that_cannot_be_created_gives_an_error(tmp_path, path):
    (tmp_path / "file").write_text("not a folder")
    with offering(["--data"]), pytest.raises(FolderError, match="--data"):
        DataFolder(tmp_path / path).take()
    assert (tmp_path / "file").read_text() == "not a folder"


def test_new_servers_have_unique_identities(folder):
    folder.take()
    identities = folder.bootstrap_cluster(3)
    assert [(bootstrap_record.name, bootstrap_record.rank) for bootstrap_record in identities] == [
        ("s1", 1),
        ("s2", 2),
        ("s3", 3),
    ]
    assert len({bootstrap_record.replica for bootstrap_record in identities}) == 3
    assert len({bootstrap_record.cluster for bootstrap_record in identities}) == 1
    (config,) = {bootstrap_record.initial_config for bootstrap_record in identities}
    assert [(voter.replica, voter.name) for voter in config.voters] == [(b.replica, b.name) for b in identities]


def test_created_servers_are_found_in_order_of_rank(folder):
    folder.take()
    identities = folder.bootstrap_cluster(3)
    assert bootstrap_records_in(DataFolder(folder.path)) == identities
    assert [
        read_bootstrap_record(folder.server(bootstrap_record.name)) for bootstrap_record in identities
    ] == identities


def test_two_new_clusters_have_different_ids(tmp_path):
    clusters = set()
    for name in ("a", "b"):
        folder = DataFolder(tmp_path / name)
        folder.take()
        clusters.add(folder.bootstrap_cluster(1)[0].cluster)
        folder.release()
    assert len(clusters) == 2


def test_interrupted_creation_of_a_cluster_can_be_repeated(folder):
    folder.take()
    lost = folder.bootstrap_cluster(3)
    (folder.path / "servers").rename(folder.path / "servers.new")
    assert bootstrap_records_in(folder) == []
    identities = folder.bootstrap_cluster(2)
    assert bootstrap_records_in(folder) == identities
    assert {bootstrap_record.cluster for bootstrap_record in identities}.isdisjoint(
        bootstrap_record.cluster for bootstrap_record in lost
    )
    assert sorted(entry.name for entry in folder.path.iterdir()) == ["lock", "lock.lease", "servers"]


def test_server_folder_with_an_empty_database_is_not_counted_as_a_server(folder):
    folder.take()
    (folder.server("s1")).mkdir(parents=True)
    (folder.server("s1") / FILE_NAME).touch()
    assert bootstrap_records_in(folder) == []
    assert len(folder.bootstrap_cluster(3)) == 3


def test_server_is_created_again_if_its_creation_was_interrupted(folder):
    assert folder.take()
    born = folder.bootstrap_cluster(3)
    folder.wipe_role(folder.server("s2"))
    ServerStore(folder.server("s2")).close()
    complete = prepared(folder, 3)
    assert [bootstrap_record.name for bootstrap_record in complete] == ["s1", "s2", "s3"]
    assert complete[1].replica != born[1].replica


def test_founding_servers_are_recreated_if_their_folders_are_lost(folder):
    assert folder.take()
    born = folder.bootstrap_cluster(5)
    shutil.rmtree(folder.server("s2"))
    shutil.rmtree(folder.server("s5"))
    complete = prepared(folder, 3)
    assert [(bootstrap_record.name, bootstrap_record.rank) for bootstrap_record in complete] == [
        (bootstrap_record.name, bootstrap_record.rank) for bootstrap_record in born
    ]
    assert [bootstrap_record.name for bootstrap_record in complete if bootstrap_record not in born] == ["s2", "s5"]


@pytest.mark.parametrize(("servers", "lost"), [(3, "s2 s3"), (2, "s1"), (5, "s1 s2 s4")])
def test_lost_majority_is_reported_and_its_folders_are_not_created_again(folder, servers, lost):
    assert folder.take()
    folder.bootstrap_cluster(servers)
    for name in lost.split():
        shutil.rmtree(folder.server(name))
    before = content(folder.path)
    with pytest.raises(StartError, match=lost.replace(" ", ", ")) as caught:
        prepared(folder, servers)
    assert "coreto recover" in str(caught.value)
    assert content(folder.path) == before


def test_startup_reports_a_lost_majority_even_if_the_wiped_servers_were_recreated(folder):
    assert folder.take()
    for bootstrap_record in folder.bootstrap_cluster(3)[1:]:
        folder.wipe_role(folder.server(bootstrap_record.name))
        folder.create_identity(bootstrap_record.name, bootstrap_record.rank, bootstrap_record)
    with pytest.raises(StartError, match="The data for s2, s3 is missing"):
        prepared(folder, 3)


def change_voters(folder, name, config):
    with closing(ServerStore(folder.server(name))) as store:
        store.persist(logged(after(None, [Entry(1, 1.5, config)])))


def test_lost_local_servers_are_recreated_if_remote_voters_still_make_a_majority(folder):
    assert folder.take()
    founders = folder.bootstrap_cluster(3)[0].initial_config.voters
    change_voters(folder, "s1", Config((*founders, Voter("id-lab1", "lab1"), Voter("id-lab2", "lab2"))))
    shutil.rmtree(folder.server("s2"))
    shutil.rmtree(folder.server("s3"))
    assert [bootstrap_record.name for bootstrap_record in prepared(folder, 3)] == ["s1", "s2", "s3"]


def test_deleted_server_that_was_no_longer_a_voter_is_not_created_again(folder):
    assert folder.take()
    founders = folder.bootstrap_cluster(5)[0].initial_config.voters
    change_voters(folder, "s1", Config(founders[:4]))
    shutil.rmtree(folder.server("s5"))
    assert [bootstrap_record.name for bootstrap_record in prepared(folder, 3)] == ["s1", "s2", "s3", "s4"]


def test_extra_servers_are_added_as_learners(folder):
    assert folder.take()
    born = folder.bootstrap_cluster(3)
    complete = prepared(folder, 5)
    assert complete[:3] == born
    assert [(bootstrap_record.name, bootstrap_record.rank) for bootstrap_record in complete[3:]] == [
        ("s4", 4),
        ("s5", 5),
    ]


def damage(folder, *names):
    for name in names:
        path = folder.server(name) / FILE_NAME
        path.write_bytes(b"!" + path.read_bytes()[1:])


def test_reset_is_advised_for_one_damaged_server_of_three(folder):
    assert folder.take()
    folder.bootstrap_cluster(3)
    damage(folder, "s2")
    said: list[str] = []
    assert [bootstrap_record.name for bootstrap_record in prepared(folder, 3, said.append)] == ["s1", "s3"]
    assert len(said) == 1
    assert "coreto reset s2" in said[0]


@pytest.mark.parametrize(("servers", "damaged"), [(3, 2), (3, 3), (2, 1), (1, 1)])
def test_reset_is_not_advised_if_the_other_servers_cannot_replace_the_data(folder, servers, damaged):
    assert folder.take()
    folder.bootstrap_cluster(servers)
    damage(folder, *(f"s{number}" for number in range(1, damaged + 1)))
    with pytest.raises(StartError, match="coreto restore") as caught:
        prepared(folder, servers)
    assert "coreto reset" not in str(caught.value)


@pytest.mark.parametrize("trace", ["lab.json", "teacher.key", "cluster.key"])
def test_wiped_first_machine_refuses_to_start_a_new_cluster_and_suggests_a_takeover(folder, trace):
    assert folder.take()
    folder.bootstrap_cluster(1)
    (folder.path / trace).write_text("of the lab")
    folder.wipe_role(folder.server("s1"))
    before = content(folder.path)
    with pytest.raises(StartError, match="--take-over"):
        prepared(folder, 1)
    assert content(folder.path) == before
    folder.wipe()
    assert len(prepared(folder, 1)) == 1


def test_join_code_created_before_the_first_start_does_not_block_cluster_creation(folder):
    assert folder.take()
    own_key(folder.path)
    assert len(prepared(folder, 3)) == 3


@needs_links
def test_link_to_a_missing_disk_does_not_create_a_cluster(folder, tmp_path):
    assert folder.take()
    folder.server("s1").parent.mkdir()
    folder.server("s1").symlink_to(tmp_path / "unplugged")
    with pytest.raises(StartError, match="connect that disk"):
        prepared(folder, 1)
    assert folder.server("s1").is_symlink()


def test_startup_finishes_an_interrupted_conversion_of_a_single_server_into_a_cluster(folder, monkeypatch):
    assert folder.take()
    with opened(folder.path) as store:
        store.store_bootstrap_record(new_identities(1)[0])
    with monkeypatch.context() as patch:
        patch.setattr(DataFolder, "retire_single_server", lambda self: None)
        identities = prepared(folder, 3)
    assert (folder.path / FILE_NAME).exists()
    assert prepared(folder, 3) == identities
    assert not (folder.path / FILE_NAME).exists()


def test_data_folder_containing_only_command_history_is_accepted(folder):
    folder.path.mkdir(parents=True)
    FileHistory(folder.prompt_history).store_string("/join geral")
    assert folder.take()


@pytest.mark.parametrize("path", ["servers/server1/messages.json", "reference/ranks.json", "history", "control.json"])
def test_unrelated_folder_with_coreto_like_file_names_is_refused_and_left_unchanged(folder, path):
    (folder.path / path).parent.mkdir(parents=True)
    (folder.path / path).write_text("hers")
    with pytest.raises(FolderError, match="contains other files"):
        folder.take()
    assert list(content(folder.path).values()) == [b"hers"]


def test_user_files_in_the_data_folder_survive_every_wipe(folder):
    assert folder.take()
    paths = ["servers/s1/notes.txt", "servers/server1/messages.json", "people/ana.json", "reference/ranks.json"]
    own_files = [folder.path / path for path in paths]
    for file in own_files:
        file.parent.mkdir(parents=True)
        file.write_text("hers")
    folder.bootstrap_cluster(3)
    folder.wipe_role(folder.server("s1"))
    folder.wipe_role(folder.reference)
    folder.wipe()
    folder.release()
    assert {path for path in folder.path.rglob("*") if path.is_file()} == {*own_files, folder.path / "lock"}


def test_wipe_deletes_the_nats_stream_whatever_its_files_are_called(folder):
    assert folder.take()
    for path in ("addresses", "n1/settings.conf", "n2/jetstream/account/streams/log/msgs/1.blk"):
        (folder.stream / path).parent.mkdir(parents=True, exist_ok=True)
        (folder.stream / path).write_text("nats://127.0.0.1:4222" if path == "addresses" else "of NATS")
    folder.wipe()
    folder.release()
    assert [entry.name for entry in folder.path.iterdir()] == ["lock"]


OUR_NAMES = [
    *("servers/server.db", "servers/server.db-wal", "servers/lab.json", "servers/lock.machine", "servers/cluster.key"),
    *("servers/s1/server.db", "servers/s9/server.db", "servers.new/s1/server.db", "reference/reference.db"),
    *("servers/erased", "servers.old-1/backup.json", "servers.old-1/stream/n1/notes", f"people/{'a' * 32}.json"),
    *("control.json", "history", "lab.json", "teacher.key", "lock"),
]


@pytest.mark.parametrize("is_used", [False, True], ids=["new folder", "our folder"])
@pytest.mark.parametrize("path", OUR_NAMES)
def test_user_file_with_a_reserved_name_survives_starts_and_a_reset(folder, path, is_used):
    if is_used:
        assert folder.take()
        folder.release()
    file = folder.path / path
    file.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix == ".db":
        with closing(sqlite3.connect(file)) as database, database:
            database.execute("CREATE TABLE notes AS SELECT 'her own work'")
    else:
        file.write_text('{"text": "her own work"}')
    with suppress(FolderError, StartError, StoreError):
        assert folder.take()
        prepared(folder, 1)
        folder.wipe()
        prepared(folder, 1)
    assert any(b"her own work" in kept for kept in content(folder.path).values())


def test_reset_keeps_file_manager_files_and_the_next_start_ignores_them(folder):
    assert folder.take()
    folder.bootstrap_cluster(3)
    files = [folder.server("s1") / ".DS_Store", folder.server("s3") / "._notes", folder.path / "servers/desktop.ini"]
    for file in files:
        file.write_text("not ours")
    folder.wipe()
    assert [identity.name for identity in prepared(folder, 1)] == ["s1"]
    assert [identity.name for identity in prepared(folder, 1)] == ["s1"]
    kept = [files[0], folder.path / "servers/s3.1/._notes", files[2]]
    assert [file.read_text() for file in kept] == ["not ours"] * 3


@pytest.mark.parametrize("lost_bytes", [1, 100, 4096])
def test_database_with_a_damaged_beginning_is_deleted_by_a_reset(folder, lost_bytes):
    assert folder.take()
    folder.bootstrap_cluster(1)
    file = folder.server("s1") / FILE_NAME
    file.write_bytes(bytes(lost_bytes) + file.read_bytes()[lost_bytes:])
    folder.wipe()
    folder.release()
    assert list(content(folder.path)) == ["lock"]


def test_database_with_its_first_page_still_in_the_wal_is_recognised(tmp_path):
    with opened(tmp_path / "running"):
        shutil.copytree(tmp_path / "running", tmp_path / "killed")
    assert [is_own_file(file) for file in (tmp_path / "killed").iterdir()] == [True, True]


def test_reset_renames_an_unrecognisable_server_database_instead_of_deleting_it(folder):
    assert folder.take()
    folder.bootstrap_cluster(1)
    (folder.server("s1") / FILE_NAME).write_bytes(b"noise" * 1000)
    folder.wipe()
    assert len(prepared(folder, 1)) == 1
    assert (folder.server("s1") / "server.1.db").read_bytes() == b"noise" * 1000


def test_data_folder_containing_only_lesson_files_is_accepted(folder):
    """Release 0.6.0 refused it, after a student had solved an exercise."""
    (folder.path / "lessons").mkdir(parents=True)
    (folder.path / "lessons/progress.json").write_text('{"format":1,"solved":["exercise/lamport"]}')
    (folder.path / "lessons/aula1.md").write_text("# Aula 1")
    assert folder.take()


def test_database_whose_creation_was_interrupted_does_not_block_the_start(folder):
    folder.path.mkdir(parents=True)
    with closing(sqlite3.connect(folder.path / FILE_NAME)) as database:
        database.execute("PRAGMA journal_mode = WAL")
    assert (folder.path / FILE_NAME).stat().st_size
    assert folder.take()
