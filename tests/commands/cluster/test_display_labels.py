"""People see the web interface's terms in /status, and scripts get the released values."""

from types import SimpleNamespace

import pytest

from coreto.commands.cluster.health import health_table
from coreto.output.results import for_person
from coreto.texts import speaking


@pytest.mark.parametrize(
    ("language", "for_scripts", "on_screen"),
    [("en", ("voter", "killed"), ("follower", "down")), ("pt", ("votante", "derrubado"), ("seguidor", "fora do ar"))],
)
def test_killed_voter_is_shown_as_a_follower_that_is_down(language, for_scripts, on_screen):
    server = SimpleNamespace(name="voter", part="voter", state="killed", behind=0)
    with speaking(language):
        table = health_table(SimpleNamespace(servers=[server], learners=[], verdict="The chat works."))
    assert table.rows == (("voter", *for_scripts, 0),)
    assert for_person(table).rows == (("voter", *on_screen, 0),)
