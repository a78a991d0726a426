"""The file with the key of a cluster."""

import errno
import stat
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from coreto.launcher.data.key_file import KEY_FILE, KeyFileError, keep_key, own_key, own_secret, read_key
from coreto.net.owner_secret import OwnerSecret
from coreto.net.security import make_key
from coreto.texts.flag_advice import offering
from tests.support.systems import needs_file_modes

pytestmark = pytest.mark.processes


def test_reading_a_missing_cluster_key_file_returns_none(tmp_path):
    assert read_key(tmp_path) is None


def test_cluster_key_is_generated_once_and_then_reused(tmp_path):
    key = own_key(tmp_path)
    assert own_key(tmp_path) == key
    assert read_key(tmp_path) == key


def test_replaced_cluster_key_is_kept_in_a_backup_file(tmp_path):
    first, other = own_key(tmp_path), make_key()
    for _ in range(2):
        keep_key(tmp_path, other)
    assert read_key(tmp_path) == other
    assert {file.name: file.read_text("ascii").strip() for file in tmp_path.iterdir()} == {
        KEY_FILE: other.code,
        "cluster.1.key": first.code,
    }


@needs_file_modes
def test_key_file_is_readable_only_by_its_owner(tmp_path):
    own_key(tmp_path)
    assert stat.S_IMODE((tmp_path / KEY_FILE).stat().st_mode) == 0o600


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o660])
@needs_file_modes
def test_key_file_readable_by_others_is_refused(tmp_path, mode):
    own_key(tmp_path)
    (tmp_path / KEY_FILE).chmod(mode)
    with pytest.raises(KeyFileError, match="chmod 600"):
        own_key(tmp_path)


@pytest.mark.parametrize("content", [b"", b"abc", b"\xff" * 56])
def test_damaged_key_file_is_refused_and_left_unchanged(tmp_path, content):
    file = tmp_path / KEY_FILE
    file.write_bytes(content)
    file.chmod(0o600)
    with pytest.raises(KeyFileError, match=KEY_FILE):
        own_key(tmp_path)
    assert file.read_bytes() == content


def test_creating_a_cluster_key_in_a_missing_folder_gives_a_clear_error(tmp_path):
    with offering(["--data"]), pytest.raises(KeyFileError, match="--data"):
        own_key(tmp_path / "nowhere")


def test_concurrent_callers_get_the_same_per_user_secret(tmp_path):
    file = tmp_path / "folder" / "owner.secret"
    with ThreadPoolExecutor(8) as pool:
        found = set(pool.map(lambda _: own_secret(file), range(8)))
    assert found == {OwnerSecret(file.read_bytes())}
    assert sys.platform == "win32" or stat.S_IMODE(file.stat().st_mode) == 0o600
    assert [each.name for each in file.parent.iterdir()] == [file.name]


def test_owner_secret_is_none_if_it_cannot_be_stored(tmp_path):
    (tmp_path / "file").touch()
    assert own_secret(tmp_path / "file" / "owner.secret") is None


def test_full_disk_leaves_the_stored_key_in_place(tmp_path, monkeypatch):
    def refuse(_path, _content):
        raise OSError(errno.ENOSPC, "No space left on device")

    key = own_key(tmp_path)
    monkeypatch.setattr("coreto.launcher.data.key_file.write_whole", refuse)
    keep_key(tmp_path, key)
    with pytest.raises(KeyFileError, match="No space left"):
        keep_key(tmp_path, make_key())
    assert read_key(tmp_path).code == key.code
