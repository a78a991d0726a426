"""`coreto check system` and `coreto check folder`: a group's whole system, and a whole class."""

from __future__ import annotations

import argparse
import sys
import tempfile
import threading
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec

from coreto.check.classes.archives import ArchiveError, archive_ending
from coreto.check.classes.folder import PAGE, ClassCheck, Plan, prepare_results
from coreto.check.classes.group import Group, class_status
from coreto.check.classes.hand_ins import open_project
from coreto.check.editions import Edition, EditionError, read_edition
from coreto.check.programs.submission import SubmissionError
from coreto.check.reports import system_formats as formats
from coreto.check.reports import tables
from coreto.check.reports.formats import FormatError, read_weights, write_file
from coreto.check.rules.system.catalogue import SYSTEM_RULES
from coreto.check.system.live import Setup, record_system
from coreto.check.system.record import Record, encode_record, read_record
from coreto.check.system.report import SystemReport, judge
from coreto.cli.check import shared_job
from coreto.cli.journals import header
from coreto.cli.printing import fail, say
from coreto.cli.statuses import USAGE
from coreto.journal.file import JournalFile
from coreto.output.data import as_json
from coreto.output.visible import visible, write_lines
from coreto.texts import _

SYSTEM_EDITION = "2026"
"""The default for whole systems: the edition that the course has now."""
RECORD = "system.record"
CONTAINER_MIB_MIN = 1024
"""A container may hold a compiler or a Java machine, and so needs more than a single program."""
_PROBLEMS = (ArchiveError, EditionError, FormatError, SubmissionError)


def run_system(options: argparse.Namespace) -> int:
    """Check one system, or judge a saved check again. Return 0 if it passes, 1 if not, 3 if a rule got no verdict."""
    path = Path(options.folder).resolve()
    try:
        weights = read_weights(options.weights, SYSTEM_RULES)
        _refuse_unwritable(options)
        group, out = _judged_again(path, options) if (path / RECORD).is_file() else _checked(path, options)
        assert group.system is not None
        report = group.system
        write_file(out / PAGE, tables.group_page(group), lambda _saved: None)
        _write_files(options, {
            "html": lambda: tables.group_page(group),
            "junit": lambda: formats.system_junit(report),
            "gradescope": lambda: formats.system_gradescope(report, weights),
        })  # fmt: skip
    except _PROBLEMS as error:
        return fail(str(error), USAGE, as_json=options.json)
    if options.json:
        write_lines(sys.stdout, [as_json({**msgspec.to_builtins(report), "notes": group.notes, "out": str(out)})])
    else:
        where = [_("The page: {file}", file=out / PAGE)]
        where += [_("The replay: coreto open {file}", file=out / formats.REPLAY)] if not report.trouble else []
        write_lines(sys.stdout, map(visible, [*formats.system_lines(report), *group.notes, *where]))
    return class_status([group])


def run_folder(options: argparse.Namespace) -> int:
    """Check all groups in a folder. Return 1 if a rule is broken, else 3 if anything got no verdict."""
    folder = Path(options.folder).resolve()
    out = _out(folder, options)
    try:
        weights = read_weights(options.weights, SYSTEM_RULES)
        _refuse_unwritable(options)
        plan = Plan(job=shared_job(options), setup=_setup(options), part=options.part)
        groups = ClassCheck(plan, out, _keep, _progress(options), again=options.again).run(folder, options.jobs)
        write_file(out / "index.html", tables.index_page(groups), lambda _saved: None)
        write_file(out / "table.csv", tables.folder_csv(groups, weights, excel=options.excel), lambda _saved: None)
        _write_files(options, {
            "csv": lambda: tables.folder_csv(groups, weights, excel=options.excel),
            "html": lambda: tables.folder_page(groups),
            "junit": lambda: tables.folder_junit(groups),
        })  # fmt: skip
    except _PROBLEMS as error:
        return fail(str(error), USAGE, as_json=options.json)
    except KeyboardInterrupt:
        say(_("Interrupted. The same command goes on with the groups that are not finished."))
        raise
    if options.json:
        write_lines(sys.stdout, [as_json(tables.folder_data(groups, weights) | {"out": str(out)})])
    else:
        where = _("The table, with a page for each group: {file}", file=out / "index.html")
        write_lines(sys.stdout, map(visible, [*tables.folder_lines(groups), where]))
    return class_status(groups)


def _checked(path: Path, options: argparse.Namespace) -> tuple[Group, Path]:
    setup, out = _setup(options), _out(path, options)
    if not (path.is_dir() or (path.is_file() and archive_ending(path))):
        raise SubmissionError(_("{folder} is neither a folder nor an archive.", folder=options.folder))
    with tempfile.TemporaryDirectory(prefix="coreto-group-", ignore_cleanup_errors=True) as scratch:
        project = open_project(path, Path(scratch), options.part)
        if not options.file and project.compose is None:
            raise SubmissionError(
                _("There is no compose file (compose.yaml or docker-compose.yml) in {folder}.", folder=path)
            )
        prepare_results(out)
        setup = msgspec.structs.replace(setup, file=options.file or str(project.compose))
        record = record_system(project.root, setup, _progress(options), threading.Event())
    record.name = path.name
    return Group(path.name, notes=() if options.file else tuple(project.notes), system=_keep(record, out)), out


def _judged_again(path: Path, options: argparse.Namespace) -> tuple[Group, Path]:
    record = read_record(path / RECORD)
    edition = _edition(options) if options.edition else record.edition.up_to(options.part)
    out = Path(options.out) if options.out else path
    if out != path:
        prepare_results(out)
    return Group(record.name or path.name, system=_keep(record, out, edition)), out


def _keep(record: Record, folder: Path, edition: Edition | None = None) -> SystemReport:
    """Judge a record, and save it with its replay."""
    try:
        (folder / RECORD).write_bytes(encode_record(record))
        (folder / formats.REPLAY).unlink(missing_ok=True)
        if not record.entries:
            return judge(record, edition)
        began = min((entry.time for entry in record.entries if entry.what == "started"), default=0.0)
        file = JournalFile(folder / formats.REPLAY, msgspec.structs.replace(header("check"), started=began), say)
    except OSError as error:
        raise FormatError(_("{file} cannot be written: {reason}", file=folder, reason=error.strerror)) from None
    try:
        return judge(record, edition, file.record)
    finally:
        file.close()


def _edition(options: argparse.Namespace) -> Edition:
    return read_edition(options.edition or SYSTEM_EDITION, options.part)


def _setup(options: argparse.Namespace) -> Setup:
    return Setup(
        edition=_edition(options),
        profiles=tuple(options.profile),
        memory_mib=max(options.memory, CONTAINER_MIB_MIN),
        build_seconds=options.build_seconds,
    )


def _out(path: Path, options: argparse.Namespace) -> Path:
    name = path.name[: len(path.name) - len(archive_ending(path))]
    return Path(options.out or f"{name}-check")


def _progress(options: argparse.Namespace) -> Callable[[str], None]:
    return (lambda _line: None) if options.json else (lambda line: say(f"… {line}"))


def _refuse_unwritable(options: argparse.Namespace) -> None:
    """Find a mistyped path now, and not after an hour."""
    for name in ("csv", "html", "junit", "gradescope"):
        if (path := getattr(options, name, None)) and not Path(path).parent.is_dir():
            raise FormatError(_("{file} cannot be written: its folder does not exist.", file=path))


def _write_files(options: argparse.Namespace, makers: Mapping[str, Callable[[], str]]) -> None:
    for name, make in makers.items():
        if path := getattr(options, name):
            write_file(Path(path), make(), say)
