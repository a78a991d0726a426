"""Makes one row of a seeded system's reading a false guess.

For many seeds: python -m tests.projects.check.system.false_guesses 200
"""

import random
import sys
from dataclasses import replace
from typing import NamedTuple

import pytest

from coreto.projects.check.system import reading, requests
from coreto.projects.check.system.outcomes import ReplyRow
from coreto.projects.check.system.report import judge
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.meaning.counters import Counters
from coreto.projects.tap.meaning.reading import Meaning
from tests.projects.check.system.measure.seeds import case_of, recording_of, report_of
from tests.projects.check.system.results import results_by_rule


class Trial(NamedTuple):
    row: str
    meaning: str
    false_meaning: str
    decided: dict
    """The rules that the false guess turned `ok` or `wrong`."""
    unrestored: dict
    """The rules whose true verdict did not return with the correction."""


def misguess(patch, key, meaning):
    """Make the inference guess this meaning for a row."""
    setting, _slash, name = key.partition("/")
    correct, reply_rows, basis = Meaning._correct, requests.reply_rows, reading._basis

    def false_kind(self, groups):
        for shape in [shape for shape in self._forms if shape[1] == name]:
            self._forms[shape] = replace(self._forms[shape], act=meaning, reason="named")
        correct(self, groups)

    def unconfirmed(facts, purpose, messages):
        return "guessed" if facts.meaning.shape(messages[0].wire)[1] == name else basis(facts, purpose, messages)

    def false_reply(cases, corrections):
        rows = reply_rows(cases, corrections)
        return rows if name in corrections else rows | {name: ReplyRow(meaning, is_guess=True)}

    def false_clock(_self, wire, _known, _kind):
        return next((leaf for leaf in wire.payload.content.counters if ".".join(leaf.path) == meaning), None)

    if setting == "kinds":
        patch.setattr(Meaning, "_correct", false_kind)
        patch.setattr(reading, "_basis", unconfirmed)
    elif setting == "replies":
        patch.setattr(requests, "reply_rows", false_reply)
    else:
        patch.setattr(Counters, "clock", false_clock)


def false_guesses(seed):
    """Try each guessed row. Those are rare, so also try one other, as if no behaviour had confirmed it."""
    chance = random.Random(seed)
    recording = recording_of(case_of(seed, chance.choice(("first", "second", "third"))))
    report = report_of(recording)
    guessed = [row for row in report.reading if row.basis == "guessed"]
    shown = [
        row
        for row in report.reading
        if row.basis == "shown" and not row.key.startswith(("roles/", "lamport/", "kinds/post"))
    ]
    for row in (*guessed, *chance.sample(shown, min(len(shown), 1))):
        correction = Corrections.of_rows({row.key: row.meaning})
        truth = results_by_rule(judge(recording.record, teacher=correction) if row in guessed else report)
        false = chance.choice([one for one in row.choices if one not in (row.meaning, "")] or [""])
        with pytest.MonkeyPatch.context() as patch:
            misguess(patch, row.key, false)
            misled, corrected = judge(recording.record), judge(recording.record, teacher=correction)
        decided = {one.rule: one.cause for one in misled.verdicts if one.result in {"ok", "wrong"} - {truth[one.rule]}}
        unrestored = {one.rule: one.cause for one in corrected.verdicts if one.result != truth[one.rule]}
        yield Trial(row.key, row.meaning, false, decided, unrestored)


def main(*seeds):
    count = failures = 0
    for seed in range(*seeds):
        for trial in false_guesses(seed):
            count += 1
            if trial.decided or trial.unrestored:
                failures += 1
                print(seed, trial, flush=True)
    print(f"{count} false guesses, {failures} failures")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
