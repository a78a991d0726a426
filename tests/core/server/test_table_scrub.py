"""When the servers verify their tables."""

from unittest.mock import Mock

import pytest

from coreto.core.chat.checksums import TableCursor, WrongTablesError
from coreto.core.server.table_scrub import STEP_ROWS, TableScrub
from tests.core.chat.applying import Log


def heartbeats_with_a_step(name):
    endless = Mock(read_next=Mock(return_value=[()] * STEP_ROWS))
    scrub = TableScrub(endless, name)
    for beat in range(100):
        endless.read_next.reset_mock()
        scrub.tick(beat * 0.101)
        if endless.read_next.called:
            yield beat


def test_table_scrubbing_is_staggered_across_servers():
    beats = [beat for name in ("s1", "s2", "s3", "s4", "s5") for beat in heartbeats_with_a_step(name)]
    assert len(set(beats)) == len(beats) >= 45


@pytest.mark.parametrize("key", [("ana",), (7,)], ids=["out of order", "of another type"])
def test_table_scrub_treats_an_out_of_order_key_as_corruption(key):
    cursor = TableCursor("channels")
    cursor.advance([(("bia",), (1,))])
    with pytest.raises(WrongTablesError, match="channels"):
        cursor.advance([(key, (1,))])


def test_non_numeric_table_checksum_is_treated_as_corruption():
    log = Log(rows={"checksums": {("topics",): ("flipped",)}})
    log.login("ana")
    with pytest.raises(WrongTablesError, match="checksums"):
        log.save()
