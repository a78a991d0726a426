"""An inbox delivers every message once and in order (replication.md §8, "Publication")."""

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.core.client.fetch import LATEST, Fetch, HistoryRequest, Lanes
from coreto.core.client.fetch_schedule import FETCH_PACE, FETCH_TIMEOUT, POLL_INTERVAL, PROXY_RECONNECT_SECONDS
from coreto.core.client.inbox import ChannelChange, Inbox
from coreto.core.settings import DEFAULTS
from coreto.wire.publication import HistoryPage, Publication

BEGAN, NOW = 99.0, 100.0


def item(seq, topic="geral"):
    return Publication(topic, False, "ana", str(seq), seq, seq + 10, str(seq), 0.0, 0)


def items(*seqs):
    return [item(seq) for seq in seqs]


@pytest.fixture
def inbox():
    """Follows `geral`, which is empty."""
    made = Inbox(DEFAULTS)
    made.follow("geral", direct=False, after=0)
    answer(made, now=BEGAN)
    return made


def receive_publications(inbox, *seqs):
    for seq in seqs:
        inbox.on_publication(item(seq))


def answer(inbox, *seqs, more=False, now=NOW):
    """Answer the request that is due with these messages; return after which message it asked."""
    (request,) = inbox.due_requests(now)
    inbox.on_reply(request, HistoryPage(tuple(items(*seqs)), more), now)
    return request.fetches[0].after


def earlier_request(fetch):
    lanes = Lanes()
    return HistoryRequest(1, (fetch,), BEGAN, False, lanes.urgent, lanes)


def shown(inbox):
    return [publication.seq for publication in inbox.take()]


def test_published_message_is_delivered_only_if_it_is_also_in_the_history(inbox):
    receive_publications(inbox, 1)
    assert shown(inbox) == []
    assert answer(inbox, 1) == 0
    assert shown(inbox) == [1]


def test_stored_message_is_delivered_instead_of_a_forged_publication_with_the_same_number(inbox):
    """protocol.md §3: XSUB is open to anybody."""
    forged = Publication("geral", False, "ana", "forged", 1, 11, "1", 0.0, 0)
    inbox.on_publication(forged)
    levels = []
    for moment in range(4):
        for request in inbox.due_requests(NOW + moment):
            levels.append(request.query().get("level"))
            inbox.on_reply(request, HistoryPage(()), NOW + moment)
    assert levels == [None, "linear"], "a follower may lag, but the coordinator has every true message"
    receive_publications(inbox, 1)
    answer(inbox, 1, now=NOW + 4)
    assert [publication.message for publication in inbox.take()] == ["1"]


def test_no_messages_are_fetched_after_a_repeated_publication(inbox):
    receive_publications(inbox, 1)
    answer(inbox, 1)
    receive_publications(inbox, 1, 1)
    assert inbox.due_requests(NOW + 1) == []


def test_frequent_messages_are_fetched_together(inbox):
    receive_publications(inbox, 1)
    answer(inbox, 1)
    receive_publications(inbox, 2, 3, 4)
    assert inbox.due_requests(NOW) == []
    assert inbox.deadline() == NOW + FETCH_PACE
    answer(inbox, 2, 3, 4, now=NOW + FETCH_PACE)
    assert shown(inbox) == [1, 2, 3, 4]


def test_fetches_for_all_topics_share_one_limit(inbox):
    inbox.follow("redes", direct=False, after=0)
    inbox.due_requests(NOW)
    receive_publications(inbox, 1)
    answer(inbox, 1)
    receive_publications(inbox, 2)
    assert inbox.deadline() == NOW + 2 * FETCH_PACE


def test_unanswered_fetch_is_repeated(inbox):
    receive_publications(inbox, 3, 4, 5)
    assert len(inbox.due_requests(NOW)) == 1
    assert inbox.due_requests(NOW + FETCH_TIMEOUT - 0.1) == []
    assert len(inbox.due_requests(NOW + FETCH_TIMEOUT)) == 1


def test_long_history_is_fetched_page_by_page(inbox):
    receive_publications(inbox, 5)
    assert answer(inbox, 1, 2, more=True) == 0
    assert answer(inbox, 3, 4, 5) == 2
    assert shown(inbox) == [1, 2, 3, 4, 5]


def test_latest_messages_are_fetched_after_some_time_without_publications(inbox):
    """Scenario S26: the last message of a burst may be lost, and no later one shows the gap."""
    assert inbox.deadline() == BEGAN + DEFAULTS.tail_poll
    assert answer(inbox, 1, now=BEGAN + DEFAULTS.tail_poll) == 0
    assert shown(inbox) == [1]


