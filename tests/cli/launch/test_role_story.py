"""What a separately started role prints about itself and the others."""

import time

import pytest
import zmq

from coreto.cli.launch.event_log import LINES_MAX, LINES_SECONDS, REPEAT_SECONDS, RoleStory
from coreto.journal.events import ClockCorrected, ClockSet, PreVoteEnded, RoleChanged
from coreto.launcher.monitoring.contact_notices import STARTING_SECONDS, ContactNotices
from coreto.net.contacts import Contact, Contacts
from coreto.net.security import make_key
from coreto.net.sockets import connected_socket, inner_socket
from coreto.net.worker import Worker
from coreto.net.zap_handler import ZapHandler
from tests.support.waiting import wait_until

FAILED_ROUND = PreVoteEnded(role="server", name="s1", round=1, outcome="unreached")


class Terminal:
    def __init__(self):
        self.lines, self.now = [], 100.0
        self.story = RoleStory(self.lines.append, lambda: self.now)
        self.story.begin()


def test_step_that_repeats_without_a_majority_is_printed_once_per_election():
    terminal = Terminal()
    for _ in range(100):
        terminal.now += REPEAT_SECONDS / 2
        terminal.story.on_event(FAILED_ROUND)
    assert len(terminal.lines) == 1
    terminal.story.on_event(
        RoleChanged(role="server", name="s1", state="follower", epoch=2, reason="", coordinator="s2")
    )
    terminal.story.on_event(FAILED_ROUND)
    assert len(terminal.lines) == 2


def test_story_waits_until_the_role_has_printed_its_address():
    lines = []
    story = RoleStory(lines.append)
    story.tell("early")
    assert lines == []
    story.begin()
    story.tell("later")
    story.begin()  # a joined server that is restarted
    assert lines == ["early", "later"]


def test_winner_says_so_as_soon_as_it_wins():
    terminal = Terminal()
    terminal.story.on_event(RoleChanged(role="server", name="s1", state="coordinator", epoch=2, reason=""))
    assert "s1 is the coordinator in epoch 2" in terminal.lines[0]


@pytest.mark.parametrize(("seconds", "count"), [(0.001, 0), (-3.0, 1)])
def test_only_a_noticeable_clock_correction_is_printed(seconds, count):
    terminal = Terminal()
    terminal.story.on_event(ClockCorrected(role="server", name="s1", epoch=1, round=1, seconds=seconds, how="step"))
    assert len(terminal.lines) == count


def test_flood_of_events_is_cut_off_with_one_notice_until_the_next_period():
    terminal = Terminal()
    for _ in range(1000):
        terminal.story.on_event(ClockSet(role="server", name="s1", seconds=1.0))
    assert len(terminal.lines) == LINES_MAX + 1
    assert "skipped" in terminal.lines[-1]
    terminal.now += LINES_SECONDS
    terminal.story.tell("later")
    assert terminal.lines[-1] == "later"


class KeyedPort(Worker):
    def __init__(self, context, key):
        super().__init__("broker", context)
        self._key = key

    def open(self):
        socket = inner_socket(self._context, zmq.ROUTER, ["tcp://127.0.0.1:*"], "", self._key, guard=self.guard)
        self.address = self.listen(socket).get_string(zmq.LAST_ENDPOINT)


@pytest.mark.processes
@pytest.mark.parametrize("other_key", [None, make_key()], ids=["no key", "other key"])
def test_both_ends_report_a_different_key_once(context, other_key):
    key = make_key()
    zap, broker, server = ZapHandler(context, key), KeyedPort(context, key), Worker("s1", context)
    zap.start()
    broker.start()
    server.contacts = Contacts({"broker": Contact(broker.address, is_up=False, key=other_key)}, {})
    notices, lines = [ContactNotices(context, role, -STARTING_SECONDS) for role in (server, broker)], []

    def has_both():
        time.sleep(0.05)  # a probe needs a moment
        lines.extend(line for one in notices for line in one.poll(0.0))
        return any("s1 is refused by the broker" in line for line in lines) and any(
            "127.0.0.1 was" in line for line in lines
        )

    try:
        with connected_socket(context, zmq.DEALER, broker.address, key=other_key):
            wait_until(has_both, "both ends have reported it")
            count = len(lines)
            has_both()
        assert len(lines) == count
        server.contacts = Contacts({"broker": Contact(broker.address, is_up=True)}, {})
        assert notices[0].poll(0.0) == ["s1 can reach the broker now."]
    finally:
        notices[0].close()
        broker.stop()
        broker.join()
        zap.stop()
