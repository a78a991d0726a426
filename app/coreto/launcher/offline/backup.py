"""Makes and restores backups.

All acknowledged writes are on the disks of a majority, and the best log of any majority contains all of them
(docs/design/replication.md, P3). So a backup copies every intact server, and fails if they are not a majority. In a lab
the majority may be on other machines. There the backup succeeds, and `absent_voters` names the voters that may have
later writes.

    backup.json          the kind of backup, and the end of each log; written last, so a partial backup has none
    servers/s1/server.db …

A restored folder is a new cluster, which begins with the best intact log. `store.copies` explains why it must be a
new one.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from coreto.launcher.data.deletion import delete_file
from coreto.launcher.data.folder import (
    BACKUP_MANIFEST,
    DataFolder,
    FolderError,
)
from coreto.launcher.data.folder_contents import read_contents
from coreto.launcher.data.ownership import is_system_file
from coreto.launcher.offline.backup_copies import choose_copy
from coreto.launcher.offline.locked_folder import (
    OfflineFolder,
    refuse_blank_lab,
    refuse_minority,
    survey_servers,
)
from coreto.launcher.offline.new_cluster import part_of, populate
from coreto.store.copies import FileSummary, Progress, copy_file
from coreto.store.files import make_folder, move, sync_directory, write_whole
from coreto.store.server import FILE_NAME, BootstrapRecord, inspected
from coreto.texts import _
from coreto.wire.codec import MALFORMED
from coreto.wire.log import Epoch, Position

FORMAT = 1
"""The backup layout version; newer ones are refused."""


_SERVERS = "servers"


class BackedUpServer(msgspec.Struct, frozen=True):
    """One server in a backup."""

    folder: str
    name: str
    counter: int
    replica: str
    last: int
    """The index of the server's last entry; `counter` and `replica` are the epoch of that entry."""

    @property
    def end(self) -> Position:
        return Position(Epoch(self.counter, self.replica), self.last)


class Manifest(msgspec.Struct, frozen=True):
    """The contents of `backup.json`."""

    format: int
    made: str
    """Date and time, UTC, ISO 8601."""
    cluster: str
    single: bool
    """Whether the backup contains a single server that was started with `coreto server`."""
    servers: tuple[BackedUpServer, ...]

    @property
    def best(self) -> BackedUpServer:
        """The server whose log is most up to date."""
        return max(self.servers, key=lambda server: server.end)


def back_up(data: Path, target: Path, progress: Progress) -> tuple[Manifest, list[str]]:
    """Copy the servers in `data` to the new folder `target`. Return the manifest, and an error message for each server
    that could not be copied.

    If this raises `FolderError` or `StoreError`, `target` is unchanged.
    """
    with OfflineFolder(data) as offline:
        offline.refuse_stream()
        servers, problems = survey_servers(offline)
        contents = read_contents(offline.cluster) if servers and not offline.is_single else None
        if contents:
            refuse_blank_lab(contents)
        # Require a majority only if all voters belong in this folder (see the module docstring).
        if not contents or not contents.voters_elsewhere:
            refuse_minority(data, servers, problems, single=offline.is_single)
        manifest = write_backup(servers, target, progress, single=offline.is_single)
        return manifest, list(problems.values())


def absent_voters(manifest: Manifest, data: Path, *, is_restored: bool) -> list[str]:
    """Return the lab voters that are missing from a backup, if they form a majority and so could have committed writes
    that the backup lacks. Otherwise return an empty list.

    `data`: the folder that was backed up, or the one that was just restored into.
    """
    # Every server of a restored cluster begins with the best log, so any one will do.
    name = "s1" if is_restored else manifest.best.folder
    with inspected(data if manifest.single else DataFolder(data).server(name)) as store:
        indexed_configs = store.log.configs()
    if is_restored:
        indexed_configs = indexed_configs[:-1]  # the last one has the voters of the new cluster
    if not indexed_configs:
        return []
    _index, latest_config = indexed_configs[-1]
    voters = latest_config.voters
    # A server with an empty log does not count: it may have been wiped, and then has a voter's name but not its data.
    copied_names = {server.name for server in manifest.servers if server.last}
    missing_voters = [voter for voter in voters if voter.name not in copied_names]
    is_lab = any(voter.address for voter in voters)  # the voters that `coreto up` creates have no address
    are_majority = 2 * len(missing_voters) > len(voters)
    return [voter.name for voter in missing_voters] if is_lab and are_majority else []


def write_backup(servers: Sequence[FileSummary], target: Path, progress: Progress, *, single: bool) -> Manifest:
    """Copy these servers to the new folder `target`, keeping each one's format."""
    created_at = datetime.now(UTC).isoformat(timespec="seconds")
    entries = tuple(
        BackedUpServer(
            server.folder.name,
            server.bootstrap_record.name,
            server.last.epoch.counter,
            server.last.epoch.replica,
            server.last.index,
        )
        for server in servers
    )
    manifest = Manifest(FORMAT, created_at, servers[0].bootstrap_record.cluster, single, entries)
    with _StagedFolder(target) as staging:
        for number, server in enumerate(servers):
            copy = staging / _SERVERS / server.folder.name / FILE_NAME
            copy_file(server.folder / FILE_NAME, copy, part_of(progress, number, len(servers)))
        write_manifest(staging, manifest)
    return manifest