def test_inbox_ignores_topics_that_match_a_subscription_only_by_prefix(inbox):
    """SUB matches prefixes: `ana` also receives `anabela`."""
    inbox.on_publication(item(1, "geral-2"))
    assert inbox.due_requests(NOW) == []
    assert inbox.take() == []


def test_publication_without_a_number_is_delivered_immediately(inbox):
    receive_publications(inbox, 0, 0)
    assert shown(inbox) == [0, 0]
    assert inbox.due_requests(NOW) == []


def test_newly_subscribed_topic_delivers_only_later_messages():
    inbox = Inbox(DEFAULTS)
    inbox.follow("geral", direct=False)
    receive_publications(inbox, 8)
    assert answer(inbox, 7) == LATEST
    assert inbox.take() == []
    assert answer(inbox, 8, now=NOW + FETCH_PACE) == 7
    assert shown(inbox) == [8]


def test_newly_subscribed_empty_topic_delivers_its_first_message():
    inbox = Inbox(DEFAULTS)
    inbox.follow("geral", direct=False)
    answer(inbox)
    receive_publications(inbox, 1)
    answer(inbox, 1, now=NOW + 1)
    assert shown(inbox) == [1]


def test_messages_of_an_unsubscribed_topic_are_not_delivered(inbox):
    inbox.leave("geral")
    inbox.leave("geral")
    receive_publications(inbox, 1)
    inbox.on_reply(earlier_request(Fetch("geral", False, 0)), HistoryPage(tuple(items(1))), NOW)
    assert inbox.take() == []
    assert inbox.deadline() == float("inf")


class Channel:
    """The channel `geral` on a server. Every message and every change takes one log index."""

    def __init__(self):
        self.index = 10
        self.create()

    def create(self):
        self.index += 1
        self.created, self.messages = self.index, []

    def publish(self, text):
        self.index += 1
        seq = len(self.messages) + 1
        self.messages.append(Publication("geral", False, "ana", text, seq, self.index, text, 0.0, 0))
        return self.messages[-1]

    def answer(self, inbox, now=NOW):
        """Answer all fetches until there are no more, and return the delivered texts."""
        while requests := inbox.due_requests(now):
            for request in requests:
                (fetch,) = request.fetches
                after = fetch.after if fetch.after != LATEST else len(self.messages) - 1
                page = HistoryPage(tuple(self.messages[max(after, 0) :]), False, self.index, self.created)
                inbox.on_reply(request, page, now)
        return [publication.message for publication in inbox.take()]


@pytest.mark.parametrize("heard", [True, False], ids=["with publications", "without publications"])
def test_all_messages_are_delivered_after_a_channel_was_deleted_and_created_again(heard):
    channel, inbox = Channel(), Inbox(DEFAULTS)
    for number in range(3):
        channel.publish(f"old {number}")
    inbox.follow("geral", direct=False)
    assert channel.answer(inbox, BEGAN) == []
    channel.create()
    texts = [f"new {number}" for number in range(5)]
    for text in texts:
        message = channel.publish(text)
        if heard:
            inbox.on_publication(message)
    assert channel.answer(inbox, NOW + DEFAULTS.tail_poll) == texts
    inbox.on_publication(channel.publish("last"))
    assert channel.answer(inbox, NOW + 20) == ["last"]


def test_old_messages_are_not_repeated_if_another_channel_takes_the_name():
    channel, inbox = Channel(), Inbox(DEFAULTS)
    inbox.follow("geral", direct=False)
    other = Channel()
    other.publish("written elsewhere")
    channel.index = 20
    assert channel.answer(inbox, BEGAN) == []
    other.created, other.index = 5, 30
    inbox.on_publication(other.publish("after the renaming"))
    assert other.answer(inbox, NOW) == ["after the renaming"]


def test_reply_from_before_the_channel_was_created_again_is_ignored():
    channel, inbox = Channel(), Inbox(DEFAULTS)
    inbox.follow("geral", direct=False, after=0)
    channel.publish("old")
    assert channel.answer(inbox) == ["old"]
    late = HistoryPage(tuple(channel.messages), False, channel.index, channel.created)
    channel.create()
    inbox.on_publication(channel.publish("new"))
    assert channel.answer(inbox, NOW + 1) == ["new"]
    inbox.on_reply(earlier_request(Fetch("geral", False, 0)), late, NOW + 1)
    assert channel.answer(inbox, NOW + 1) == []


