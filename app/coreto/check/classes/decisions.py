"""The teacher's decisions, in a file that a person can read and edit.

Entries are only added, and the last one for a group and a rule counts. So nothing that the file holds is lost: neither
a comment, nor a decision about a group that is absent today. A file that cannot be read is never written.
"""

from __future__ import annotations

import json
import unicodedata
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from coreto.check.rules.catalogue import EVERY_RULE
from coreto.check.rules.rule import Result
from coreto.store.files import write_whole
from coreto.texts import ExplainedError, _
from coreto.texts.toml_file import TomlError, TomlFile
from coreto.texts.written import UnreadableError, as_typed, read_file, reason_of
from coreto.wire.names import printable

FILE = "decisions.toml"
FORMAT = 1
BYTES_MAX = 4_000_000
"""About 30,000 decisions."""
REMARK_MAX = 1000

Choice = Literal["ok", "wrong", "open"]
"""`open` takes a decision back."""


class DecisionsError(ExplainedError):
    """Raised if the file of decisions cannot be read or written. The file is unchanged."""

    status = 2


class Decision(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What the teacher decided about one rule of one group."""

    group: str
    rule: str
    result: Choice
    remark: Annotated[str, msgspec.Meta(max_length=REMARK_MAX)] = ""
    checked: Result | None = None
    """The result of the check at the time of the decision."""


class _File(msgspec.Struct, forbid_unknown_fields=True):
    format: int = FORMAT
    decision: tuple[Decision, ...] = ()


Decisions = dict[str, dict[str, Decision]]
"""The decisions in force, by `one_line` of the group's name, and by rule."""


def one_line(text: str) -> str:
    """Return a name or a remark as it comes back from the file, whichever editor has saved that."""
    letters = (one for one in as_typed(text) if one.isspace() or unicodedata.category(one) not in ("Cc", "Cs"))
    return unicodedata.normalize("NFC", " ".join("".join(letters).split()))


def read_decisions(path: Path) -> Decisions:
    """Raise `DecisionsError` if the file exists and cannot be used."""
    return _parsed(_text_of(path), path)


def add_decisions(path: Path, decisions: Sequence[Decision]) -> None:
    """Add to the file, or create it. Raise `DecisionsError` if that fails."""
    text = _text_of(path)
    _parsed(text, path)
    if not text.strip():
        heading = _("The teacher's decisions. For each group and rule, the last one counts. result: ok, wrong or open.")
        text = f"# {heading}\nformat = {FORMAT}\n"
    text = text.rstrip("\n") + "\n" + "".join(map(_entry, decisions))
    _parsed(text, path)  # TOML has a way to write a list to which no table can be added
    if len(raw := text.encode()) > BYTES_MAX:
        raise DecisionsError(_("{file} is full: it may have {limit} bytes.", file=path, limit=BYTES_MAX))
    try:
        write_whole(path.resolve(), raw)
    except OSError as error:
        raise DecisionsError(_("{file} cannot be written: {reason}", file=path, reason=reason_of(error))) from None


def _entry(decision: Decision) -> str:
    values = {key: value for key, value in msgspec.structs.asdict(decision).items() if value or key == "group"}
    lines = (f"{key} = {json.dumps(one_line(value), ensure_ascii=False)}\n" for key, value in values.items())
    return "\n[[decision]]\n" + "".join(lines)


def _text_of(path: Path) -> str:
    try:
        return read_file(path, BYTES_MAX)
    except FileNotFoundError:
        return ""
    except (UnreadableError, OSError) as error:
        reason = reason_of(error) if isinstance(error, OSError) else error
        raise DecisionsError(_("{file} cannot be used: {reason}", file=path, reason=reason)) from None


def _parsed(text: str, path: Path) -> Decisions:
    try:
        file = TomlFile(text, path)
        if isinstance(number := file.values.get("format"), int) and number != FORMAT:
            what = _("this Coreto reads only format {number}; use the version that wrote the file", number=FORMAT)
            file.refuse([(("format",), what)])
        entries = file.convert(_File).decision
        file.refuse(
            (("decision", place, "rule"), _("There is no rule {rule}: see `coreto check list`.", rule=printable(rule)))
            for place, entry in enumerate(entries)
            if (rule := entry.rule.strip().upper()) not in EVERY_RULE
        )
    except TomlError as error:
        raise DecisionsError(error.problems[0].in_file(path)) from None
    found: Decisions = {}
    for entry in entries:
        own, rule = found.setdefault(one_line(entry.group), {}), entry.rule.strip().upper()
        own[rule] = entry
        if entry.result == "open":
            del own[rule]
    return found
