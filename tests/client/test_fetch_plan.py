"""Which fetches a subscription sends, in virtual time and against a model of the servers."""

import math
import random

import pytest

from coreto.client.fetch_plan import REMOTE_STALENESS, Call, FetchPlan, SubscriptionState
from coreto.client.topic_reader import Cursor
from coreto.core.broker.rate_limit import BURST, CLIENT_RATE
from coreto.wire.limits import HISTORY_ROWS_MAX
from coreto.wire.publication import HistoryPage, Publication
from tests.support.coarse_clock import STEP

NEVER = -math.inf


class Scene:
    """A plan, and servers that know `others` or, like the manual's small server, do not."""

    def __init__(self, channel_count, *, is_local=False, knows_others=True):
        self.history = {f"c{number}": [] for number in range(channel_count)}
        cursors = [Cursor(name, False, 0, 1) for name in self.history]
        self.state = SubscriptionState(cursors, "", 0, reads_others=knows_others)
        self.plan = FetchPlan(self.state, is_local=is_local)
        self.knows_others = knows_others
        self.index = 1

    def store(self, number, *, is_announced=True):
        self.index += 1
        messages = self.history[f"c{number}"]
        messages.append(Publication(f"c{number}", False, "ana", "oi", len(messages) + 1, self.index, "", 0.0, 0))
        if is_announced:
            self.plan.readers[number].on_hint(self.index, self.state.fetch_count)

    def send(self, now, tail_poll_at=NEVER, poll=None):
        return list(self.plan.due_fetches(now, tail_poll_at, poll))

    def reply_to(self, fetch):
        pages, room = [], HISTORY_ROWS_MAX
        for position in fetch.positions if self.knows_others else fetch.positions[:1]:
            news = self.history[position.topic][position.after :]
            page = HistoryPage(tuple(news[:room]), len(news) > room, self.index, position.created)
            pages.append(page if news or not pages else None)
            room -= len(page.messages)
        return fetch, pages[0], pages[1:] if self.knows_others else None

    def exchange(self, now, tail_poll_at=NEVER, poll=None):
        fetches = self.send(now, tail_poll_at, poll)
        for fetch in fetches:
            self.plan.on_reply(*self.reply_to(fetch))
        return len(fetches)

    def call(self, now):
        return Call(now, self.state.fetch_count)


@pytest.mark.parametrize("is_local", [True, False])
@pytest.mark.parametrize("channel_count", [1, 100])
def test_one_fetch_covers_all_subscribed_channels(channel_count, is_local):
    scene = Scene(channel_count, is_local=is_local)
    poll = scene.call(0.0)
    assert (scene.exchange(0.0, poll=poll), scene.plan.is_complete(poll)) == (1, True)
    for number in range(channel_count):
        scene.store(number)
    assert (scene.exchange(0.0), len(scene.state.unread), scene.exchange(9.0)) == (1, channel_count, 0)


@pytest.mark.parametrize("knows_others", [True, False])
def test_newly_published_message_is_fetched_while_a_periodic_fetch_is_pending(knows_others):
    scene = Scene(100, knows_others=knows_others)
    assert len(scene.send(0.0, tail_poll_at=0.0)) == 1
    scene.store(77)
    assert scene.exchange(0.0, tail_poll_at=0.0) == 1
    assert [message.topic for message in scene.state.unread] == ["c77"]


def test_poll_on_a_local_cluster_always_fetches_again():
    scene = Scene(1, is_local=True)
    scene.exchange(0.0, poll=scene.call(0.0))
    scene.store(0, is_announced=False)
    poll = scene.call(0.0)
    assert not scene.plan.is_complete(poll)
    scene.exchange(0.0, poll=poll)
    assert len(scene.state.unread) == 1


def test_poll_on_a_remote_cluster_reuses_a_very_recent_fetch():
    scene = Scene(100)
    scene.exchange(0.0, tail_poll_at=0.0)
    assert scene.plan.is_complete(scene.call(REMOTE_STALENESS))
    assert not scene.plan.is_complete(scene.call(0.1 - STEP))


def test_polling_a_server_that_ignores_others_takes_one_request_if_its_log_is_unchanged():
    scene = Scene(100, is_local=True, knows_others=False)
    counts = []
    for _poll in range(2):
        poll = scene.call(0.0)
        counts.append(sum(scene.exchange(0.0, poll=poll) for _turn in range(200)))
    assert counts == [100, 1]


def test_forged_sequence_number_causes_only_one_extra_fetch():
    scene = Scene(1)
    scene.plan.readers[0].on_hint(10**9, 0)
    assert [scene.exchange(now) for now in (0.0, 1.0)] == [1, 0]


def test_backlog_in_one_channel_does_not_block_another():
    scene = Scene(2, is_local=True)
    for _number in range(5 * HISTORY_ROWS_MAX):
        scene.store(0)
    scene.exchange(0.0)
    scene.state.unread.clear()
    scene.store(1)
    scene.exchange(0.0)
    assert scene.state.unread[0].topic == "c1"


@pytest.mark.parametrize("seed", range(12))
def test_every_message_arrives_once_and_in_order_within_the_rate_limit(seed):
    """Hints are lost, replies fail and overtake each other, and servers of both versions answer."""
    chance = random.Random(seed)
    is_local, share_of_new_servers = seed % 2 == 0, (0, 0.5, 1)[seed % 3]
    scene = Scene(chance.choice([1, 7, 30]), is_local=is_local, knows_others=share_of_new_servers > 0)
    received = {name: [] for name in scene.history}
    replies, tokens, poll, stored_before_poll = [], BURST, scene.call(0.0), 0
    for step in range(5000):
        now = step * 0.004 // STEP * STEP
        is_stormy = step < 2500
        if is_stormy and chance.random() < 0.2:
            scene.store(chance.randrange(len(received)), is_announced=chance.random() < 0.8)
        scene.knows_others = chance.random() < share_of_new_servers
        if replies and chance.random() < 0.4:
            reply = replies.pop(chance.randrange(len(replies)))
            if is_stormy and chance.random() < 0.05:
                scene.plan.on_failure(reply[0])
            else:
                scene.plan.on_reply(*reply)
        fetches = scene.send(now, now // 1, poll)
        replies += map(scene.reply_to, fetches)
        tokens = min(BURST, tokens + 0.004 * CLIENT_RATE) - len(fetches)
        assert is_local or tokens >= 0
        while scene.state.unread:
            message = scene.state.unread.popleft()
            received[message.topic].append(message)
        if scene.plan.is_complete(poll):
            if is_local:
                assert all(
                    message.index > stored_before_poll
                    for name, messages in scene.history.items()
                    for message in messages[len(received[name]) :][:1]
                )
            poll, stored_before_poll = scene.call(now), scene.index
    assert received == scene.history
