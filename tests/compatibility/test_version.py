"""`coreto --version` prints the formats that the program really writes."""

from coreto.cli.about.version import formats
from coreto.journal import file as journal
from coreto.launcher.data import lab_state
from coreto.launcher.offline import backup
from coreto.page.teaching import progress
from coreto.store import reference, server
from coreto.store.migrations import newest_format
from coreto.teaching import lesson
from coreto.teaching.scenarios import model as scenario
from coreto.tools.check.classes import class_check, decisions
from coreto.tools.check.system import record
from coreto.wire.log import APPLY_VERSION


def test_version_has_the_number_of_each_format():
    assert formats() == {
        "log": APPLY_VERSION,
        server.FILE_NAME: server.FORMAT,
        reference.FILE_NAME: newest_format(reference.MIGRATIONS),
        "backup": backup.FORMAT,
        "journal": journal.VERSION,
        "scenario": scenario.FORMAT,
        "lesson": lesson.FORMAT,
        progress.FILE_NAME: progress.FORMAT,
        "system.record": record.VERSION,
        lab_state.LAB_FILE: lab_state.FORMAT,
        "decisions.toml": decisions.FORMAT,
        "class-results": class_check.SAVED_FORMAT,
    }
