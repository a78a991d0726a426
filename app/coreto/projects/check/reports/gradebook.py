"""Combines a class's results with the teacher's decisions file, and writes the pages and tables.

Each time the file is read, a group's results go through two stages:

1. *Corrections* say what one of the group's messages really means. Its saved record is judged again with them.
2. *Decisions* replace single verdicts.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from coreto.exercises.submissions.folders import name_list
from coreto.exercises.submissions.grade_table import write_grade_table
from coreto.journal.new_file import Notify
from coreto.projects.check.classes.decisions import (
    FILE,
    Decision,
    DecisionResult,
    RowCorrection,
    add_decisions,
    corrections_with_lines,
    one_line,
    read_decisions,
    read_row_corrections,
)
from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.reports import pages, tables
from coreto.projects.check.reports.formats import naming_errors, write_file
from coreto.projects.check.system import record
from coreto.projects.check.system.report import judge
from coreto.projects.tap.corrections import Corrections
from coreto.texts import ExplainedError, _

INDEX = "index.html"
TABLE = "table.csv"


class Outputs(msgspec.Struct, frozen=True, kw_only=True):
    """Where and how the results of a class are written."""

    folder: Path
    weights: Mapping[str, float]
    excel: bool = False
    """Whether the CSV is written for a spreadsheet, with headings in the reader's language."""
    files: Mapping[str, Path] = {}
    """Additional output files, by kind: `csv`, `html` or `junit`."""


