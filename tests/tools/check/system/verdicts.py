"""The verdicts about a simulated system."""

from tests.tools.check.system.measure.seeds import recording_of, report_of


def verdicts_of(case):
    verdicts = report_of(recording_of(case)).verdicts
    print(*(f"{one.rule} {one.result}: {one.cause}" for one in verdicts if one.result != "ok"), sep="\n")
    return {one.rule: one for one in verdicts}


def in_2025(case):
    return case._replace(edition="2025", servers=3)
