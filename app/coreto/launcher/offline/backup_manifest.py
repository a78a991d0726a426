"""Reads `backup.json`, which lists a backup's copies. If it is damaged, the copies themselves supply its content."""

from __future__ import annotations

import tempfile
import zlib
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from coreto.launcher.data.folder import BACKUP_MANIFEST, SERVERS, FolderError
from coreto.launcher.offline.backup_copies import verify_copy
from coreto.store.copies import FileSummary
from coreto.store.database import StoreError
from coreto.store.server import FILE_NAME
from coreto.texts import _
from coreto.wire.codec import MALFORMED
from coreto.wire.log import Epoch, Position

BYTES_MAX = 2**20
FORMAT = 1
"""The backup layout version; newer ones are refused."""


class BackedUpServer(msgspec.Struct, frozen=True):
    """One server in a backup."""

    folder: str
    name: str
    counter: int
    replica: str
    last: int
    """The index of the server's last entry; `counter` and `replica` are the epoch of that entry."""
    checksum: str = ""
    """The hash of its file; empty if none was recorded. Older versions ignore it, and can still restore the backup."""

    @classmethod
    def of(cls, server: FileSummary, folder: str, checksum: str = "") -> BackedUpServer:
        epoch = server.last.epoch
        return cls(folder, server.bootstrap_record.name, epoch.counter, epoch.replica, server.last.index, checksum)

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
    checksum: str = ""
    """The CRC-32 of the other fields; empty if none was recorded."""

    @property
    def best(self) -> BackedUpServer:
        """The server whose log is most up to date."""
        return max(self.servers, key=lambda server: server.end)

    def with_checksum(self) -> Manifest:
        content = msgspec.json.encode(replace(self, checksum=""))
        return replace(self, checksum=f"{zlib.crc32(content):08x}")


class _Versioned(msgspec.Struct, frozen=True):
    """What the manifests of all formats have in common."""

    format: int
    made: str


def read_manifest(source: Path) -> Manifest:
    """Read the manifest of a backup, or rebuild a damaged one. Raise `FolderError` if that fails."""
    return read_intact_manifest(source) or rebuild_manifest(source)


def read_intact_manifest(source: Path) -> Manifest | None:
    """Return the manifest of a backup, or None if it is damaged. Raise `FolderError` if there is none, or if it is from
    a newer version."""
    text = _read_text(source)
    manifest = None
    with suppress(*MALFORMED):
        manifest = msgspec.json.decode(text, type=Manifest)
    with suppress(*MALFORMED):
        is_newer = msgspec.json.decode(text, type=_Versioned).format > FORMAT
        if is_newer and not (manifest and _has_flipped_format(manifest)):
            raise FolderError(
                _("The backup {folder} was made by a newer version: restore it with that version.", folder=source)
            )
    if manifest is None or not manifest.servers:
        return None
    if manifest.checksum and manifest != manifest.with_checksum():
        return None
    if any(Path(server.folder).name != server.folder for server in manifest.servers):  # prevents path traversal
        return None
    return manifest


def _has_flipped_format(manifest: Manifest) -> bool:
    """Whether the manifest was written with our format number, and one bit of that number has changed."""
    original = replace(manifest, format=FORMAT)
    return (manifest.format ^ FORMAT).bit_count() == 1 and original == original.with_checksum()


def rebuild_manifest(source: Path) -> Manifest:
    """Return a manifest that lists the usable copies in a backup. Raise `FolderError` if there is none."""
    files = sorted(source.glob(f"{SERVERS}/*/{FILE_NAME}"))
    if not files and '"servers"' not in _read_text(source):  # another program's file with the same name
        raise _no_backup_error(source)
    summaries: dict[str, FileSummary] = {}
    with tempfile.TemporaryDirectory(prefix="coreto-") as scratch:
        for file in files:
            with suppress(StoreError):
                if copy := verify_copy(file, Path(scratch)):
                    summaries[file.parent.name] = copy.summary
    if not summaries:
        raise FolderError(
            _("{file} is damaged: it lists no server. Restore another backup.", file=source / BACKUP_MANIFEST)
        )
    cluster = next(iter(summaries.values())).bootstrap_record.cluster
    # A server's file doesn't say how it was started, but `single` is the manifest's only boolean.
    single = len(files) == 1 and "true" in _read_text(source)
    servers = tuple(BackedUpServer.of(summary, folder) for folder, summary in summaries.items())
    return Manifest(FORMAT, "", cluster, single, servers)


def _read_text(source: Path) -> str:
    try:
        with (source / BACKUP_MANIFEST).open("rb") as reader:
            return reader.read(BYTES_MAX).decode("utf-8-sig", "replace")
    except OSError:
        raise _no_backup_error(source) from None


def _no_backup_error(source: Path) -> FolderError:
    return FolderError(
        _("The folder {folder} contains no backup: choose the folder that `coreto backup` created.", folder=source)
    )