class Gradebook:
    """The groups' results with the teacher's decisions applied. Decisions are stored only in the decisions file, so the
    teacher can edit it at any time."""

    def __init__(self, checked_groups: Sequence[GroupResults], outputs: Outputs) -> None:
        """Raise `DecisionsError` if the decisions file cannot be used."""
        self.outputs = outputs
        self.path = outputs.folder / FILE
        self._recorded_groups = checked_groups
        """The checker's original results. `read` applies the corrections to get `_undecided_groups`, then the decisions
        to get `groups`."""
        self._corrected: dict[str, tuple[Corrections, GroupResults]] = {}
        """Caches each group's latest corrections and corrected results, by group name."""
        self._written_groups: dict[str, GroupResults] = {}
        """The results last written to each group's page, by group name."""
        self.read()

    def read(self) -> None:
        """Refresh `groups` from the file; raise `DecisionsError` if it cannot be used."""
        self._decisions = read_decisions(self.path)
        self._correction_lines = corrections_with_lines(self.path)
        corrections = read_row_corrections(self.path)
        self._undecided_groups = [
            self._with_corrections(group, corrections.get(one_line(group.name))) for group in self._recorded_groups
        ]
        self.groups = [group.decided(self._decisions.get(one_line(group.name), {})) for group in self._undecided_groups]

    def decide(self, name: str, result: DecisionResult, remarks: Mapping[str, str]) -> None:
        """Save the teacher's result for several rules of the group `name`. `remarks` maps each rule to the teacher's
        comment. Raise `KeyError` for an unknown group or rule, and `DecisionsError` if saving fails."""
        group = {group.name: group for group in self._undecided_groups}[name]
        checked_results = {verdict.rule: verdict.result for verdict in (*group.verdicts(), *group.untried)}
        add_decisions(
            self.path,
            [Decision(name, rule, result, remarks[rule], checked_results[rule], group.digest) for rule in remarks],
        )
        self.read()

    def correct(self, name: str, key: str, meaning: str | None) -> None:
        """Save the teacher's correction to the inferred meaning `key` for the group `name`. A `meaning` of None revokes
        the correction. Raise `KeyError` for an unknown group, key or meaning, and `DecisionsError` if saving fails."""
        system = {group.name: group.system for group in self._undecided_groups}[name]
        if system is None or meaning not in {row.key: (None, *row.choices) for row in system.reading}[key]:
            raise KeyError(meaning)
        add_decisions(self.path, [RowCorrection(name, key, meaning)])
        self.read()

    def _with_corrections(self, group: GroupResults, corrections: Corrections | None) -> GroupResults:
        """Return a group's results under these corrections. Evaluation is slow, so the last result is cached."""
        if corrections is None:
            return group
        applied_corrections, corrected_group = self._corrected.get(group.name, (None, group))
        if applied_corrections != corrections:
            corrected_group = self._judged_again(group, corrections)
            self._corrected[group.name] = corrections, corrected_group
        return corrected_group

    def _judged_again(self, group: GroupResults, corrections: Corrections) -> GroupResults:
        """Re-evaluate a group's saved record with corrections.

        Verdicts that change lose their diagrams, because redrawing needs a full replay, which is too slow for
        interactive use.
        """
        if group.system is None:
            return group
        try:
            saved = record.read_record((self.outputs.folder / group.page).with_name(record.FILE))
        except ExplainedError as error:
            return replace(group, notes=(*group.notes, _("Your corrections were not applied. {reason}", reason=error)))
        report = judge(saved, teacher=corrections)
        changed = {verdict.rule for verdict in group.system.verdicts if verdict not in report.verdicts}
        pictures = {rule: svg for rule, svg in group.system.pictures.items() if rule not in changed}
        # A note such as "P20: ..." explains the old verdict of that rule.
        notes = tuple(note for note in group.notes if note.partition(":")[0] not in changed)
        return replace(group, system=replace(report, pictures=pictures), notes=notes)

    def unused(self) -> Iterator[str]:
        """Yield one warning if any decisions match no verdict in this class, and one for each correction that matches
        no row."""
        judged_pairs = {(one_line(group.name), rule) for group in self.groups for rule in group.checker_results()}
        unused_names = []
        for name, group_decisions in self._decisions.items():
            unused_names += [f"{name} {rule}" for rule in group_decisions if (name, rule) not in judged_pairs]
        if unused_names:
            names = name_list(unused_names)
            yield _(
                "These decisions don't match any group and rule in this check, but are kept in {file}: {names}.",
                file=self.path,
                names=names,
            )
        systems = {one_line(group.name): group.system for group in self.groups}
        for line, entry in self._correction_lines:
            if (system := systems.get(entry.group)) is None:
                yield f"{self.path}:{line}: " + _("the results contain no system check for a group with that name.")
            # In the reading, the key of a row without a name ends in a slash: `lamport/`.
            elif {entry.row, f"{entry.row}/"}.intersection(system.unmatched):
                problem = _(
                    'the table "What Coreto understood" has no such row, or the value of `meaning` is not valid for '
                    "that row"
                )
                yield f"{self.path}:{line}: {problem}."

    def csv(self) -> str:
        return tables.folder_csv(self.groups, self.outputs.weights, excel=self.outputs.excel)

    def write_pages(self) -> None:
        """Write the page of each group whose results have changed; raise `FormatError` if that fails."""
        for group in self.groups:
            if group.page and self._written_groups.get(group.name) != group:
                write_file(self.outputs.folder / group.page, pages.group_page(group, self.outputs.weights))
                self._written_groups[group.name] = group

    def write(self, notify: Notify, report_progress: Notify | None = None) -> None:
        """Write all files; raise `FormatError` if that fails. The CSV files come last: one that is open in a
        spreadsheet may be locked, and that must not keep the pages from being written. `notify` hears of a copy of an
        edited table."""
        folder = self.outputs.folder
        weights = self.outputs.weights
        self.write_pages()
        write_file(folder / INDEX, pages.index_page(self.groups, weights))
        makers: dict[str, Callable[[], str]] = {
            "html": lambda: pages.folder_page(self.groups, weights),
            "junit": lambda: tables.folder_junit(self.groups),
        }
        for kind, make in makers.items():
            if kind in self.outputs.files:
                write_file(self.outputs.files[kind], make(), report_progress)
        table = self.csv()
        if path := self.outputs.files.get("csv"):
            with naming_errors(path):
                write_grade_table(path, table, notify)
            if report_progress:
                report_progress(_("Saved in {file}.", file=path))
        with naming_errors(folder / TABLE):
            write_grade_table(folder / TABLE, table, notify)
