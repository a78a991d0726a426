"""Lets Compose read the copy of a project."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from coreto.compose.engine import ComposeError, Engine
from coreto.compose.folders import NAMES
from coreto.compose.references import check_references, clean_text
from coreto.compose.refusals import check_settings
from coreto.texts import _

Model = dict[str, Any]
"""A project, or a part of it, as `docker compose config` prints it."""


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