def write_manifest(backup: Path, manifest: Manifest) -> None:
    """Write `backup.json`, which marks the backup as complete. Call this after the servers have been copied."""
    write_whole(backup / BACKUP_MANIFEST, msgspec.json.format(msgspec.json.encode(manifest), indent=2))


def restore(
    source: Path, data: Path, progress: Progress, notify: Callable[[str], None] = lambda message: None
) -> tuple[list[BootstrapRecord], int]:
    """Create a new cluster in the empty folder `data` from a backup; return its servers and the length of their log.
    `notify` reports damaged copies.

    If this raises `FolderError` or `StoreError`, `data` is unchanged.
    """
    manifest = read_manifest(source)
    ends = {source / _SERVERS / server.folder / FILE_NAME: server.end for server in manifest.servers}
    with _StagedFolder(data) if manifest.single else _staged_servers(data) as staging:
        chosen = choose_copy(ends, scratch=staging if manifest.single else staging / "s1")
        new_cluster = populate(staging, chosen.file, progress, single=manifest.single)
    for notice in chosen.notices:
        notify(notice)
    return new_cluster


@contextmanager
def _staged_servers(data: Path) -> Iterator[Path]:
    """Lock a data folder that has no servers, and yield its staging folder. At the end, move the new servers into
    place; after an error, remove what was created."""
    folder = DataFolder(data)
    is_new = not os.path.lexists(data)
    had_lock_file = os.path.lexists(folder.lock_file)
    if not folder.take():
        raise FolderError(
            _("A running cluster is using the folder {folder}: choose another folder with --data.", folder=data)
        )
    try:
        if folder.server_folders() or (data / FILE_NAME).exists():
            raise FolderError(
                _(
                    "The folder {folder} already contains a cluster and was left unchanged: choose another folder with "
                    "--data.",
                    folder=data,
                )
            )
        yield folder.clear_staging()
        folder.replace_servers()
    except OSError as error:
        raise FolderError(
            _("The folder {folder} cannot be used ({error}): choose another.", folder=data, error=error.strerror)
        ) from None
    finally:
        folder.clear_staging()
        folder.release()
        with suppress(OSError):
            if not had_lock_file and not folder.server_folders():
                delete_file(folder.lock_file)
                if is_new:
                    data.rmdir()


def read_manifest(source: Path) -> Manifest:
    """Read the manifest of a backup. Raise `FolderError` if it cannot be used."""
    try:
        manifest = msgspec.json.decode((source / BACKUP_MANIFEST).read_bytes(), type=Manifest)
    except (OSError, *MALFORMED):
        raise FolderError(
            _("The folder {folder} contains no backup: choose the folder that `coreto backup` created.", folder=source)
        ) from None
    if manifest.format > FORMAT:
        raise FolderError(
            _("The backup {folder} was made by a newer version: restore it with that version.", folder=source)
        )
    if not manifest.servers:
        raise FolderError(
            _("{file} is damaged: it lists no server. Restore another backup.", file=source / BACKUP_MANIFEST)
        )
    if any(Path(server.folder).name != server.folder for server in manifest.servers):  # prevents path traversal
        raise FolderError(
            _("The folder {folder} contains no backup: choose the folder that `coreto backup` created.", folder=source)
        )
    return manifest


class _StagedFolder:
    """Fills a new or empty folder through a temporary one, so that a failure leaves it unchanged.

    A new folder appears in one rename. An existing one may be a mount point, which can't be replaced and is on another
    disk than its parent. So the temporary folder is inside it, and its entries are moved up.
    """

    def __init__(self, target: Path) -> None:
        self._target = target

    def __enter__(self) -> Path:
        try:
            if self._target.exists() and not all(is_system_file(entry.name) for entry in self._target.iterdir()):
                raise FolderError(
                    _("The folder {folder} is not empty and was left unchanged: choose another.", folder=self._target)
                )
            parent = self._target if self._target.exists() else self._target.parent
            make_folder(parent)
            self._staging = Path(tempfile.mkdtemp(prefix=f".{self._target.name}-", dir=parent))
        except OSError as error:
            raise self._unusable_error(error) from None
        return self._staging

    def __exit__(self, error_type: type[BaseException] | None, error: object, traceback: object) -> None:
        try:
            if error_type is None:
                self._move_into_place()
        except OSError as rename_error:
            raise self._unusable_error(rename_error) from None
        finally:
            shutil.rmtree(self._staging, ignore_errors=True)

    def _move_into_place(self) -> None:
        sync_directory(self._staging)
        if self._staging.parent != self._target:
            move(self._staging, self._target)
            sync_directory(self._target.parent)
            return
        # The manifest goes last, because it marks a backup as complete.
        for entry in sorted(self._staging.iterdir(), key=lambda entry: entry.name == BACKUP_MANIFEST):
            move(entry, self._target / entry.name)
            sync_directory(self._target)

    def _unusable_error(self, error: OSError) -> FolderError:
        return FolderError(
            _(
                "The folder {folder} cannot be used ({error}): choose another.",
                folder=self._target,
                error=error.strerror,
            )
        )
