"""A new user in a cluster with one server that lags behind."""

import pytest

from coreto.client.chat import NetworkChat
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession
from coreto.faults.links import Delay, Inject
from tests.support.fault_harness import FaultHarness
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

NEWCOMERS = 12
LATE_SECONDS = 0.3


def seen_by_newcomer(harness: FaultHarness, name: str) -> list[str]:
    """Log in, receive one direct message, and return the received texts."""
    places = harness.cluster
    chat = NetworkChat(broker=places.broker, proxy=places.proxy, reference=places.reference, context=places.context)
    seen: list[str] = []
    try:
        session = ChatSession(chat)
        execute(session, f"/login {name}")
        harness.client.message("bia", name, "oi")

        def has_seen() -> bool:
            seen.extend(spoken.message for spoken in session.take_received())
            return bool(seen)

        wait_until(has_seen, f"{name} sees the message")
    finally:
        chat.close()
    return seen


def test_new_users_see_a_direct_message_sent_right_after_their_first_login(harness: FaultHarness):
    leads = harness.coordinator()
    late = next(name for name in harness.servers if name != leads)
    harness.do(Inject((Delay(leads, late, seconds=LATE_SECONDS),)))
    harness.client.login("bia")
    for number in range(NEWCOMERS):
        assert seen_by_newcomer(harness, f"novato-{number}") == ["oi"]
