"""Describes the shape of each kind of file that Coreto writes, for the number that `coreto --version` shows.

After you have raised a number, `python -m tests.compatibility.shapes` records the new shape. It changes no record.
"""

import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path

import msgspec

from coreto.cli.about.version import FORMATS
from coreto.journal.events import AnyEvent
from coreto.journal.file import Header
from coreto.journal.routine_packing import Routine
from coreto.launcher.data.lab_state import LabState
from coreto.launcher.offline.backup import Manifest
from coreto.projects.check.system.record import Record
from coreto.store.reference import ReferenceStore
from coreto.store.server import BootstrapRecord, ServerStore
from coreto.web.teaching.progress import Progress
from coreto.wire.log import Batch, Entry

FOLDER = Path(__file__).parent / "files/shapes"
RELEASED_LABELS = {BootstrapRecord: "Birth"}
"""The files of shapes begin each line with the name that a class had when it was first released."""


def tables(store, name):
    with tempfile.TemporaryDirectory() as folder:
        store(Path(folder)).close()
        with closing(sqlite3.connect(Path(folder) / name)) as connection:
            return [sql for (sql,) in connection.execute("SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL")]


def fields(*types):
    """Return the path of every stored field. In an array, the place of a field counts instead of its name."""
    return [line for kind in types for line in _fields(msgspec.inspect.type_info(kind), f"{_label(kind)}: ", ())]


def _label(kind):
    if not isinstance(kind, type):
        return "event"
    return RELEASED_LABELS.get(kind, kind.__name__)


def _fields(kind, path, outer):
    if hasattr(kind, "fields") and kind.cls not in outer:
        here = path if getattr(kind, "tag", None) is None else f"{path}<{kind.tag}>."
        is_array = getattr(kind, "array_like", isinstance(kind, msgspec.inspect.NamedTupleType))
        yield from [] if kind.fields else [here]
        for place, field in enumerate(kind.fields):
            name = here + (str(place) if is_array else field.encode_name)
            yield f"{name} {_type(field.type)}"
            yield from _fields(field.type, f"{name}.", (*outer, kind.cls))
    for inner in _inner(kind):
        yield from _fields(inner, path, outer)


def _inner(kind):
    single = (getattr(kind, name, None) for name in ("item_type", "value_type", "type"))
    return [*getattr(kind, "types", ()), *getattr(kind, "item_types", ()), *filter(None, single)]


def _type(kind):
    if isinstance(kind, msgspec.inspect.LiteralType):
        return "|".join(sorted(map(str, kind.values)))
    inner = ",".join(dict.fromkeys(map(_type, _inner(kind))))
    return type(kind).__name__.removesuffix("Type").lower() + (f"[{inner}]" if inner else "")


SHAPES = {
    "log": lambda: fields(Entry, Batch),
    "server.db": lambda: [*tables(ServerStore, "server.db"), *fields(BootstrapRecord)],
    "reference.db": lambda: tables(ReferenceStore, "reference.db"),
    "backup": lambda: fields(Manifest),
    "lab.json": lambda: fields(LabState),
    "progress.json": lambda: fields(Progress),
    "journal": lambda: fields(Header, Routine, AnyEvent),
    "system.record": lambda: fields(Record),
}
"""What people write is not here: it may gain keys, and `surface` holds that it loses none."""


def record_of(name):
    return FOLDER / f"{name}-{FORMATS[name]}.txt"


def shape_of(name):
    return sorted(set(SHAPES[name]()))


if __name__ == "__main__":
    for each in SHAPES:
        if not record_of(each).exists():
            record_of(each).write_text("\n".join(shape_of(each)) + "\n", "utf-8")
