"""The exact bounds of the rate limit."""

from coreto.core.broker import rate_limit
from coreto.core.broker.rate_limit import (
    BURST,
    FLOOD_SECONDS,
    MACHINE_BURST,
    MACHINE_SHARE,
    REFUSAL_DELAY_MIN,
    RateLimit,
)

HOME, OTHER = "10.0.0.7", "10.0.0.8"


def writes(limit, now, machine=HOME, count=int(MACHINE_BURST) + 1):
    """Write once from each of many new connections; return how many writes are admitted."""
    return sum(limit.take_token(f"{machine} {now} {number}".encode(), now, machine) for number in range(count))


def test_rate_of_one_request_per_second_is_enforced():
    limit = RateLimit(1.0)
    assert sum(limit.take_token(b"ana", 0.0) for _ in range(100)) == BURST


def test_rate_limiter_gives_each_machine_its_own_burst_allowance():
    limit = RateLimit(8.0)
    assert writes(limit, 0.0) == writes(limit, 0.0, OTHER) == MACHINE_BURST


def test_machine_regains_its_share_of_writes_each_second():
    limit = RateLimit(8.0)
    writes(limit, 0.0)
    assert writes(limit, 1.0) == 8 * MACHINE_SHARE


def test_throttled_connection_may_use_only_half_of_its_machines_burst_allowance():
    limit = RateLimit(8.0)
    limit.delay_refusal(b"flood", "", 0.0)
    writes(limit, 1.0, count=int(MACHINE_BURST / 2))
    assert [limit.take_token(b"flood", 1.0, HOME) for _ in range(2)] == [True, False]
    assert limit.take_token(b"ana", 1.0, HOME)


def test_flood_penalty_expires_a_few_seconds_after_the_last_refusal():
    limit = RateLimit(8.0)
    limit.delay_refusal(b"flood", "", 0.0)
    writes(limit, REFUSAL_DELAY_MIN + FLOOD_SECONDS, count=int(MACHINE_BURST) - 1)
    assert limit.take_token(b"flood", REFUSAL_DELAY_MIN + FLOOD_SECONDS, HOME)


def test_rate_limiter_schedules_a_single_refusal_after_the_minimum_delay():
    limit = RateLimit(8.0)
    limit.delay_refusal(b"ana", "", 0.0)
    assert limit.deadline() == REFUSAL_DELAY_MIN


def test_rate_limiter_tracks_every_client_until_its_table_is_full(monkeypatch):
    monkeypatch.setattr(rate_limit, "CLIENTS_MAX", 2)
    limit = RateLimit(8.0)
    while limit.take_token(b"ana", 0.0):
        pass
    limit.take_token(b"bia", 0.0)
    assert not limit.take_token(b"ana", 0.0)
