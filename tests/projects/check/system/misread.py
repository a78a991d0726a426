"""A correct system whose election Coreto misreads."""

from functools import cache

from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.system.record import FILE, encode_record
from tests.projects.check.classes import group, saved
from tests.projects.check.system.measure.seeds import planted, recording_of, report_of


class AnnouncesItsState:
    """Protobuf without a schema; the word for an announcement suggests replication."""

    class Codec:
        def words(self):
            keys, values = super().words()
            return keys, values | {"announce": "state"}


@cache
def _checked():
    recording = recording_of(planted(AnnouncesItsState, 4, "Protobuf"))
    return recording.record, report_of(recording)


def misread_record():
    return _checked()[0]


def misread_report():
    return _checked()[1]


def misread_class(out):
    """Return a folder of results with this system as g1, and another group with one question."""
    own = GroupResults("g1", system=misread_report(), page="g1/report.html")
    saved(out, [own, group("ana", P23="wrong", P30="no verdict")])
    (out / "g1" / FILE).write_bytes(encode_record(misread_record()))
    return out
