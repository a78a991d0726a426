"""The events that roles report."""

from typing import get_args

import msgspec
import pytest

from coreto.journal.events import (
    AnyEvent,
    Event,
)
from tests.journal.examples import EXAMPLES


@pytest.mark.parametrize("event", EXAMPLES, ids=lambda event: type(event).__name__)
def test_event_written_as_a_json_line_can_be_read_back(event):
    line = msgspec.json.encode(event)
    assert b"\n" not in line
    assert msgspec.json.decode(line, type=AnyEvent) == event


def kinds_of(base):
    """The kinds of events that are not the base of others."""
    below = base.__subclasses__()
    return [kind for sub in below for kind in kinds_of(sub)] if below else [base]


def test_every_kind_of_event_is_in_the_union_type():
    assert set(get_args(AnyEvent)) == set(kinds_of(Event))


def test_every_kind_of_event_has_its_own_tag():
    kinds = kinds_of(Event)
    assert len({kind.__struct_config__.tag for kind in kinds}) == len(kinds)


def test_journal_events_are_immutable():
    with pytest.raises(AttributeError):
        EXAMPLES[0].clock = 9  # type: ignore[misc]
