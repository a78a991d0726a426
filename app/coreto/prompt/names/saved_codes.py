"""Stores the codes of protected names in files under the user's account.

Each cluster address has a folder, with one file for each name. A file has the code and the cluster's id, so the code is
found again when the cluster has a new address, and is never sent to another cluster.

The name of a file is a hash of the user's name. On a network file system, the hash includes the host name: the
computers of a lab may share one account and its home folder, and must not use each other's codes. On the computer's own
disk, the host name is left out, because a laptop may get a different one on each network.
"""

from __future__ import annotations

import hashlib
import socket
import sys
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from coreto.store.files import make_folder, write_whole
from coreto.wire.name_codes import code_in

FILE_CHARACTERS_MAX = 256
_MOUNTS = Path("/proc/self/mounts")
_NETWORK_FILE_SYSTEMS = ("nfs", "cifs", "smb", "afs", "ceph", "lustre", "9p", "virtiofs", "vboxsf", "fuse.")


class _CodeFile(NamedTuple):
    """The contents of a saved code file: a name code and a cluster id, one per line. Either may be empty."""

    code: str
    cluster: str


class SavedCodes:
    """The name codes saved for one cluster address. The methods never raise errors."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def code_of(self, user: str, cluster: str = "") -> str:
        """Return the code that was stored for this address or, if `cluster` is given, for that cluster at another."""
        if cluster:
            files = self._files_at_other_addresses(user, cluster)
        else:
            files = [self._folder / name for name in self._file_names(user)]
        for file in files:
            if code := code_in(_read(file).code):
                return code
        return ""

    def keep(self, user: str, code: str, cluster: str = "") -> None:
        """Store a code in place of all others for this name in this cluster. An empty code deletes them."""
        current_file, *older_files = (self._folder / name for name in self._file_names(user))
        with suppress(OSError):  # this prompt still has the code, and /protect shows it
            if code:
                make_folder(self._folder)
                write_whole(current_file, f"{code}\n{cluster}".encode())
            else:
                current_file.unlink(missing_ok=True)
            for file in (*older_files, *self._files_at_other_addresses(user, cluster)):
                file.unlink(missing_ok=True)

    def _file_names(self, user: str) -> list[str]:
        """Return the name of the file to write, and then that of a file which an earlier version may have written."""
        keys = [f"{user}\n{socket.gethostname()}"]
        if is_on_own_disk(self._folder):
            keys.insert(0, f"{user}\n")
        return [f"{hashlib.sha256(key.encode()).hexdigest()[:32]}.code" for key in keys]

    def _files_at_other_addresses(self, user: str, cluster: str) -> list[Path]:
        if not cluster:
            return []
        with suppress(OSError):
            file_name = self._file_names(user)[0]
            files = sorted(self._folder.parent.glob(f"*/{file_name}"))
            return [file for file in files if file.parent != self._folder and _read(file).cluster == cluster]
        return []


def _read(path: Path) -> _CodeFile:
    with suppress(OSError), path.open(encoding="ascii", errors="replace") as file:
        code, _newline, cluster = file.read(FILE_CHARACTERS_MAX).partition("\n")
        return _CodeFile(code, cluster.strip())
    return _CodeFile(code="", cluster="")


def is_on_own_disk(folder: Path) -> bool:
    """Whether a folder, which need not exist yet, is known to be on a disk of this computer."""
    with suppress(OSError):
        existing_folder = next(
            ancestor for ancestor in (folder.resolve(), *folder.resolve().parents) if ancestor.exists()
        )
        if sys.platform == "darwin":
            # macOS has no /proc, so compare with a folder that is always on the computer's own disk.
            return existing_folder.stat().st_dev == Path("/private/var").stat().st_dev
        # A line has the device, the mount point (with `\040` for a space) and the type of the file system.
        mounts = [line.split()[1:3] for line in _MOUNTS.read_text("utf-8", "replace").splitlines()]
        file_systems = {Path(mount_point.replace("\\040", " ")): file_system for mount_point, file_system in mounts}
        file_system = next(
            (
                file_systems[ancestor]
                for ancestor in (existing_folder, *existing_folder.parents)
                if ancestor in file_systems
            ),
            "",
        )
        return file_system != "" and not file_system.startswith(_NETWORK_FILE_SYSTEMS)
    # Windows has no list of mounts. Its codes are then saved by host name, which no network changes there.
    return False
