"""Lists and counts equal those of a simple model, or say that they are partial, on both sides of each limit."""

import random
from collections import defaultdict

import pytest

from coreto.client.paging import Pager
from coreto.core.chat import activity, conversations, reads
from coreto.core.chat.chat import Chat
from coreto.core.chat.conversations import NEW_CHAT_MESSAGES_MAX, PEERS_MAX, SKIPPED_MAX
from coreto.core.chat.reads import AFFECTED_MAX, answer_read, decision_details
from coreto.core.consensus.log import ReplicatedLog
from coreto.texts import Catalogue
from coreto.wire.envelope import read
from coreto.wire.limits import ACTIVE_MAX, HISTORY_ROWS_MAX, IGNORED_MAX, PLACES_MAX, UNREAD_MAX
from coreto.wire.log import ChannelCommand, Entry, Epoch, ModerateCommand, PlaceCommand, SourcedCommand
from tests.core.chat.applying import Log
from tests.support.machines import config_of, request

READER = "u150"
"""In the middle of the sorted names, so that it is on both sides of the pairs in the table `conversations`."""


def around(limit):
    return pytest.mark.parametrize("size", [limit - 1, limit, limit + 1])


class School(Log):
    """A chat with a log, read through the client's pager, beside a model that has no limits."""

    def __init__(self, users=300):
        self.now = 1000.0
        self.log = None
        super().__init__()
        self.pager = Pager(self.ask, "here")
        self.messages = defaultdict(list)
        self.read = defaultdict(int)
        self.joined = set()
        self.last_writes = {}
        self.others = [name for number in range(users) if (name := f"u{number:03}") != READER]
        for user in (READER, *self.others):
            self.write(SourcedCommand, "login", user)

    def apply(self, body):
        self.log = self.log or ReplicatedLog(self.disk, config_of("a"))
        entry = Entry(1, self.now, body)
        self.log.append(Epoch(1, "a"), [entry])
        assert self.chat.apply(self.chat.applied + 1, entry).code == "ok"

    def write(self, command, kind, user, target="", text="", **fields):
        self.apply(command(kind, self.key(), "", user, target, text, **fields))
        self.last_writes.pop(user, None)
        self.last_writes[user] = self.now

    def ask(self, service, query):
        self.save()
        reply = answer_read(read(request(service, **query)), self.chat, self.log, None, Catalogue("en"))
        return reply | {"index": self.chat.applied}

    def restart(self):
        self.save()
        self.chat = Chat(self.tables)

    def join_new(self, channel):
        self.write(ChannelCommand, "channel", READER, channel, uses_ids=True)
        self.write(PlaceCommand, "place", READER, channel, joined=True, uses_ids=True)
        self.joined.add(channel)

    def mark_read(self, place, index):
        self.write(PlaceCommand, "place", READER, place, read=index, uses_ids=True)
        self.read[place] = max(self.read[place], index)

    def post(self, user, place, count=1, text="oi"):
        """`place` is the conversation as the reader sees it."""
        for _ in range(count):
            if place.startswith("@"):
                self.write(SourcedCommand, "message", user, place[1:] if user == READER else READER, text)
            else:
                self.write(SourcedCommand, "publish", user, place, text)
            self.messages[place].append((self.chat.applied, user, text))

    def compare(self, ignored=()):
        """Check the reader's overview against the model, and return it."""
        state = self.pager.places({"user": READER, "ignored": list(ignored)}, with_omitted=True)
        rows = {row.place: row for row in state.places}
        assert {name for name, row in rows.items() if row.joined} == self.joined
        for place in rows.keys() | self.messages.keys():
            start = max(self.read[""], self.read[place])
            unread = [
                text for index, user, text in self.messages[place] if index > start and user not in (READER, *ignored)
            ]
            if place not in rows:
                assert not unread, place
            elif rows[place].partial:
                assert rows[place].unread <= len(unread)
            else:
                counted = unread[-UNREAD_MAX:]
                mentions = sum(place.startswith("@") or READER in text for text in counted)
                assert (rows[place].unread, rows[place].mentions) == (len(counted), mentions), place
                assert rows[place].is_lower_bound == (len(unread) >= UNREAD_MAX)
        active = [user for user, time in reversed(self.last_writes.items()) if user != READER and time > self.now - 600]
        listed = [row.user for row in state.active]
        assert listed == (active[: len(listed)] if state.active_partial else active)
        return state


