"""Reads what a data folder holds, for `start_decision`. It changes no data, and upgrades no file."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import msgspec

from coreto.core.interfaces import DamageError
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.key_file import KEY_FILE, TEACHER_KEY_FILE
from coreto.launcher.data.lab_state import LAB_FILE, read_lab_state
from coreto.launcher.data.start_decision import FolderContents, UsableServer
from coreto.store.database import DiskError, StoreError
from coreto.store.files import is_missing_or_empty
from coreto.store.server import FILE_NAME, inspected
from coreto.texts import _


def read_contents(folder: DataFolder) -> FolderContents:
    """Read the locked folder of `coreto up`. Raise `ExplainedError` if its `lab.json` is unusable."""
    servers = {path.name: _read_server(path, folder) for path in folder.server_folders()}
    usable = [server for server in servers.values() if isinstance(server, UsableServer)]
    lab_files = [LAB_FILE, TEACHER_KEY_FILE]
    # The cluster key alone is no sign of a lab, because `coreto key` can create it before the first start. Together
    # with folders of servers, even wiped ones, it is: a lab of release 0.2 has neither of the other two files.
    if servers:
        lab_files.append(KEY_FILE)
    contents = FolderContents(
        folder.path,
        usable=tuple(sorted(usable, key=lambda server: server.bootstrap_record.rank)),
        unusable={name: server for name, server in servers.items() if isinstance(server, StoreError)},
        blank=tuple(name for name, server in servers.items() if server is None),
        single=_read_server(folder.path, folder),
        has_stream=folder.stream.exists(),
        has_lab_files=any((folder.path / name).exists() for name in lab_files),
    )
    if not usable:
        return contents
    return msgspec.structs.replace(contents, lab=read_lab_state(folder.path, contents.relative.cluster))


def read_single(path: Path) -> FolderContents:
    """Read the locked folder of `coreto server`."""
    return FolderContents(path, single=_read_server(path, DataFolder(path)))


def _read_server(path: Path, folder: DataFolder) -> UsableServer | StoreError | None:
    """Return the server in `path`, or the error that makes it unusable. Return None if there is no server, or its
    creation was interrupted."""
    file = path / FILE_NAME
    if path.is_symlink() and not path.exists():
        return StoreError(_("{path} is a link to a disk that is not there: connect that disk.", path=path))
    if is_missing_or_empty(file):
        return None
    try:
        with inspected(path) as store:
            identity = store.bootstrap_record()
            if identity is None:
                return None
            folder.refuse_retired(identity)
            with suppress(DamageError, DiskError):
                # The latest voters in the log, or the first voters if the log has never changed them.
                index, config = [(0, identity.initial_config), *store.log.configs()][-1]
                return UsableServer(identity, config, index, store.was_started(), not store.log.is_blank())
            # The server repairs a damaged log from the others when it starts.
            return UsableServer(identity, identity.initial_config, was_started=True, has_log=True)
    except StoreError as error:
        return error
