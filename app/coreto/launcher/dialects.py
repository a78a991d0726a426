"""The dialects of the protocol that come with the program, and those in files (see `wire.dialect`)."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from coreto.texts import _
from coreto.texts.toml_file import MissingFileError, TomlError, TomlFile, read_toml_file
from coreto.wire.dialect import Dialect, DialectError, read_dialect

SUFFIX = ".toml"
BYTES_MAX = 65_536
"""Maximum size of a dialect file."""

_OURS = Path(__file__).parents[1] / "wire" / "dialects"


def dialect_names() -> list[str]:
    return sorted(file.stem for file in _OURS.glob(f"*{SUFFIX}"))


def dialect_text(name: str) -> str:
    """Return the TOML source of a dialect that comes with the program."""
    return (_OURS / (name + SUFFIX)).read_text("utf-8")


def find_dialect(wanted: str) -> dict[str, Any]:
    """Read a dialect, by name or from a file. Raise `DialectError` if the dialect cannot be used."""
    if wanted in dialect_names():
        return TomlFile(dialect_text(wanted), wanted).values
    try:
        file = read_toml_file(Path(wanted), BYTES_MAX, name=wanted)
        file.convert(Dialect)
    except MissingFileError:
        names = ", ".join(dialect_names())
        raise DialectError(
            _("there is no dialect or file called '{wanted}'; the dialects are {names}", wanted=wanted, names=names)
        ) from None
    except TomlError as error:
        raise DialectError(str(error)) from None
    return file.values


def join_dialects(wanted: Iterable[str], publications: str | None) -> Dialect | None:
    """Combine several dialects and the format of publications into one dialect. Return None if it would not change any
    message."""
    values = [find_dialect(one) for one in wanted]
    if publications is not None:
        values.append({"publications": {"format": publications}})
    made = read_dialect(values)
    return made if made != Dialect(about=made.about) else None


def about(dialect: Dialect, language: str) -> str:
    """Return a dialect's description in `language`, or else in a language that it has."""
    if isinstance(dialect.about, str):
        return dialect.about
    return dialect.about.get(language) or next(iter(dialect.about.values()), "")
