"""A saved record gets the same verdicts and evidence in every language."""

from pathlib import Path

import msgspec
import pytest

from coreto.projects.check.rules.system.judging import conclusions
from coreto.projects.check.system.facts import Facts
from coreto.projects.check.system.reading import reading_of
from coreto.projects.check.system.record import Recording, TapInput, read_record
from coreto.texts import speaking

RECORDS = sorted((Path(__file__).parents[3] / "compatibility" / "files").glob("system-*.record"))


def with_crash(record, name):
    """Rename the first container that was killed, and let it crash a second before."""
    kill = next(action for action in record.actions if action.kind == "kill")
    old_name = "s1" if any(member.name == "s1" for member in record.members) else kill.name

    def renamed(items, key="name"):
        return [msgspec.structs.replace(one, **{key: name}) if getattr(one, key) == old_name else one for one in items]

    record.members, record.actions, record.entries = map(renamed, (record.members, record.actions, record.entries))
    record.disk_scans = renamed(record.disk_scans, "server")
    place = next(index for index, entry in enumerate(record.entries) if entry.time > kill.time - 1)
    record.entries.insert(place, TapInput("exited", kill.time - 1, name, number=1))
    return record


def without_sentences(recording, language):
    with speaking(language):
        facts = Facts(recording, recording.record.edition)
        by_rule = conclusions(facts, reading_of(facts))
    return {
        rule.number: conclusion._replace(
            sentence="",
            fix=bool(conclusion.fix),
            lines=[line if " | " in line else "" for line in conclusion.lines],  # only log lines are not translated
            skipped=[entry._replace(what="") for entry in conclusion.skipped],
        )
        for rule, conclusion in by_rule.items()
    }


@pytest.mark.parametrize("crashed_name", ["", "servidores", "the"])
@pytest.mark.parametrize("path", RECORDS, ids=lambda path: path.stem)
def test_everything_but_the_sentences_is_the_same_in_both_languages(path, crashed_name):
    record = read_record(path)
    recording = Recording.replay(with_crash(record, crashed_name) if crashed_name else record)
    english = without_sentences(recording, "en")
    assert english == without_sentences(recording, "pt")
    assert not crashed_name or english["P1"].result != "ok"
