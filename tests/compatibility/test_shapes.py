"""One number of a format stands for one shape."""

import pytest

from coreto.cli.about.version import FORMATS
from coreto.journal import file as journal
from coreto.launcher.data import lab_state
from coreto.launcher.offline import backup
from coreto.projects.check.classes import class_check, decisions
from coreto.projects.check.system import record
from coreto.store import reference, server
from coreto.store.migrations import newest_format
from coreto.teaching import lesson
from coreto.teaching.scenarios import model as scenario
from coreto.web.teaching import progress
from coreto.wire.log import APPLY_VERSION
from coreto.wire.peer import PEER_VERSION
from tests.compatibility.shapes import SHAPES, record_of, shape_of


@pytest.mark.parametrize("name", SHAPES)
def test_stored_data_schema_does_not_change_without_a_new_format_number(name):
    advice = "raise the number, keep the older shape readable, then run `python -m tests.compatibility.shapes`"
    assert record_of(name).exists(), advice
    assert set(shape_of(name)) ^ set(record_of(name).read_text("utf-8").splitlines()) == set(), advice


def test_version_shows_the_format_numbers_that_the_code_uses():
    in_the_code = {
        "log": APPLY_VERSION,
        "peer": PEER_VERSION,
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
    assert in_the_code == FORMATS