steps = st.lists(
    st.one_of(
        st.tuples(st.just("publish"), st.integers(1, 4)),
        st.tuples(st.just("deliver"), st.integers(0, 10**6)),
        st.tuples(st.just("repeat"), st.integers(0, 10**6)),
        st.tuples(st.just("lose"), st.integers(0, 10**6)),
        st.tuples(st.just("answer"), st.integers(0, 4)),
        st.tuples(st.just("wait"), st.floats(0.0, 3.0)),
    ),
    max_size=60,
)


@given(steps, st.integers(1, 3))
def test_every_message_is_delivered_once_and_in_order_despite_loss_and_repetition(given_steps, page):
    """I10: a subscriber that backfills sees seq 1..n without gap or repeat."""
    inbox = Inbox(DEFAULTS)
    inbox.follow("geral", direct=False, after=0)
    on_the_way: list[int] = []
    seen: list[int] = []
    stored, now = 0, NOW
    asked = inbox.due_requests(now)

    def give(lag):
        request = asked.pop(0)
        known = range(request.fetches[0].after + 1, stored - lag + 1)
        part = items(*known)[:page]
        inbox.on_reply(request, HistoryPage(tuple(part), len(part) < len(known)), now)

    for step, value in given_steps:
        if step == "publish":
            on_the_way += range(stored + 1, stored + int(value) + 1)
            stored += int(value)
        elif step == "deliver" and on_the_way:
            receive_publications(inbox, on_the_way.pop(int(value) % len(on_the_way)))
        elif step == "repeat" and on_the_way:
            receive_publications(inbox, on_the_way[int(value) % len(on_the_way)])
        elif step == "lose" and on_the_way:
            on_the_way.pop(int(value) % len(on_the_way))
        elif step == "answer" and asked:
            give(int(value))
        elif step == "wait":
            now += value
        asked += inbox.due_requests(now)
        seen += shown(inbox)
        assert seen == list(range(1, len(seen) + 1))
    for _ in range(stored + 10):
        now = max(now, inbox.deadline())
        asked += inbox.due_requests(now)
        while asked:
            give(0)
            asked += inbox.due_requests(now)
    assert seen + shown(inbox) == list(range(1, stored + 1))


class Names:
    """An inbox that follows the channels `a` and `b`, and servers on which these get other names."""

    def __init__(self):
        self.inbox, self.now = Inbox(DEFAULTS), NOW
        self.names = {1: "a", 2: "b"}
        self.texts = {1: [], 2: []}
        self.about = ""
        for name in "ab":
            self.inbox.follow(name, direct=False, after=0)
        assert self.settle() == []

    def settle(self):
        """Answer the fetches of a few polls; return what the inbox shows."""
        for _poll in range(4):
            self.now += DEFAULTS.tail_poll
            for request in self.inbox.due_requests(self.now):
                self._answer(request)
        return [x if isinstance(x, ChannelChange) else (x.topic, x.message) for x in self.inbox.take()]

    def _answer(self, request):
        (fetch,) = request.fetches
        created = fetch.created or next((at for at, name in self.names.items() if name == fetch.topic), 0)
        if created:
            name = self.names[created]
            texts = enumerate(self.texts[created][fetch.after :], fetch.after + 1)
            rows = tuple(Publication(fetch.topic, False, "ana", text, seq, 10 + seq, "", 0.0, 0) for seq, text in texts)
            renamed = name if name != fetch.topic else ""
            self.inbox.on_reply(request, HistoryPage(rows, False, 0, created, self.about, renamed, not name), self.now)


@pytest.mark.parametrize(
    ("names", "changes"),
    [
        ("cb", [("a", "rename", "c")]),
        ("bc", [("b", "rename", "c"), ("a", "rename", "b")]),
        (["b", ""], [("b", "remove"), ("a", "rename", "b")]),
        ("ba", []),
    ],
)
def test_subscription_follows_its_channel_through_renames(names, changes):
    servers = Names()
    servers.names = dict(enumerate(names, 1))
    servers.texts[1].append("oi")
    assert servers.settle() == [*(ChannelChange(*change) for change in changes), (names[0], "oi")]


def test_channel_topic_change_is_delivered_once():
    servers = Names()
    servers.about = "sexta"
    assert servers.settle() == [ChannelChange(name, "topic", "sexta") for name in "ab"]


# Without the proxy.


