"""The results of one group of a class."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from coreto.check.programs.report import CheckReport
from coreto.check.reports.formats import points
from coreto.check.rules.rule import PASSED, Result
from coreto.check.system.report import SystemReport
from coreto.texts import _


class Group(msgspec.Struct, frozen=True):
    """The reports on a group's programs and on its system."""

    name: str
    reports: tuple[CheckReport, ...] = ()
    notes: tuple[str, ...] = ()
    """Why something was not judged, and what was chosen in the hand-in."""
    system: SystemReport | None = None
    page: str = ""
    """The path of its page in the folder of results."""
    is_whole: bool = True
    """False if a part of the hand-in could not be read."""

    def results(self) -> dict[str, Result]:
        """Return the result of each rule."""
        own = {verdict.rule: verdict.result for report in self.reports for verdict in report.verdicts}
        return own | (self.system.results() if self.system else {})

    def is_judged(self) -> bool:
        """Whether any rule has a verdict. That containers start and speak ZeroMQ says nothing about what they do."""
        return any(result in PASSED for rule, result in self.results().items() if rule not in ("P1", "P2"))

    def has_run(self) -> bool:
        """Whether everything that was handed in could be run."""
        troubles = [report.trouble for report in self.reports] + ([self.system.trouble] if self.system else [])
        return self.is_whole and self.is_judged() and not any(troubles)

    def count(self, result: Result) -> int | None:
        """Return the number of rules with this result, or None if nothing was judged."""
        return list(self.results().values()).count(result) if self.is_judged() else None

    def points(self, weights: Mapping[str, float]) -> float | None:
        return points(self.results(), weights) if self.has_run() else None

    def summary(self) -> str:
        if not self.is_judged():
            return _("not judged. {reason}", reason=" ".join(self.notes[:1]))
        return _("{wrong} wrong, {fragile} fragile, {unknown} without a verdict", wrong=self.count("wrong"),
                 fragile=self.count("fragile"), unknown=self.count("no verdict"))  # fmt: skip


def class_status(groups: Sequence[Group]) -> int:
    """Return 1 if a rule is broken; else 3 if a group or a rule has no verdict; else 0."""
    if any(group.count("wrong") for group in groups):
        return 1
    return 0 if all(group.has_run() and not group.count("no verdict") for group in groups) else 3
