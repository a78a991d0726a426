"""Reads the files of a container through the engine, so that no link in them is followed on this machine."""

from __future__ import annotations

import posixpath
import subprocess
import tarfile

from coreto.compose.engine import Engine, end

BYTES_MAX, FILES_MAX = 64 << 20, 10_000
"""Reading stops at these limits."""


def read_files(engine: Engine, container: str, path: str) -> dict[str, bytes]:
    """Return the regular files at or below an absolute path, by their paths; none if the path does not exist."""
    path = posixpath.normpath(path)
    files: dict[str, bytes] = {}
    left = BYTES_MAX
    with engine.spawn("cp", f"{container}:{path}", "-", stderr=subprocess.DEVNULL) as process:
        try:
            with tarfile.open(fileobj=process.stdout, mode="r|") as archive:
                for count, member in enumerate(archive):
                    left -= member.size
                    if left < 0 or count >= FILES_MAX:
                        break
                    if member.isfile() and (content := archive.extractfile(member)):
                        files[posixpath.join(posixpath.dirname(path), member.name)] = content.read()
        except tarfile.TarError:
            pass
        finally:
            end(process)
    return files


def changed_files(engine: Engine, container: str) -> list[str]:
    """Return what a container has added or changed outside its mounts, without the folders around it."""
    paths = [line[2:] for line in engine.run("diff", container).splitlines() if line[:1] in ("A", "C")]
    folders = {posixpath.dirname(path) for path in paths}
    return sorted(path for path in paths if path not in folders)[:FILES_MAX]
