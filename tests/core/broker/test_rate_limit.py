"""The rate limit for clients."""

import pytest

from coreto.core.broker.rate_limit import (
    BURST,
    CLIENTS_MAX,
    FLOOD_SECONDS,
    MACHINE_BURST,
    MACHINE_SHARE,
    REFUSAL_BATCH_INTERVAL,
    REFUSAL_DELAY_MAX,
    REFUSAL_DELAY_MIN,
    REFUSALS_MAX,
    RateLimit,
)

RATE = 8.0


@pytest.fixture
def rate_limit():
    return RateLimit[str](RATE)


def admitted(rate_limit, count, now, client=b"ana"):
    return sum(rate_limit.take_token(client, now) for _ in range(count))


def test_burst_of_requests_is_allowed(rate_limit):
    assert admitted(rate_limit, 1000, 0.0) == BURST


def test_requests_after_a_burst_are_limited_to_the_configured_rate(rate_limit):
    admitted(rate_limit, 1000, 0.0)
    assert sum(admitted(rate_limit, 5, eighth / 8) for eighth in range(1, 81)) == 10 * RATE


def test_idle_client_accumulates_at_most_one_burst_of_rate_limit_tokens(rate_limit):
    admitted(rate_limit, 1000, 0.0)
    assert admitted(rate_limit, 1000, 3600.0) == BURST


def test_each_client_has_its_own_limit(rate_limit):
    admitted(rate_limit, 1000, 0.0)
    assert rate_limit.take_token(b"bia", 0.0)


def test_requests_are_not_limited_if_no_rate_is_set():
    assert admitted(RateLimit(0.0), 10_000, 0.0) == 10_000


def test_refusals_are_delayed_and_sent_one_by_one(rate_limit):
    for number in range(3):
        rate_limit.delay_refusal(b"ana", f"ana {number}", 0.0)
    rate_limit.delay_refusal(b"bia", "bia 0", 0.0)
    assert rate_limit.deadline() == REFUSAL_DELAY_MIN
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN - 0.01) == []
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN) == ["ana 0", "bia 0"]
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN + 1 / RATE - 0.01) == []
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN + 1 / RATE + REFUSAL_BATCH_INTERVAL) == ["ana 1"]
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN + 2 / RATE + REFUSAL_BATCH_INTERVAL) == ["ana 2"]
    assert rate_limit.deadline() == float("inf")


def test_refusals_due_at_about_the_same_time_are_sent_together(rate_limit):
    for number in range(100):
        rate_limit.delay_refusal(str(number).encode(), str(number), number * REFUSAL_BATCH_INTERVAL / 100)
    assert rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN) == ["0"]
    assert rate_limit.deadline() == pytest.approx(REFUSAL_DELAY_MIN + REFUSAL_BATCH_INTERVAL)
    assert len(rate_limit.pop_due_refusals(REFUSAL_DELAY_MIN + REFUSAL_BATCH_INTERVAL * 1.01)) == 99


def test_delay_of_a_refusal_is_limited(rate_limit):
    for number in range(1000):
        rate_limit.delay_refusal(b"ana", str(number), 0.0)
    assert len(rate_limit.pop_due_refusals(REFUSAL_DELAY_MAX)) == 1000


def test_refusals_are_sent_immediately_if_too_many_are_waiting(rate_limit):
    for number in range(REFUSALS_MAX + 5):
        rate_limit.delay_refusal(b"ana", str(number), 0.0)
    assert len(rate_limit.pop_due_refusals(0.0)) == 5


def test_rate_limiter_evicts_the_least_recently_active_client(rate_limit):
    admitted(rate_limit, 1000, 0.0)
    for number in range(CLIENTS_MAX):
        rate_limit.take_token(str(number).encode(), 0.0)
    assert rate_limit.take_token(b"ana", 0.0)


def written(rate_limit, clients, seconds, each=2):
    """Return how many writes are admitted on some connections of one machine, which send as fast as they can."""
    count = 0
    for moment in range(seconds * 10):
        now = moment / 10
        for client in clients:
            for _ in range(each):
                if rate_limit.take_token(client, now, "10.0.0.7"):
                    count += 1
                else:
                    rate_limit.delay_refusal(client, "", now)
    return count


def test_writes_of_all_connections_from_one_machine_are_limited_together(rate_limit):
    clients = [str(number).encode() for number in range(50)]
    assert written(rate_limit, clients, 20) <= MACHINE_BURST + 20 * RATE * MACHINE_SHARE + 1


def test_connections_from_one_machine_have_separate_limits_for_reads(rate_limit):
    clients = [str(number).encode() for number in range(50)]
    written(rate_limit, clients, 20)
    assert rate_limit.take_token(b"ana", 20.0)


def test_client_can_write_while_others_on_its_machine_exceed_the_rate_limit(rate_limit):
    clients = [str(number).encode() for number in range(50)]
    written(rate_limit, clients, 20)
    assert all(rate_limit.take_token(b"ana", 20 + second, "10.0.0.7") for second in range(10))


def test_rate_limited_connection_can_write_again_after_a_pause(rate_limit):
    clients = [str(number).encode() for number in range(50)]
    written(rate_limit, clients, 20)
    rested = 20 + REFUSAL_DELAY_MAX + FLOOD_SECONDS
    assert rate_limit.take_token(clients[0], rested, "10.0.0.7")


def test_each_machine_has_its_own_limit(rate_limit):
    clients = [str(number).encode() for number in range(50)]
    written(rate_limit, clients, 20)
    assert rate_limit.take_token(b"bia", 20.0, "10.0.0.8")
