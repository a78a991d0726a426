"""When the servers verify their tables."""

from unittest.mock import Mock

from coreto.core.server.table_scrub import STEP_ROWS, TableScrub


def heartbeats_with_a_step(name):
    endless = Mock(read_next=Mock(return_value=[()] * STEP_ROWS))
    scrub = TableScrub(endless, name)
    for beat in range(100):
        endless.read_next.reset_mock()
        scrub.tick(beat * 0.101)
        if endless.read_next.called:
            yield beat


def test_servers_that_wake_together_read_at_different_heartbeats():
    beats = [beat for name in ("s1", "s2", "s3", "s4", "s5") for beat in heartbeats_with_a_step(name)]
    assert len(set(beats)) == len(beats) >= 45
