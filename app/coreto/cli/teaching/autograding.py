"""`coreto simulate --junit FILE --gradescope FILE`: writes one result, worth one point, for each level."""

from __future__ import annotations

import argparse
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from coreto.cli.statuses import USAGE, CommandError
from coreto.cli.teaching.class_files import ClassFile
from coreto.cli.teaching.class_projects import ProjectRules, is_backup_of
from coreto.cli.teaching.class_roster import NO_NODE, Entry
from coreto.exercises.catalogue import EXERCISES, name_in
from coreto.exercises.our_files import OurFiles
from coreto.exercises.student_code.source_clues import declared_exercise, fingerprint
from coreto.exercises.student_code.source_files import NOTEBOOK_ENDING, PYTHON_ENDINGS
from coreto.exercises.trace import Failure
from coreto.exercises.workers.class_verdicts import NOT_JUDGED, FileVerdict
from coreto.texts import _
from coreto.texts.user_text import reason_of, with_home
from coreto.tools.check.reports.autograders import Case, Suite, gradescope_json, junit_xml
from coreto.tools.compose.folders import name_list


class ResultFiles:
    """Writes the JUnit and Gradescope files. They are rewritten as results arrive, so they are valid even if an
    autograder kills the command."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.due = EXERCISES.get(name_in(options.due_exercise or ""))
        self._junit = _output_path("--junit", options.levels_junit)
        self._gradescope = _output_path("--gradescope", options.levels_gradescope)
        self.paths = [path for path in (self._junit, self._gradescope) if path]
        self._name = ", ".join(options.files)
        self._level = options.level
        self._started = time.monotonic()
        self._has_results = False

    @contextmanager
    def recording_errors(self) -> Iterator[None]:
        """Replace any stale results at once. If the command ends without new ones, write the reason."""
        self.write([FileVerdict(self._name)])
        try:
            yield
        except CommandError as error:
            if not self._has_results:
                self.write([FileVerdict(self._name, failure=Failure(NOT_JUDGED, str(error)))])
            raise

    def write(self, verdicts: Sequence[FileVerdict]) -> None:
        """Gradescope's file gets the first verdict."""
        self._has_results = any(verdict.failure or verdict.passed_levels for verdict in verdicts)
        suites = [Suite(verdict.name, "", list(self._cases(verdict))) for verdict in verdicts]
        if len(suites) == 1:
            suites = [suites[0]._replace(seconds=round(time.monotonic() - self._started, 1))]
        if self._junit:
            _write(self._junit, junit_xml(suites))
        if self._gradescope:
            # A level after a failed one scores 0. In `coreto check`, the teacher would have to decide it.
            cases = [
                case._replace(result="wrong") if case.result == "not reached" else case for case in suites[0].cases
            ]
            weights = {case.number: 1.0 for case in cases}
            warning = _("This score is incomplete: not every level got a verdict. Review this submission.")
            _write(self._gradescope, gradescope_json(suites[0]._replace(cases=cases), weights, warning))

    def _cases(self, verdict: FileVerdict) -> Iterator[Case]:
        failure = verdict.failure
        for number, title in self._level_titles(verdict).items():
            if number in verdict.passed_levels:
                yield Case(str(number), title, "ok")
            elif failure is None or verdict.result == "no verdict":
                cause = failure.sentence if failure else _("Not graded, because the command was interrupted.")
                yield Case(str(number), title, "no verdict", cause, cause)
            elif verdict.failed_level in (None, number):
                paragraphs = filter(None, (verdict.remark, verdict.explanation or failure.sentence))
                yield Case(str(number), title, "wrong", failure.sentence, "\n\n".join(paragraphs))
            else:
                cause = _("Not tested, because level {number} failed.", number=verdict.failed_level)
                yield Case(str(number), title, "not reached", cause, cause)

    def _level_titles(self, verdict: FileVerdict) -> dict[int, str]:
        titles = {}
        if exercise := self.due or EXERCISES.get(verdict.exercise or ""):
            numbers = [number for number in exercise.level_numbers() if self._level in (None, number)]
            titles = {number: exercise.level_title(number) for number in numbers}
        return titles or {1: _("exercise")}


def only_submission(entries: list[Entry], rules: ProjectRules, our_files: OurFiles) -> Entry:
    """Choose the file for Gradescope. A student's folder may also hold other exercises, starters and backups."""
    found = [entry for entry in entries if entry.rule != NO_NODE]
    files = [entry.file for entry in found if entry.file]
    due_names = (None, rules.due.name) if rules.due else EXERCISES
    files = [file for file in files if declared_exercise(file.source) in due_names] or files
    files = [file for file in files if not our_files.recognize(file.source)] or files
    files.sort(key=lambda file: (not rules.has_main_name(file), len(str(file.name))))
    files[1:] = [file for file in files[1:] if not _is_spare(file, files[0], rules)]
    solutions = [entry for entry in found if entry.file in files] or found[:1]
    if len(solutions) > 1:
        names = name_list([entry.name for entry in solutions])
        sentence = _(
            "--gradescope takes one solution, but found several, including {files}. For a class, use --junit or --csv.",
            files=names,
        )
        raise CommandError(sentence, USAGE)
    (chosen,) = solutions
    if others := [entry.name for entry in found if entry is not chosen]:
        remark = _("Graded {file} and ignored {others}.", file=chosen.name, others=name_list(others))
        return chosen._replace(remark=f"{remark} {chosen.remark}".strip())
    return chosen


def _is_spare(file: ClassFile, main: ClassFile, rules: ProjectRules) -> bool:
    """Whether a file is a copy or backup of the main one, or lies in or below a properly named one's folder."""
    if _code_of(file) == _code_of(main) or is_backup_of(file, main):
        return True
    is_same_exercise = declared_exercise(file.source) in (None, declared_exercise(main.source)) or bool(rules.due)
    return is_same_exercise and rules.has_main_name(main) and file.name.is_relative_to(main.name.parent)


def _code_of(file: ClassFile) -> list[str]:
    sources = [file.source, *(helper.source for helper in file.helpers.values())]
    return [fingerprint(source) or source for source in sources]


def _output_path(flag: str, value: str | None) -> Path | None:
    if value is None:
        return None
    # In `--junit ana.py bia.py`, the flag would otherwise overwrite a solution.
    if value.lower().endswith((*PYTHON_ENDINGS, NOTEBOOK_ENDING, ".zip")):
        raise CommandError(
            _("{flag} would overwrite {file}. Name a file for the results.", flag=flag, file=value), USAGE
        )
    return Path(with_home(value))


def _write(path: Path, text: str) -> None:
    try:
        path.write_text(text, "utf-8", "replace", newline="")
    except OSError as error:
        raise CommandError(_("I can't write {file}: {reason}.", file=path, reason=reason_of(error)), USAGE) from None
