"""People chat through a network that is slow or loses packets, and no live role is reported as down."""

import time
from contextlib import closing

import pytest

from coreto.client.chat import NetworkChat
from coreto.core.health.assess import assess
from tests.networks.room import CHANNEL, SECONDS
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)

NETWORKS = {
    "0.3 s": {"delay": 0.15},
    "1.5 s": {"delay": 0.75},
    "3 s": {"delay": 1.5},
    "15 % lost": {"loss": 0.15},
}
"""By round trip. Delay and loss apply in each direction."""


def library_chat(host):
    return NetworkChat(broker=f"tcp://{host}:5555", proxy=f"tcp://{host}:5558", reference=f"tcp://{host}:5560")


def chat_by_library(room):
    with closing(library_chat(room.first.address)) as chat:
        chat.login("davi")
        chat.follow(CHANNEL, after=0)
        chat.publish("davi", CHANNEL, "by library")
        look = chat.check_cluster()
        wait_until(lambda: "by library" in [one.message for one in chat.arrivals()], "it arrives", SECONDS)
        return look


MARKS = {
    "15 % lost": pytest.mark.release("the kernel's retransmissions make its waits a matter of chance"),
    "1.5 s": pytest.mark.nightly("waits for half a minute; CI has a shorter round trip"),
    "3 s": pytest.mark.release("waits for a minute and a half"),
}


@pytest.mark.parametrize("network", [pytest.param(name, marks=MARKS.get(name, ())) for name in NETWORKS])
def test_terminal_phone_and_client_can_chat_on_a_slow_network(room, network):
    """The terminal is connected before the network gets worse; the others connect through it."""
    room.start_teacher("--listen", room.first.address).shows("You are in geral")
    terminal = room.chat(room.first)
    room.first.hosts.worsen(room.student.name, **NETWORKS[network])

    for number in range(3):
        assert terminal.type(f"question {number}", "(Published)|ot sent|may not have been sent")[1]
        room.acknowledged.append(f"question {number}")
    look = room.first.hosts.inside(room.student.name, lambda: chat_by_library(room))
    assert not assess(look.observations).has_fault, look.observations
    room.write_by_phone("bia", terminal)

    assert "is not responding" not in terminal.text
    assert "No server is responding" not in terminal.text
    room.check_history(room.first, room.first.address)


@pytest.mark.parametrize("network", NETWORKS)
@pytest.mark.release("chats for minutes")
def test_terminal_that_joins_through_a_bad_network_reports_no_role_as_down(room, network):
    room.start_teacher("--listen", room.first.address).shows("You are in geral")
    room.first.hosts.worsen(room.student.name, **NETWORKS[network])
    terminal = room.chat(room.first)
    began = time.monotonic()
    while time.monotonic() < began + 30:
        assert terminal.type(f"at {time.monotonic()}", "(Published)|ot sent|may not have been sent")[1]
        time.sleep(1)
    terminal.type("/status", "3 of 3 servers")
    assert "not responding" not in terminal.text
