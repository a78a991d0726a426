"""The verdicts about a simulated system."""

import msgspec

from tests.projects.check.system.measure.seeds import recording_of, report_of


def verdicts_of(case):
    verdicts = report_of(recording_of(case)).verdicts
    print(*(f"{one.rule} {one.result}: {one.cause}" for one in verdicts if one.result != "ok"), sep="\n")
    return {one.rule: one for one in verdicts}


def in_2025(case):
    return case._replace(edition="2025", servers=3)


def cut_short(record, share):
    """Return the record as if the capture had been full after this share of its packets. All else is still recorded."""
    feeds = [number for number, entry in enumerate(record.entries) if entry.kind == "feed"]
    dropped = set(feeds[max(1, int(share * len(feeds))) :])
    entries = [entry for number, entry in enumerate(record.entries) if number not in dropped]
    return msgspec.structs.replace(record, entries=entries, is_cut_short=True)