def test_history_is_polled_often_until_the_servers_reconnect_to_the_proxy(inbox):
    inbox.on_proxy(BEGAN, is_up=False)
    assert inbox.deadline() == BEGAN + POLL_INTERVAL
    answer(inbox, 1, 2, now=NOW + 0.1)
    assert (shown(inbox), inbox.deadline()) == ([1, 2], NOW + POLL_INTERVAL)
    inbox.on_proxy(NOW + 0.2, is_up=True)
    asked = []
    while (now := inbox.deadline()) < NOW + DEFAULTS.tail_poll:
        answer(inbox, now=now)
        asked.append(now)
    assert PROXY_RECONNECT_SECONDS <= asked[-1] - (NOW + 0.2) <= PROXY_RECONNECT_SECONDS + POLL_INTERVAL


def test_first_connection_to_the_proxy_causes_no_extra_fetches(inbox):
    inbox.on_proxy(BEGAN, is_up=True)
    assert inbox.deadline() == BEGAN + DEFAULTS.tail_poll


def test_unanswered_fetch_is_repeated_at_a_new_endpoint_at_once(inbox):
    receive_publications(inbox, 1)
    assert inbox.due_requests(NOW)
    inbox.on_reconnected(NOW + 0.1)
    answer(inbox, 1, now=NOW + 0.1)
    assert shown(inbox) == [1]


def test_first_fetch_is_repeated_as_soon_as_there_is_an_endpoint():
    inbox = Inbox(DEFAULTS)
    inbox.follow("geral", direct=False, after=0)
    (lost,) = inbox.due_requests(NOW)
    inbox.on_reconnected(NOW + 0.1)
    (repeated,) = inbox.due_requests(NOW + 0.1)
    assert repeated.fetches == lost.fetches == (Fetch("geral", False, 0),)


@pytest.mark.parametrize(
    ("fetch", "created", "delivered"),
    [
        (Fetch("geral", direct=False, after=0, created=5), 5, [1, 2]),
        (Fetch("geral", direct=False, after=0, created=8), 8, []),
        (Fetch("geral", direct=True, after=0), 5, []),
        (Fetch("geral", direct=False, after=LATEST), 5, []),
    ],
    ids=["same channel", "same name", "direct messages", "only the latest"],
)
def test_inbox_uses_a_shared_history_page_only_if_it_continues_the_same_channel(fetch, created, delivered):
    inbox = Inbox(DEFAULTS)
    inbox.follow("geral", direct=False, after=0)
    inbox.on_reply(*inbox.due_requests(BEGAN), HistoryPage((), index=6, created=5), BEGAN)
    inbox.on_shared_reply(earlier_request(fetch), HistoryPage(tuple(items(1, 2)), index=12, created=created))
    assert [message.seq for message in inbox.take()] == delivered


def test_message_in_one_channel_does_not_reschedule_the_others(monkeypatch, inbox):
    inbox.follow("sala", direct=False, after=0)
    answer(inbox, now=BEGAN)
    inbox.deadline()
    examined, urgent_at = set(), inbox.schedule._urgent_at
    monkeypatch.setattr(
        inbox.schedule, "_urgent_at", lambda lanes, topics: examined.add(topics[0].name) or urgent_at(lanes, topics)
    )
    receive_publications(inbox, 1)
    answer(inbox, 1)
    inbox.deadline()
    assert examined == {"geral"}


@pytest.mark.parametrize("seed", range(10))
def test_remembered_due_times_equal_fresh_ones_after_any_input(seed):
    chance, inbox, now, unanswered = random.Random(seed), Inbox(DEFAULTS), NOW, []
    for name in "abc":
        inbox.follow(name, direct=False)
    for index in range(1, 500):
        now += chance.choice([0.01, 0.1, 0.4])
        page = HistoryPage((), more=chance.random() < 0.2, index=index - chance.randrange(3))
        match chance.choice(["send", "send", "hint", "reply", "reply", "failure", "proxy", "reconnect"]):
            case "send":
                unanswered += inbox.due_requests(now)
            case "hint":
                inbox.on_hint(chance.choice("abc"), index)
            case "reply" if unanswered:
                inbox.on_reply(unanswered.pop(chance.choice([0, -1])), page, now)
            case "failure" if unanswered:
                inbox.on_failure(unanswered.pop(), retry_at=now + 1)
            case "proxy":
                inbox.on_proxy(now, is_up=chance.random() < 0.8)
            case "reconnect":
                inbox.on_reconnected(now)
        remembered = due_times(inbox)
        inbox.schedule._forget_due_times()
        assert due_times(inbox) == remembered


def due_times(inbox):
    inbox.deadline()
    return [topic.lanes.due_at for topic in inbox._topics.values()]
