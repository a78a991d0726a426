"""The keys of writes whose outcome a server does not know."""

from coreto.core.server.uncertain_writes import EXPIRY_SECONDS, UncertainWrites
from coreto.wire.log import RequestKey


def test_refreshing_one_uncertain_write_does_not_delay_the_expiry_of_another():
    repeated, single, latest = (RequestKey(1, seq, 1) for seq in (1, 2, 3))
    writes = UncertainWrites()
    writes.add(repeated, 0.0)
    writes.add(single, 1.0)
    writes.add(repeated, 4.0)
    writes.add(latest, 1.5 + EXPIRY_SECONDS)
    assert [writes.may_commit(key) for key in (repeated, single, latest)] == [True, False, True]
