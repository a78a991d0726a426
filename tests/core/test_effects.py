"""Effects are values."""

import pytest

from coreto.core.effects import Effect, Halt, Persist, Probe, ReplyTo, Report, TableWrite
from coreto.journal.events import BrokerOpened
from coreto.texts import Sentence


def test_effect_objects_are_immutable_and_compare_by_value():
    assert ReplyTo((b"a", b""), b"x") == ReplyTo((b"a", b""), b"x")
    with pytest.raises(AttributeError):
        Probe(b"link").link = b"other"  # type: ignore[misc]


def test_every_kind_of_effect_has_its_own_class():
    made: list[Effect] = [
        Persist(1),
        Probe(b"l"),
        ReplyTo((), b""),
        Report(BrokerOpened(role="b", start=1)),
        Halt(Sentence("x")),
    ]
    assert [type(effect).__name__ for effect in made] == ["Persist", "Probe", "ReplyTo", "Report", "Halt"]


def test_table_write_accepts_none_as_its_value():
    assert TableWrite("topics", ("user", "ana"), None).value is None
