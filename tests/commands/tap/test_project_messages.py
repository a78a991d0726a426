"""`/messages` of a tapped project checks its number."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from coreto.commands.errors import UsageError
from coreto.commands.tap import TappedProject


def test_messages_command_refuses_an_oversized_count_with_leading_zeros():
    project = TappedProject(SimpleNamespace(lock=nullcontext(), containers=()), summary=None)
    with pytest.raises(UsageError, match="from 1 to 200"):
        project.execute("/messages 000000001999")
