"""What a prompt shows, counts as unread, and forgets at a logout."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from coreto.client.conversations import PlaceState
from coreto.client.errors import RefusedError, UnreachableError
from coreto.commands.chat import own_messages
from coreto.commands.chat.own_messages import REMEMBERED_MAX, Origin, OwnMessages
from coreto.commands.chat.read_position_sync import ReadPositionSync
from coreto.commands.chat.unread_counts import Unread, UnreadCounts, total_label
from coreto.commands.interpreter.execute import execute
from coreto.commands.names.protection import log_out_before_switch
from coreto.commands.session import ChatSession, Mode
from coreto.output.results import ChatMessage
from tests.commands.conftest import FakeChat, Message

OI = ChatMessage("geral", "ana", "oi", 0.0)


class Disk:
    """What this machine stores about users."""

    def __init__(self):
        self.users, self.code_by_user = [], {}
        self.codes = SimpleNamespace(keep=self._keep_code)

    def keep(self, user):
        self.users.append(user)

    def _keep_code(self, user, code, _cluster):
        self.code_by_user[user] = code


@pytest.fixture
def chat():
    return FakeChat(people=["ana", "bia", "caio"], rooms={"geral": [], "lab": []})


@pytest.fixture
def ana(chat):
    """She has joined lab, and is in geral."""
    session = ChatSession(chat, Mode.TERMINAL)
    session.opens_conversations = True
    for line in ("/login ana", "/join lab", "/join geral"):
        execute(session, line)
    session.notices.take_news()
    return session


def shown(session):
    return [message.message for message in session.take_received()]


def unread(counts):
    return [(one.place, one.count, one.mentions) for one in counts.unread()]


# Arrivals.


def test_arrivals_are_shown_if_in_view_or_for_the_user_and_counted_once(ana, chat):
    for channel, text in [("geral", "here"), ("lab", "elsewhere"), ("lab", "oi @ana")]:
        chat.publish("bia", channel, text)
    chat.publish("ana", "lab", "from my phone, @ana")
    chat.message("bia", "ana", "direct, @ana")
    chat.arrived += [*chat.arrived, Message("left", "bia", "@ana", index=99)]
    messages = ana.take_received()
    assert [(one.message, one.mention, one.is_own) for one in messages] == [
        ("here", False, False),
        ("oi @ana", True, False),
        ("direct, @ana", False, False),
    ]
    assert list(ana.shown_messages) == messages
    assert sorted(unread(ana.unread_counts)) == [("@bia", 1, 1), ("geral", 1, 0), ("lab", 2, 1)]
    assert ana.unread_counts.unstored_positions("lab")["lab"] == chat.rooms["lab"][-1].index
    assert (ana.arrivals._last_seqs["lab"], ana.arrivals._last_seqs["@bia"]) == (3, 1)


def test_message_without_a_log_index_or_a_tick_is_never_taken_for_a_repeat(ana, chat):
    stored = Message("geral", "bia", "stored", index=50, seq=7)
    unconfirmed = replace(stored, user="ana", message="forged", confirmed=False, seq=0)
    chat.arrived += [stored, unconfirmed, replace(stored, message="old", index=0, seq=0)]
    chat.arrived += [Message("ana", "caio", "first", direct=True, index=1)]
    assert [(one.message, one.confirmed) for one in ana.take_received()] == [
        ("stored", True),
        ("forged", False),
        ("old", True),
        ("first", True),
    ]
    assert (ana.arrivals._last_seqs["geral"], ana.arrivals._last_seqs["@caio"]) == (7, 0)
    assert ("geral", 3, 0) in unread(ana.unread_counts)


def test_arrivals_wait_for_the_history_and_skip_ignored_users(ana, chat):
    ana.ignored = ("caio",)
    chat.publish("caio", "geral", "ignored")
    chat.message("bia", "ana", "direct")
    for entering in ("@bia", "ana"):
        ana.arrivals.entering = entering
        assert shown(ana) == []
    ana.arrivals.entering = ""
    assert (shown(ana), unread(ana.unread_counts)) == (["direct"], [("@bia", 1, 1)])


def test_own_message_is_shown_once_with_its_delivered_timestamp(ana, chat, monkeypatch):
    chat.publish("bia", "geral", "before")
    execute(ana, "/publish lab one")
    assert [(one.message, one.is_own) for one in ana.take_received()] == [("before", False), ("one", True)]
    assert (ana.last_sent.message, ana.last_sent.clock) == ("one", 7)
    monkeypatch.setattr(own_messages, "ARRIVAL_TIMEOUT", 0.0)
    execute(ana, "two")
    late = chat.arrivals()
    assert shown(ana) == ["two"]
    chat.arrived += late
    assert (shown(ana), ana.last_sent.clock) == ([], 0)
    ana.own_messages.begin("lab", "unanswered")
    ana.own_messages.abandon(unknown=True)
    chat.publish("ana", "lab", "unanswered")
    assert shown(ana) == ["unanswered"]


def test_direct_messages_from_another_device_are_fetched_once(ana, chat):
    fetch = ana.arrivals.fetch_own_direct_messages
    chat.message("ana", "bia", "old")
    execute(ana, "/join @bia")
    execute(ana, "typed here")
    chat.message("bia", "ana", "reply")
    chat.message("ana", "caio", "another chat")
    chat.message("ana", "bia", "from the phone")
    ana.own_messages.begin("bia", "on its way")
    fetch()
    assert shown(ana) == ["reply"]
    ana.own_messages.abandon(unknown=True)
    chat.message("ana", "bia", "on its way")
    for _sync in range(3):
        fetch()
    messages = ana.take_received()
    assert [(one.conversation, one.message, one.direct) for one in messages] == [
        ("bia", "from the phone", True),
        ("bia", "on its way", True),
    ]
    assert list(ana.shown_messages)[-2:] == messages
    assert ana.own_messages.recognise("bia", 99, "on its way") is Origin.OTHER_PROMPT


@pytest.mark.parametrize("old_messages", [0, 2])
def test_direct_chat_that_was_never_printed_shows_only_later_messages(old_messages, ana, chat):
    for _number in range(old_messages):
        chat.message("ana", "bia", "old")
    ana.open_conversation = "@bia"
    ana.arrivals.fetch_own_direct_messages()
    chat.message("ana", "bia", "new")
    ana.arrivals.fetch_own_direct_messages()
    assert shown(ana) == ["new"]


def test_next_users_old_direct_messages_are_not_shown_as_new(ana, chat):
    execute(ana, "/join @bia")
    chat.mark_place("caio", "@bia", joined=True)
    chat.message("caio", "bia", "old")
    for line in ("/login caio", "/leave geral"):
        execute(ana, line)
    ana.arrivals.fetch_own_direct_messages()
    chat.message("caio", "bia", "new")
    ana.arrivals.fetch_own_direct_messages()
    assert shown(ana) == ["new"]


@pytest.mark.parametrize(
    "change",
    [
        lambda session: setattr(session, "user", "caio"),
        lambda session: setattr(session.arrivals, "entering", "@bia"),
        lambda session: session.arrivals.begin("@bia", index=99),
    ],
)
def test_fetched_direct_messages_are_dropped_if_the_prompt_has_moved_on(change, ana, chat):
    execute(ana, "/join @bia")
    chat.message("ana", "bia", "secret")
    chat.before_history = lambda: change(ana)
    ana.arrivals.fetch_own_direct_messages()
    assert shown(ana) == []


@pytest.mark.parametrize(("conversation", "is_person"), [("geral", True), ("@ana", True), ("@bia", False)])
def test_only_a_persons_chat_with_somebody_else_is_fetched(conversation, is_person, ana, chat):
    ana.open_conversation = conversation
    if not is_person:
        ana.read_sync.end()
    chat.before_history = lambda: pytest.fail("it has asked the servers")
    ana.arrivals.fetch_own_direct_messages()


def test_own_messages_forget_what_has_ended():
    mine = OwnMessages()
    assert not mine.is_sending
    mine.begin("geral", "oi")
    assert [mine.recognise("geral", seq, "oi") for seq in (1, 2)] == [Origin.THIS_PROMPT, Origin.OTHER_PROMPT]
    mine.end("geral", None, OI, follows=True)
    assert not mine.is_sending
    mine.end("geral", 3, OI, follows=True)
    assert mine.overdue() == []
    mine.begin("geral", "oi")
    mine.abandon(unknown=False)
    assert not mine.is_sending
    for seq in range(REMEMBERED_MAX):
        mine.end("lab", seq, OI, follows=False)
    assert [mine.recognise("lab", 0, "oi") for _ in range(2)] == [Origin.ALREADY_SHOWN, Origin.OTHER_PROMPT]


def test_own_message_is_overdue_exactly_at_its_deadline(monkeypatch):
    mine = OwnMessages()
    monkeypatch.setattr(own_messages.time, "monotonic", lambda: 10.0)
    mine.end("geral", 3, OI, follows=True)
    monkeypatch.setattr(own_messages.time, "monotonic", lambda: 10.0 + own_messages.ARRIVAL_TIMEOUT)
    assert mine.overdue() == [OI]


# Unread counts.


def test_unread_counts_continue_from_the_servers_count():
    counts = UnreadCounts()
    assert (counts.is_partial, counts.read_position("lab")) == (False, None)
    assert counts.update(PlaceState("lab", True, 5, 9, 3, 1, partial=True), 10)
    for index, is_counted in [(10, True), (12, True), (11, False), (0, True)]:
        counts.on_message("lab", index, counts=is_counted, mention=index == 12)
    assert (counts.unread(), counts.read_position("lab")) == ([Unread("lab", 5, 2, is_lower_bound=True)], 5)
    assert (total_label(counts.unread()), counts.unread()[0].label, total_label([Unread("a", 2, 0)])) == (
        "5+",
        "5+",
        "2",
    )
    assert not counts.update(PlaceState("lab", True, 5, 9, 0, 0), 11)
    assert (counts.unstored_positions(""), counts.unstored_positions("lab")) == ({}, {"lab": 12})
    counts.mark_read("lab")
    assert (counts.unread(), counts.read_position("lab")) == ([], 12)
    assert counts.update(PlaceState("lab", True, 5, 9, 4, 0), 12)  # counted from before the reading
    counts.on_message("lab", 13, counts=True, mention=False)
    assert (counts.unread(), counts.unstored_positions("")) == ([Unread("lab", 1, 0)], {"lab": 12})
    counts.mark_stored({"left": 1, "lab": 12})
    counts.mark_stored({"lab": 3})
    assert counts.unstored_positions("") == {}
    assert counts.update(PlaceState("lab", True, 12, 9, 0, 0, partial=True), 20)
    assert counts.unread() == [Unread("lab", 0, 0, True)]
    counts.mark_read("lab")
    assert counts.read_position("lab") == 20


def test_unread_counts_follow_visits_renames_and_logouts():
    counts = UnreadCounts()
    for place in ("lab", "@bia", "left"):
        counts.on_message(place, 4, counts=True, mention=place == "@bia")
    assert counts.unstored_positions("") == {}
    counts.mark_read("new")
    assert counts.update(PlaceState("fresh", True, 0, 1, 1, 0), 1)
    counts.on_shown("lab", 3)
    counts.on_shown("lab", 9)
    counts.on_shown("seen", 2)
    for _twice in range(2):
        counts.forget("left")
        counts.rename("lab", "sala")
    assert unread(counts) == [("@bia", 1, 1), ("fresh", 1, 0), ("sala", 1, 0)]
    assert counts.direct_chats() == ["@bia"]
    counts.mark_all_read(7)
    assert counts.unstored_positions("") == {"sala": 4, "seen": 2, "": 7}
    assert counts.unstored_positions("sala")["sala"] == 9
    counts.is_partial = True
    counts.clear()
    assert (counts.unread(), counts.is_partial) == ([], False)


def test_read_position_and_join_that_a_rename_overtook_are_sent_under_the_new_name():
    class Servers:
        def mark_place(self, _user, place, *, read, joined):
            if place == "lab":
                raise RefusedError("No such channel.", "refused", "channel_unknown")
            stored.append((place, read, joined))

        def places(self, _user, **_query):
            return state

    stored, counts, state = [], UnreadCounts(), SimpleNamespace(index=1, places=())
    sync = ReadPositionSync(counts)
    sync.begin("ana", state)
    counts.on_shown("lab", 7)
    sync.synchronize(Servers(), "lab", ("lab",), ())
    counts.rename("lab", "sala")
    sync.rename("lab", "sala")
    sync.synchronize(Servers(), "sala", ("sala",), ())
    assert stored == [("sala", 7, True)]


# Closing, leaving and logging out.


def test_closing_or_leaving_a_conversation_marks_only_what_was_shown_as_read(ana, chat):
    for channel in ("geral", "lab"):
        chat.publish("bia", channel, "oi")
    ana.take_received()
    execute(ana, "/join geral")
    assert len(ana.unread_counts.unread()) == 2
    ana.close_conversation()
    ana.close_conversation()
    assert (ana.open_conversation, ana.closed_conversation) == ("", "geral")
    assert unread(ana.unread_counts) == [("lab", 1, 0)]
    ana.forget("lab")
    assert (ana.known_names.joined, ana.unread_counts.unread()) == (("geral",), [])
    execute(ana, "/join lab")
    assert (ana.known_names.joined, ana.closed_conversation) == (("lab", "geral"), "")
    ana.forget("lab")
    assert (ana.open_conversation, ana.closed_conversation) == ("", "lab")
    ana.forget("geral")
    ana.open_latest_conversation()
    assert (ana.open_conversation, ana.closed_conversation) == ("", "")


def test_logout_leaves_nothing_of_the_user(ana, chat):
    erasures = []
    execute(ana, "/message caio secret")
    chat.message("bia", "ana", "secret")
    chat.publish("bia", "geral", "public")
    ana.arrivals._backlog.extend(chat.arrivals())
    ana.arrivals._process(2)  # as after a channel change: they wait to be shown
    ana.own_messages.end("ana", 9, OI, follows=True)
    ana.notices.add("secret")
    ana.memory, ana.on_logout, ana.ignored, ana.asks_name = Disk(), erasures.append, ("caio",), False
    ana.unconfirmed_text = ana.closed_conversation = "secret"
    ana.question, ana.is_destination_in_doubt = "secret", True
    ana.forget_user()
    assert (ana.user, ana.shown_conversation, ana.unconfirmed_text) == ("", "", "")
    assert (ana.question, ana.ignored, ana.last_sent, list(ana.shown_messages)) == (None, (), None, [])
    assert (chat.topics, ana.unread_counts.unread(), ana.notices.take_news(), erasures) == (set(), [], [], [True])
    assert (shown(ana), ana.known_names.users) == (["public"], tuple(sorted(ana.known_names.users)))
    assert ana.own_messages.recognise("ana", 9, "oi") is Origin.OTHER_PROMPT
    assert (ana.asks_name, ana.is_destination_in_doubt, ana.memory.users[-1].logged_out) == (True, False, True)


def test_logout_in_line_mode_or_a_script_does_not_stop_asking_for_a_name(chat):
    script = ChatSession(chat)
    script.asks_name, script.ignored = True, ("caio",)
    script.forget_user()
    assert (script.asks_name, script.ignored) == (True, ("caio",))


@pytest.mark.parametrize("reason", ["", "own code", "other name", "private message", "no answer"])
def test_next_login_erases_the_screen_if_it_may_have_private_text(reason, ana, chat):
    erasures = []
    ana.on_logout, ana.memory = erasures.append, Disk()
    ana.shown_messages.append(ChatMessage("bia", "ana", "oi", 0.0, private=reason == "private message"))
    chat.protected_names = lambda: ["bia"] if reason == "other name" else []
    if reason == "own code":
        chat.protect("ana")
    if reason == "no answer":
        chat.protected_names, chat.failure = chat.users, UnreachableError("Nobody answers.", "silence")
    log_out_before_switch(ana, "caio")
    assert (ana.user, erasures, chat.codes.of("ana")) == ("", [bool(reason)], "")
    assert ana.memory.code_by_user == ({"ana": ""} if reason == "own code" else {})


@pytest.mark.parametrize(("user", "is_person"), [("ana", True), ("", True), ("bia", False)])
def test_first_login_a_repeated_one_or_a_scripts_logs_nobody_out(user, is_person, ana):
    ana.user, ana.opens_conversations = user, is_person
    log_out_before_switch(ana, "ana")
    assert ana.open_conversation == "geral"