@pytest.mark.parametrize("seed", range(3))
def test_conversation_list_matches_a_model_under_random_activity_by_300_users(seed):
    chance = random.Random(seed)
    school = School()
    channels = [f"c{number}" for number in range(PLACES_MAX - 1 + seed)]
    for channel in channels:
        school.join_new(channel)
    for step in range(1, 901):
        school.now += chance.uniform(0, 3)
        user = chance.choice(school.others)
        place = chance.choice([f"@{user}", chance.choice(channels)])
        (count,) = chance.choices([1, 3, UNREAD_MAX - 1, UNREAD_MAX, UNREAD_MAX + 1], [50, 25, 1, 1, 1])
        school.post(chance.choice([user, user, user, READER]), place, count, chance.choice(["oi", f"oi {READER}"]))
        if chance.random() < 0.2:
            school.mark_read(place, school.chat.applied - chance.randrange(3))
        if step == 400:
            school.mark_read("", school.chat.applied // 2)
        if step % 300 == 0:
            state = school.compare(ignored=chance.sample(school.others, 10))
            assert not state.partial
            assert not state.active_partial
    assert school.pager.names("users") == sorted([READER, *school.others])
    assert school.pager.names("channels") == sorted(channels)


@around(UNREAD_MAX)
def test_unread_conversation_stays_listed_after_many_newer_messages_in_another(size):
    school = School()
    school.post("u001", "@u001")
    school.post("u299", "@u299", size)
    school.mark_read("@u299", school.chat.applied)
    assert [row.place for row in school.compare().places if row.unread] == ["@u001"]


@around(PEERS_MAX)
def test_every_sender_is_listed_however_many_users_there_are(size):
    school = School(size)
    for user in reversed(school.others):
        school.post(user, f"@{user}")
    assert len(school.compare().places) == size - 1
    assert ("peers_after" in school.ask("places", {"user": READER})) == (size > PEERS_MAX)


@around(NEW_CHAT_MESSAGES_MAX // UNREAD_MAX)
def test_conversation_list_is_paginated_when_unopened_chats_have_many_messages(size):
    school = School()
    for user in school.others[:size]:
        school.post(user, f"@{user}", UNREAD_MAX)
    assert len(school.compare().places) == size
    assert ("omitted" in school.ask("places", {"user": READER})) == (size * UNREAD_MAX > NEW_CHAT_MESSAGES_MAX)


@around(SKIPPED_MAX + UNREAD_MAX - 1)
@pytest.mark.parametrize(("place", "flooder"), [("geral", "u002"), ("@u001", READER)])
def test_conversation_stays_listed_after_a_flood_of_own_or_ignored_messages(size, place, flooder):
    school = School()
    school.join_new("geral")
    school.post("u001", place)
    school.post(flooder, place, size)
    assert school.compare(ignored=["u002"]).partial == (size >= SKIPPED_MAX + UNREAD_MAX)


@around(IGNORED_MAX)
def test_conversation_list_omits_ignored_users_and_is_marked_partial_if_there_are_too_many(size):
    school = School()
    for user in school.others:
        school.post(user, f"@{user}")
    state = school.compare(ignored=school.others[:size])
    assert len(state.places) == len(school.others) - size
    assert state.partial == (size > IGNORED_MAX)


@around(PLACES_MAX)
def test_requested_conversations_that_do_not_fit_in_the_reply_are_listed_as_omitted(size):
    school = School()
    names = [f"@{user}" for user in school.others[:size]]
    for name in names:
        school.post(name[1:], name)
    reply = school.ask("places", {"user": READER, "only": names})
    assert [row["place"] for row in reply["places"]] + reply.get("omitted", []) == names


@around(5)
def test_conversation_list_is_marked_partial_if_there_are_too_many_read_positions(size, monkeypatch):
    monkeypatch.setattr(conversations, "READ_POSITIONS_MAX", 5)
    school = School()
    for number in range(size):
        school.join_new(f"c{number}")
    assert ("partial" in school.ask("places", {"user": READER})) == (size > 5)


@around(ACTIVE_MAX)
def test_active_user_list_is_truncated_and_marked_partial_above_its_limit(size):
    state = School(size + 1).compare()
    assert (len(state.active), state.active_partial) == (min(size, ACTIVE_MAX), size > ACTIVE_MAX)


@around(300)
def test_active_user_list_is_marked_partial_until_evicted_entries_would_have_expired(size, monkeypatch):
    monkeypatch.setattr(activity, "REMEMBERED_MAX", 300)
    school = School(size)
    assert school.compare().active_partial == (size > 300)
    school.now += 601
    school.post(school.others[-1], f"@{school.others[-1]}")
    assert not school.compare().active_partial


@pytest.mark.parametrize(("flood", "partial_answers"), [(520, [False, False]), (2000, [True, False])])
def test_server_rebuilds_the_active_user_list_after_a_message_flood_and_a_restart(flood, partial_answers):
    school = School()
    school.post("u001", "@u001", flood)
    assert not school.compare().active_partial
    school.restart()
    school.post("u002", "@u002")
    assert [school.compare().active_partial for _ in partial_answers] == partial_answers


@around(HISTORY_ROWS_MAX)
def test_history_is_paged(size):
    school = School()
    school.join_new("geral")
    school.post("u001", "geral", size)
    assert [row.seq for row in school.pager.history({"channel": "geral"}, 1000)] == list(range(1, size + 1))


@around(100)
def test_channel_list_is_marked_partial_if_a_topic_does_not_fit(size, monkeypatch):
    monkeypatch.setattr(reads, "LIST_BYTES_MAX", 100)
    school = School()
    school.join_new("geral")
    school.write(ChannelCommand, "change_channel", READER, "geral", "x" * size, change="topic")
    assert ("partial" if size > 100 else "topics") in school.ask("channels", {})
    assert school.pager.names("users") == sorted([READER, *school.others])


@around(AFFECTED_MAX)
def test_mute_reply_reports_how_many_affected_users_and_channels_were_left_out(size):
    school = School()
    for user in (READER, *school.others[:size]):
        school.write(SourcedCommand, "login", user, machine="10.0.0.7")
    for number in range(size):
        school.join_new(f"c{number}")
    details = decision_details(ModerateCommand("moderate", school.key(), target=READER, action="mute"), 0, school.chat)
    for key in ("affected", "channels"):
        assert len(details[key]) + details.get(f"more_{key}", 0) == size
