"""Finds a project's compose file, copies the project, and lets Compose read the copy."""

from __future__ import annotations

import os
import re
import shutil
import stat
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from coreto.compose.engine import ComposeError, Engine
from coreto.compose.references import check_references, clean_text
from coreto.compose.refusals import RefusedError, check_settings
from coreto.texts import _

NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
"""In Compose's order of preference."""
DEPTH_MAX = 3
"""How many folders down the compose file is looked for."""
FILES_MAX, BYTES_MAX = 200_000, 2 << 30
"""Maximum size of a project; `node_modules` of a few services is far below."""
NOT_COPIED = frozenset({".git", ".cache", "__pycache__", "__MACOSX"})

Model = dict[str, Any]
"""A project, or a part of it, as `docker compose config` prints it."""


def find_compose_file(folder: Path) -> Path:
    """Return the compose file nearest to the top of `folder`; raise `ComposeError` if there is none, or no single
    one."""
    level = [folder]
    try:
        for _depth in range(DEPTH_MAX + 1):
            found = [file for place in level if (file := _first_in(place, NAMES))]
            if len(found) == 1:
                return found[0]
            if found:
                names = ", ".join(file.relative_to(folder).as_posix() for file in found)
                raise ComposeError(_("There are several compose files ({names}): choose one with --file.", names=names))
            level = [inner for place in level for inner in sorted(place.iterdir()) if _may_hold_project(inner)]
    except OSError as error:
        raise _unreadable(error) from None
    raise ComposeError(_("There is no compose file (compose.yaml or docker-compose.yml) in {folder}.", folder=folder))


def copy_project(folder: Path, copy: Path) -> None:
    """Copy a project without Git's files, caches and Python environments. Refuse links that lead outside."""
    files = size = 0
    waiting = [folder]
    try:
        while waiting:
            source = waiting.pop()
            target = copy / source.relative_to(folder)
            status = source.lstat()
            files, size = files + 1, size + status.st_size
            if files > FILES_MAX or size > BYTES_MAX:
                sentence = _(
                    "The folder is too large to be copied: it may have {files} files and {size} GiB.",
                    files=FILES_MAX,
                    size=BYTES_MAX >> 30,
                )
                raise ComposeError(sentence)
            if stat.S_ISLNK(status.st_mode) or _is_junction(status):
                _copy_link(source, target, folder)
            elif stat.S_ISDIR(status.st_mode):
                target.mkdir()
                target.chmod(status.st_mode & 0o777 | 0o700)
                waiting += [
                    inner for inner in source.iterdir() if not _is_left_out(inner) and inner not in copy.parents[:3]
                ]
            elif stat.S_ISREG(status.st_mode):
                shutil.copyfile(source, target)
                target.chmod(status.st_mode & 0o777 | 0o600)
    except OSError as error:
        raise _unreadable(error) from None


def read_project(engine: Engine, copy: Path, file: Path, profiles: Sequence[str] = ()) -> Model:
    """Return the project of a compose file in the copy, with every `$` as the programs will get it.

    Raise `RefusedError` if it asks for anything that could harm this machine, or `ComposeError` if it is not valid.
    """
    override = _first_in(file.parent, [f"{file.stem}.override{ending}" for ending in (".yml", ".yaml")])
    files = [file, override] if override and file.name in NAMES else [file]
    check_references(files, copy)
    variables = file.parent / ".env"
    if variables.is_file():
        clean_text(variables, copy)
    else:
        variables = copy.parent / "empty.env"
        variables.touch()
    options = [f"--env-file={variables}", *(f"--file={one}" for one in files), *(f"--profile={p}" for p in profiles)]
    try:
        printed = _config(engine, options, file.parent)
    except ComposeError as error:
        reason = error.lines[-1].replace(f"{copy}{os.sep}", "") if error.lines else str(error)
        raise ComposeError(_("The compose file is not valid: {reason}", reason=reason)) from None
    model = msgspec.json.decode(printed.replace("$$", "$"), type=dict[str, Any])
    if not model.get("services"):
        raise ComposeError(_("The compose file starts no service. If its services have profiles, add --profile."))
    check_settings(model, copy)
    return model


def _config(engine: Engine, options: Sequence[str], folder: Path) -> str:
    # Compose finds no name in a folder such as `课程`, and its name is of no importance to us.
    name = [] if re.search("[a-zA-Z0-9]", folder.name) else ["--project-name=project"]
    return engine.run_without_environment("compose", *name, *options, "config", "--format=json", folder=folder)


def _first_in(folder: Path, names: Sequence[str]) -> Path | None:
    return next((folder / name for name in names if (folder / name).is_file()), None)


def _may_hold_project(path: Path) -> bool:
    is_hidden = path.name.startswith(".") or path.name == "node_modules"
    return not is_hidden and not path.is_symlink() and path.is_dir() and not _is_left_out(path)


def _is_left_out(path: Path) -> bool:
    """A Python environment links to this machine's Python, which no container has."""
    return path.name in NOT_COPIED or os.path.isfile(path / "pyvenv.cfg")  # noqa: PTH113 -- it raises no error


def _is_junction(status: os.stat_result) -> bool:
    """Whether this is Windows' other kind of link to a folder."""
    return getattr(status, "st_reparse_tag", 0) == getattr(stat, "IO_REPARSE_TAG_MOUNT_POINT", None)


def _copy_link(link: Path, target: Path, folder: Path) -> None:
    """The new link is relative, or a container's writes could follow it into the original."""
    end = Path(os.path.realpath(link))
    if not end.is_relative_to(folder):
        name = link.relative_to(folder).as_posix()
        raise RefusedError([_("The link {name} leads outside the project's folder.", name=name)])
    target.symlink_to(os.path.relpath(end, link.parent), end.is_dir())


def _unreadable(error: OSError) -> ComposeError:
    if isinstance(error, PermissionError):
        return ComposeError(
            _(
                "You may not read {file}. If a container wrote it in an earlier run, delete it or make it yours.",
                file=error.filename,
            )
        )
    return ComposeError(_("{file} cannot be copied: {reason}", file=error.filename, reason=error.strerror or error))
