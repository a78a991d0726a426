"""Commands change the session and the chat, and return values."""

import csv
import html
import json
import time
from datetime import UTC, datetime

import pytest

from coreto.client.cluster_state import SurveyedServer
from coreto.client.errors import ClientError, RefusedError, TimedOutError, UnreachableError, UnsupportedError
from coreto.client.inbox import ChannelChange
from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.execute import execute, unsent_warnings
from coreto.commands.session import Mode
from coreto.output.json_data import data_of
from coreto.output.render import render
from tests.commands.conftest import NOON


@pytest.fixture
def run(session):
    """Executes a line and returns what is shown."""

    def run(line):
        return "\n".join(render(execute(session, line)))

    return run


def arrived(session):
    """The texts that would be shown now."""
    return [spoken.message for spoken in session.take_received()]


def test_login_registers_the_user_and_subscribes_to_their_direct_messages(run, session, chat):
    assert run("/login ana") == "You are logged in as ana."
    assert run("/login ana") == "You are logged in as ana."
    assert chat.people == ["bia", "ana"]
    assert chat.topics == {"ana"}
    run("/login bia")
    assert (session.user, chat.topics) == ("bia", {"bia"})


@pytest.mark.parametrize("line", ["/publish geral oi", "/message bia oi", "oi", "/history @bia"])
def test_writing_needs_a_login(run, line):
    with pytest.raises(ChatError, match="/login"):
        run(line)


def test_text_is_refused_if_no_channel_is_open(run):
    run("/login ana")
    with pytest.raises(ChatError, match="/join"):
        run("oi")


def test_creating_an_existing_channel_is_not_an_error(run):
    assert "was created" in run("/channel nova")
    assert "already exists" in run("/channel nova")


def test_creating_a_channel_with_the_name_of_a_user_is_an_error(run, chat):
    chat.failure = RefusedError("There is a user of this name.", "refused", "name_is_user")
    with pytest.raises(RefusedError, match="There is already a user called 'bia'"):
        run("/channel bia")


@pytest.mark.parametrize("line", ["/channel @bia", '/channel "@bia"'])
def test_channel_name_that_begins_with_an_at_sign_is_refused(run, chat, line):
    with pytest.raises(ChatError, match="/join @bia"):
        run(line)
    assert "@bia" not in chat.rooms


def test_joining_a_channel_shows_its_last_messages_and_then_new_ones(run, session, chat):
    assert "nobody has written" in run("/join geral")
    chat.publish("bia", "geral", "oi")
    assert arrived(session) == ["oi"]
    assert "geral <bia> oi" in run("/join geral")
    assert arrived(session) == []


def test_joining_a_channel_that_does_not_exist_creates_it(run, session, chat):
    assert run("/join nova") == "You are in nova, a new channel."
    assert (session.open_conversation, session.known_names.joined, chat.topics) == ("nova", ("nova",), {"nova"})
    chat.publish("bia", "nova", "oi")
    assert arrived(session) == ["oi"]


def test_channel_that_cannot_be_created_is_neither_opened_nor_joined(run, session, chat, monkeypatch):
    def refuse(_channel, _user=""):
        raise RefusedError("No.", "refused", "channels_full")

    monkeypatch.setattr(chat, "create_channel", refuse)
    with pytest.raises(RefusedError):
        run("/join nowhere")
    assert (session.open_conversation, session.known_names.joined, chat.topics) == ("", (), set())


def test_join_command_with_the_name_of_a_user_opens_a_direct_chat(run, session, chat, monkeypatch):
    def refuse(_channel, _user=""):
        raise RefusedError("There is a user of this name.", "refused", "name_is_user")

    monkeypatch.setattr(chat, "create_channel", refuse)
    run("/login ana")
    assert run("/join bia") == "You are in @bia, where nobody has written yet."


def test_message_received_while_joining_is_shown_once(run, session, chat):
    chat.before_history = lambda: (chat.publish("bia", "geral", "in the history"), session.take_received())
    assert "in the history" in run("/join geral")
    chat.publish("bia", "geral", "after it")
    assert arrived(session) == ["after it"]


def test_message_published_between_reading_the_history_and_subscribing_is_not_lost(run, session, chat):
    chat.before_subscribe = lambda: (chat.publish("bia", "geral", "late"), session.take_received())
    run("/join geral")
    assert arrived(session) == ["late"]


def test_message_received_while_joining_again_is_shown_once(run, session, chat):
    run("/join geral")
    chat.before_subscribe = lambda: chat.publish("bia", "geral", "once")
    run("/join geral")
    assert arrived(session) == ["once"]


def test_direct_messages_still_arrive_after_a_channel_with_the_users_name_was_refused(run, session, chat, monkeypatch):
    def refuse(_channel, _user=""):
        raise RefusedError("No.", "refused", "channels_full")

    monkeypatch.setattr(chat, "create_channel", refuse)
    monkeypatch.setattr(chat, "users", list)  # or the name would open a direct chat
    run("/login ana")
    with pytest.raises(RefusedError):
        run("/join ana")
    chat.people.append("bia")
    chat.message("bia", "ana", "oi")
    assert arrived(session) == ["oi"]


def test_channel_can_be_joined_if_the_servers_keep_no_history(run, session, chat, message):
    chat.before_history = lambda: (_ for _ in ()).throw(UnsupportedError())
    run("/join geral")
    chat.deliver(message("geral", "bia", "oi", 1))
    assert arrived(session) == ["oi"]


def test_leaving_a_channel_returns_to_the_previous_one(run, session, chat):
    run("/channel nova")
    run("/join geral")
    run("/join nova")
    assert run("/leave") == "You left nova and are in geral."
    assert run("/leave geral") == "You left geral."
    assert (session.open_conversation, chat.topics) == ("", set())
    with pytest.raises(ChatError):
        run("/leave")
    with pytest.raises(ChatError, match="geral"):
        run("/leave geral")


def test_current_channel_stays_open_when_the_user_leaves_a_different_channel(run, session):
    run("/channel nova")
    run("/join geral")
    run("/join nova")
    run("/leave geral")
    assert session.open_conversation == "nova"


def test_own_message_is_confirmed_and_shown_once(run, session, chat):
    run("/login ana")
    run("/join geral")
    assert run("oi") == "Published in geral as message 1."
    assert run("/message ana note") == "Sent to ana."
    assert arrived(session) == []
    chat.publish("ana", "geral", "from another window")
    assert arrived(session) == ["from another window"]


def test_unconfirmed_messages_are_always_shown(run, session, chat, message):
    chat.publish("bia", "geral", "oi")
    run("/join geral")
    chat.deliver(message("geral", "bia", "forged?", 1, confirmed=False))
    chat.deliver(message("geral", "bia", "no number", 0, confirmed=False))
    assert [spoken.confirmed for spoken in session.take_received()] == [False, False]


def test_history_command_accepts_a_user_name_without_an_at_sign(run, chat):
    chat.people.append("João Pedro")
    for line in ("/login ana", "/message bia first", '/message "João Pedro" second'):
        run(line)
    assert "ana → bia first" in run("/history bia")
    assert "ana → João Pedro second" in run('/history "João Pedro" 5')
    with pytest.raises(UsageError, match="type /history @João Pedro"):
        run("/history João Pedro")
    with pytest.raises(RefusedError, match="no channel 'nobody'"):
        run("/history nobody")


def test_search_finds_a_direct_message_that_was_sent_from_a_channel(run):
    for line in ("/login ana", "/join geral", "/message bia exam tomorrow"):
        run(line)
    assert "ana → bia exam tomorrow" in run("/search exam")


def test_history_command_shows_a_channel_a_conversation_or_the_users_own_messages(run):
    run("/login ana")
    for text in ("one", "two", "three"):
        run(f"/publish geral {text}")
    run("/message bia hello")
    run("/message ana note")
    assert run("/history geral 2").splitlines()[2:] == run("/history geral").splitlines()[3:]
    assert "ana → bia hello" in run("/history @bia")
    assert "ana → ana note" in run("/history @ana")
    assert "hello" not in run("/history @ana")
    assert "no direct messages" in run("/history @caio")
    with pytest.raises(ChatError, match="@"):
        run("/history")
    run("/join geral")
    assert run("/history") == run("/history geral")


def test_history_command_reports_that_nobody_has_written_yet(run):
    assert run("/history geral") == "Nobody has written in geral yet."


def test_publication_is_confirmed_even_if_the_answer_has_no_message_number(run, chat, monkeypatch):
    run("/login ana")
    monkeypatch.setattr(chat, "publish", lambda *_: {"status": "OK"})
    assert run("/publish geral oi") == "Published in geral."


def test_users_and_channels_and_servers_can_be_listed(run):
    run("/join geral")
    assert run("/users") == "Users: 1\n  bia"
    assert run("/channels").splitlines()[-1].split() == ["geral", "yes", "0"]
    assert run("/servers").splitlines()[3].split() == [
        "s3",
        "alive",
        "3",
        "coordinator",
        "4",
        "9",
        "0",
        "tcp://127.0.0.1:5603",
    ]


def test_status_does_not_say_that_a_server_has_the_whole_log_while_it_lacks_entries(run, chat, monkeypatch):
    monkeypatch.setattr(chat, "_told", lambda: {"copies": [["s1", 0, 0.1], ["s2", 3, 0.1]]})
    first = run("/status").splitlines()[0]
    assert first.endswith("any one of them. The newest log entries are still being copied to s2.")


def test_status_shows_the_cluster_and_updates_the_status_line(run, session, chat, monkeypatch):
    assert run("/election") == "The coordinator is s3. To ask for an election, type /hold-election."
    assert session.cluster.coordinator == "s3"
    assert run("/status").splitlines()[0].endswith("All 3 have the whole log.")
    assert session.cluster.epoch == 4
    monkeypatch.setattr(chat, "election", lambda: {"election": "OK", "coordinator": ""})
    assert run("/election").startswith("The coordinator is s3."), "a server that is cut off has answered"
    chat.quorum = False
    assert "no coordinator" in run("/election")


def test_status_with_braces_in_a_key_is_shown_unchanged(run, chat, monkeypatch):
    monkeypatch.setattr(chat, "survey", lambda: [SurveyedServer("s1", 1, {"{evil}": {"a": 1}})])
    assert run("/status s1") == "Status of s1\n  {evil}  a=1"


def test_status_refresh_detects_an_outage_and_the_recovery(session, chat):
    chat.failure = UnreachableError("Nobody answers.")
    session.refresh()
    assert session.cluster.problem == "Nobody answers."
    chat.failure = None
    session.refresh()
    assert (session.cluster.problem, session.cluster.coordinator) == ("", "s3")


def test_recent_speakers_come_first_in_completion(run, session, chat):
    run("/login ana")
    run("/join geral")
    chat.publish("caio", "geral", "oi")
    chat.publish("bia", "geral", "oi")
    arrived(session)
    run("/users")
    assert session.known_names.users == ("bia", "caio", "ana")


def test_help_for_an_unknown_command_gives_an_error(run):
    with pytest.raises(ChatError, match="/xyzzy"):
        run("/help /xyzzy")


@pytest.mark.parametrize("farewell", ["/login carla", "/logout"])
def test_direct_messages_to_one_user_are_not_shown_to_the_next_user(run, session, chat, farewell):
    run("/login ana")
    chat.people.append("bia")
    chat.message("bia", "ana", "oi")
    assert arrived(session) == ["oi"]
    run(farewell)
    assert session.unread_counts.unread() == []


def test_logout_leaves_all_channels(run, session, chat):
    run("/login ana")
    run("/join geral")
    assert "no longer logged in as ana" in run("/logout")
    assert (session.user, session.open_conversation, session.known_names.joined, chat.topics) == ("", "", (), set())
    with pytest.raises(ChatError):
        run("/logout")


def test_direct_chat_can_be_opened_like_a_channel(run, session, chat):
    run("/login ana")
    assert "nobody has written" in run("/join @bia")
    run("oi, bia")
    chat.message("bia", "ana", "oi, ana")
    (heard,) = session.take_received()
    assert (heard.user, heard.direct, session.open_conversation) == ("bia", True, "@bia")
    shown = run("/join @bia")
    assert "ana → bia oi, bia" in shown
    assert "bia → ana oi, ana" in shown
    assert session.take_received() == []
    with pytest.raises(RefusedError, match="Did you mean bia"):
        run("/join @bai")


def test_next_user_does_not_inherit_conversations(run, session):
    run("/login ana")
    run("/join geral")
    run("/join @bia")
    run("/login caio")
    assert session.known_names.joined == ("geral",)


def test_messages_remain_unread_until_the_user_writes(run, session, chat):
    run("/login ana")
    run("/channel lab")
    run("/join lab")
    run("/join geral")
    chat.publish("bia", "lab", "one")
    arrived(session)
    run("/history lab")
    assert session.unread_counts.unread()[0].count == 1
    assert "unread messages" in run("/join lab")
    assert "unread messages" in run("/join lab"), "it was only looked at"
    run("answer")
    assert session.unread_counts.unread() == []
    assert "unread messages" not in run("/join lab")


def test_leaving_a_channel_marks_it_as_read(run, session, chat):
    run("/login ana")
    run("/channel lab")
    run("/join lab")
    chat.publish("bia", "lab", "one")
    arrived(session)
    run("/join geral")
    assert session.unread_counts.unread() == []


def test_join_without_an_argument_opens_a_conversation_with_unread_messages(run, session, chat):
    run("/login ana")
    run("/channel lab")
    run("/join lab")
    run("/join geral")
    with pytest.raises(ChatError, match="/join geral"):
        run("/join")
    chat.publish("bia", "lab", "one")
    chat.message("bia", "ana", "psst")
    arrived(session)
    assert [line.split() for line in run("/unread").splitlines()[2:]] == [["@bia", "1", "1"], ["lab", "1", "0"]]
    run("/join")
    assert session.open_conversation == "@bia"
    assert run("/read") == "Messages marked as read: 2."
    assert "0" in run("/unread").splitlines()[0]


def test_search_finds_messages_in_all_joined_conversations(run, session, chat):
    run("/login ana")
    run("/join geral")
    run("oi daqui")
    run("/join lab")
    run("oi dali")
    chat.publish("bia", "geral", "nada")
    lines = run("/search oi").splitlines()
    assert lines[0] == "Messages found in lab, geral: 2"


def test_forged_action_of_another_user_is_shown_as_plain_text(run, chat):
    run("/login ana")
    run("/join geral")
    run("/me acena")
    chat.publish("bia", "geral", "* ana sai")
    lines = run("/history").splitlines()
    assert lines[-2].endswith("geral * ana acena")
    assert lines[-1].endswith("geral <bia> * ana sai")


def test_creator_of_a_channel_can_set_its_topic(run, chat):
    run("/login ana")
    run("/join estudo")
    run("/topic prova na sexta")
    assert run("/topic") == "The topic of estudo is: prova na sexta"
    assert "estudo: prova na sexta" in run("/channels")
    run("/login bia")
    with pytest.raises(RefusedError):
        run("/topic outro")


@pytest.mark.parametrize(("answer", "is_kept"), [("yes", False), ("no", True), ("/users", True)])
def test_person_is_asked_before_a_channel_with_messages_is_deleted(run, session, chat, answer, is_kept):
    for line in ("/login ana", "/channel prova", "/join prova", "na sexta"):
        run(line)
    session.mode = Mode.LINE_MODE
    assert "Delete the channel prova for everybody?" in execute(session, "/delete prova").text
    assert "prova" in chat.rooms
    execute(session, answer)
    assert ("prova" in chat.rooms) is is_kept


def test_user_is_told_when_a_command_deferred_by_the_name_protection_prompt_is_dropped(run, session):
    run("/login ana")
    session.mode = Mode.LINE_MODE
    execute(session, "/invite terminal\n")  # as the plain prompt reads it
    execute(session, "/users\n")
    assert "/invite terminal was not run. You can type it again." in session.notices.take_news()


def test_default_channel_cannot_be_renamed_or_deleted(run, chat):
    run("/login ana")
    run("/join geral")
    run("/topic prova na sexta")
    count = len(chat.rooms["geral"])
    for line in ("/rename turma", "/delete geral"):
        with pytest.raises(RefusedError, match="The channel 'geral' belongs to everybody"):
            run(line)
    assert len(chat.rooms["geral"]) == count


def test_renamed_channel_stays_open_for_its_members(run, session, chat):
    run("/login ana")
    run("/join estudo")
    chat.change_channel("ana", "estudo", rename="prova")
    chat.publish("bia", "prova", "in between")
    run("still here")
    assert "in between" in [spoken.message for spoken in session.take_received()]
    assert session.open_conversation == "prova"
    assert chat.rooms["prova"][-1].message == "still here"
    run("/join estudo")
    assert session.open_conversation == "prova"


def test_renamed_channel_stays_joined_and_keeps_its_unread_count(run, session, chat, message):
    for line in ("/login ana", "/join estudo", "/join geral"):
        run(line)
    chat.arrived += [message("estudo", "bia", "before", 1, index=50), ChannelChange("estudo", "rename", "prova")]
    chat.arrived += [message("prova", "bia", "after", 2, index=52), ChannelChange("prova", "topic", "sexta")]
    assert [spoken.message for spoken in session.take_received()] == ["before", "after"]
    assert (session.known_names.joined, session.unread_counts.unread()[0].count) == (("geral", "prova"), 2)
    assert session.notices.take_news() == ["The channel estudo is now called prova.", "The topic of prova is: sexta"]


def test_late_news_of_a_rename_does_not_repeat_the_history_under_the_new_name(run, session, chat):
    run("/login ana")
    run("/join estudo")
    chat.change_channel("ana", "estudo", rename="prova")
    chat.publish("bia", "prova", "once")
    assert "<bia> once" in run("/join prova")
    chat.arrived += [ChannelChange("estudo", "rename", "prova"), chat.rooms["prova"][-1]]
    assert session.take_received() == []


def test_message_goes_to_the_renamed_channel_even_if_a_new_channel_takes_the_old_name(run, chat):
    run("/login ana")
    run("/join estudo")
    chat.change_channel("ana", "estudo", rename="prova")
    chat.create_channel("estudo")
    chat.arrived.append(ChannelChange("estudo", "rename", "prova"))
    run("oi")
    assert (len(chat.rooms["prova"]), len(chat.rooms["estudo"])) == (1, 0)


def test_deleting_the_current_channel_does_not_switch_to_another_one(run, session, chat):
    for line in ("/login ana", "/join geral", "/join estudo"):
        run(line)
    chat.arrived.append(ChannelChange("estudo", "remove"))
    session.take_received()
    assert (session.open_conversation, session.known_names.joined) == ("", ("geral",))
    assert session.notices.take_news()[0] == "The channel estudo was removed."


def test_search_says_if_it_shows_only_the_newest_matches(run, chat, message, monkeypatch):
    chat.rooms["geral"] = [
        message("geral", "bia", f"text {n} {'needle' if n % 7 == 0 else 'hay'}", n, index=n) for n in range(1, 101)
    ]
    run("/login ana")
    run("/join geral")
    lines = run("/search needle bia").splitlines()
    assert lines[0] == "Messages found in geral: 14"
    assert [line.split()[-2] for line in lines[2:]] == [str(n) for n in range(7, 101, 7)]
    assert run("/search nowhere") == "No message in geral contains these words."
    monkeypatch.setattr("coreto.commands.handlers.chat.SEARCH_RESULTS_MAX", 3)
    lines = run("/search needle").splitlines()
    assert lines[0].startswith("The newest 3 matches in geral.")
    assert [line.split()[-2] for line in lines[-3:]] == ["84", "91", "98"]


def test_export_that_fails_half_way_changes_no_file(run, chat, message, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 1)
    chat.rooms["geral"] = [message("geral", "bia", f"text {n}", n, index=n) for n in range(1, 6)]
    folder = tmp_path / "saved"
    folder.mkdir()
    run("/login ana")
    for _again in range(2):
        run(f"/export {folder}/a.txt geral")
    saved = {path.name: path.read_bytes() for path in folder.iterdir()}
    pages = iter(range(3))
    chat.before_history = lambda: next(pages) == 2 and chat.rooms.pop("geral")
    with pytest.raises(RefusedError):
        run(f"/export {folder}/a.txt geral")
    assert {path.name: path.read_bytes() for path in folder.iterdir()} == saved == {"a.txt": saved["a.txt"]}


def test_export_fetches_all_history_pages_however_many_there_are(run, chat, message, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 1)
    chat.rooms["geral"] = [message("geral", "bia", "text", n, index=n) for n in range(1, 4102)]
    run("/login ana")
    assert run(f"/export {tmp_path}/a.txt geral").startswith("Saved 4101 messages")
    assert len((tmp_path / "a.txt").read_text("utf-8").splitlines()) == 4101


def test_export_finishes_while_others_keep_writing(run, chat, message, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 1)
    room = chat.rooms["geral"] = [message("geral", "bia", "text", 1, index=1)]
    run("/login ana")
    chat.before_history = lambda: room.append(message("geral", "bia", "text", len(room) + 1, index=len(room) + 1))
    assert run(f"/export {tmp_path}/a.txt geral").startswith("Saved 2 messages")


def test_export_writes_every_message_once_and_never_overwrites_a_file(run, chat, message, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 10)
    chat.rooms["geral"] = [message("geral", "bia", f"text {n}\n\x1b[2J", n, index=n) for n in range(1, 36)]
    run("/login ana")
    text, data = tmp_path / "a.txt", tmp_path / "a.jsonl"
    assert run(f"/export {text} geral") == f"Saved 35 messages from geral to {text}. The format is plain text."
    assert "plain text, although the name ends in .xlsx" in run(f"/export {tmp_path / 'a.xlsx'} geral")
    run(f"/export {data} geral")
    lines = text.read_text("utf-8").splitlines()
    assert len(lines) == 35
    assert lines[34].endswith("bia: text 35␊␛[2J")
    moment = lines[34].removesuffix(" bia: text 35␊␛[2J")
    assert datetime.fromisoformat(moment) == datetime.fromtimestamp(NOON, UTC)
    assert [json.loads(line)["message"] for line in data.read_text("utf-8").splitlines()] == [
        f"text {n}\n\x1b[2J" for n in range(1, 36)
    ]
    text.write_text("my thesis", "utf-8")
    with pytest.raises(ChatError, match="cannot be written"):
        run(f"/export {text} geral")
    assert text.read_text("utf-8") == "my thesis"
    with pytest.raises(ChatError, match="cannot be written"):
        run(f"/export {tmp_path}/nowhere/a.txt geral")


def test_export_format_follows_the_file_extension(run, chat, message, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 2)
    texts = ['ação, "sim"', "=1+1", "<script>x</script> & y"]
    chat.rooms["geral"] = [message("geral", "bia", text, n, index=n) for n, text in enumerate(texts, 1)]
    run("/login ana")
    run(f"/export {tmp_path}/a.CSV geral")
    rows = list(csv.DictReader((tmp_path / "a.CSV").read_text("utf-8-sig").splitlines()))
    assert [(row["user"], row["message"]) for row in rows] == [("bia", texts[0]), ("bia", "'=1+1"), ("bia", texts[2])]
    run(f"/export {tmp_path}/a.html geral")
    page = (tmp_path / "a.html").read_text("utf-8")
    assert (page.startswith("<!doctype html>"), page.count("<p>"), "<script" in page) == (True, 3, False)
    assert all(text in html.unescape(page) for text in texts)


def test_exporting_one_message_uses_the_singular(run, chat, message, tmp_path):
    chat.rooms["geral"] = [message("geral", "bia", "oi", 1, index=1)]
    run("/login ana")
    assert run(f"/export {tmp_path}/a.txt geral").startswith("Saved one message from geral to")


def test_a_conversation_is_exported_page_by_page(run, chat, tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.commands.chat.history.HISTORY_ROWS_MAX", 2)
    run("/login ana")
    for number in range(5):
        run(f"/message bia text {number}")
    run(f"/export {tmp_path}/a.txt @bia")
    written = (tmp_path / "a.txt").read_text("utf-8").splitlines()
    assert [line[-1] for line in written] == ["0", "1", "2", "3", "4"]


def test_who_command_lists_recently_active_users(run, session, chat, message, monkeypatch):
    now = time.time()
    run("/login ana")
    run("/join geral")
    chat.deliver(message("geral", "bia", "oi", 1, time=now - 60))
    chat.deliver(message("geral", "caio", "oi", 2, time=now - 7200))
    chat.deliver(message("geral", "dora", "from the future", 3, time=now + 7200))
    chat.deliver(message("geral", "eva", "forged", 0, confirmed=False))
    arrived(session)
    assert [line.split()[0] for line in run("/who").splitlines()[2:]] == ["dora", "bia"]


def test_many_received_messages_are_processed_in_batches(run, session, chat, message):
    run("/join geral")
    chat.arrived = [message("geral", "bia", str(number), number, index=number) for number in range(1, 6)]
    assert [spoken.message for spoken in session.take_received(2)] == ["1", "2"]
    assert [spoken.message for spoken in session.take_received(2)] == ["3", "4"]
    assert arrived(session) == ["5"]


def test_log_command_lists_events_of_the_cluster(run, session, chat):
    assert "Nothing has happened" in run("/log")
    session.control = None
    session.refresh()
    chat.alive = ("s3",)
    session.refresh()
    assert "s2 is not responding: 1 of 3 servers are alive." in run("/log 5")


def test_top_command_compares_the_servers(run, chat, monkeypatch):
    monkeypatch.setattr("coreto.commands.handlers.cluster.MEASURE_SECONDS", 0.0)
    chat.alive = ("s1", "s3")
    heading, *rows = [line.split() for line in run("/top").splitlines()[1:]]
    assert heading[:4] == ["name", "rank", "role", "epoch"]
    assert [row[0] for row in rows] == ["s1", "s3", "s2"]
    assert rows[1][2] == "coordinator"
    assert "not answering" in " ".join(rows[2])


def test_show_command_changes_the_displayed_fields(run, session):
    run("/show lamport on")
    run("/show time off")
    assert (session.display_options.lamport, session.display_options.time) == (True, False)
    assert run("/show").splitlines()[1].split()[-1] == "no"
    assert "No longer" in run("/show lamport off")


@pytest.mark.parametrize(
    ("line", "answer"),
    [("join geral", "You are in geral"), ("ajuda", "/login USER"), ("Login ana", "You are logged in as ana.")],
)
def test_command_without_a_slash_is_executed_if_no_channel_is_open(run, line, answer):
    assert answer in run(line)


def test_text_is_refused_if_nobody_is_logged_in(run):
    with pytest.raises(ChatError, match="/login"):
        run("bom dia")


def test_similar_channel_is_suggested_for_a_misspelt_channel_name(run, session):
    session.remember(channels=["geral"])
    with pytest.raises(RefusedError, match="Did you mean geral"):
        run("/history gera")
    assert "If you meant geral, type /join geral." in run("/join gerla")


def test_unknown_channel_error_does_not_suggest_the_same_deleted_channel(run, session):
    session.remember(channels=["antigo"])
    with pytest.raises(RefusedError, match=r"type /channels to see all channels\.$"):
        run("/history antigo")


def test_recreating_a_deleted_channel_shows_no_did_you_mean_hint(run, session):
    session.remember(channels=["sala"])
    assert "If you meant" not in run("/join sala")


@pytest.mark.parametrize(
    ("code", "rule", "shown"),
    [
        ("refused", "channel_unknown", "There is no channel 'lab'"),
        ("no_quorum", "", "not a majority"),
        ("refused", "sender_unknown", 'The user "ana" is not known'),
        ("refused", "name_long", "em português"),
        ("refused", "a_rule_of_tomorrow", "em português"),
        ("", "", "em português"),
    ],
)
def test_refusal_is_in_the_users_language(run, chat, code, rule, shown):
    run("/login ana")
    chat.failure = RefusedError("em português", code, rule)
    with pytest.raises(RefusedError) as caught:
        run("/publish lab oi")
    assert shown in str(caught.value)
    assert (caught.value.code, caught.value.rule) == (code, rule)


def test_send_timeout_error_explains_that_the_message_may_still_appear(run, session, chat):
    session.mode = Mode.PAGE
    run("/login ana")
    run("/join geral")
    chat.failure = TimedOutError("Repeat the request with the same id.", "unknown")
    with pytest.raises(TimedOutError, match="it will appear here with a ✓") as raised:
        run("oi")
    assert raised.value.code == "unknown"


def test_host_quitting_lists_the_active_users_who_will_be_disconnected(run, session):
    session.is_host = True
    for line in ("/login ana", "/login caio", "/logout"):
        run(line)
    for user in ("ana", "caio"):
        session.active_users.record_message(user, time.time())
    assert run("/quit") == ""
    session.active_users.record_message("bia", time.time())
    assert run("/quit").startswith(
        "The cluster is stopping for everyone, including those who wrote in the last ten minutes: bia."
    )


def test_servers_and_status_commands_keep_backward_compatible_json_keys(session):
    row = data_of(execute(session, "/servers"))["rows"][1]
    assert (row["name"], row["coordinator"], row["part"]) == ("s3", True, "coordinator")
    status = data_of(execute(session, "/status"))
    assert (status["facts"]["coordinator"], len(status["rows"])) == ("s3", 3)


def test_learn_command_lists_lessons_first_and_accepts_old_aliases_for_the_tour(run):
    names = [line.split()[0] for line in run("/learn").splitlines()[2:]]
    assert (names[0], names[names.index("first-steps") - 1]) == ("first-chat", "own-client")
    assert run("/learn first-steps") == run("/tour") == run("/lab tour")


def test_renaming_another_channel_leaves_the_open_conversation_alone(run, session, chat):
    for line in ("/login ana", "/join estudo", "/join geral"):
        run(line)
    chat.arrived.append(ChannelChange("estudo", "rename", "prova"))
    session.take_received()
    assert "prova" in session.known_names.joined
    run("still here")
    assert (session.open_conversation, chat.rooms["geral"][-1].message) == ("geral", "still here")


def test_refused_retry_of_an_unanswered_message_is_not_called_unsent(session, chat):
    execute(session, "/login ana")
    execute(session, "/join geral")

    def warning_after(failure, text):
        chat.failure = failure
        with pytest.raises(ClientError) as caught:
            execute(session, text)
        return unsent_warnings(text, caught.value)

    no_quorum = RefusedError("No majority.", "no_quorum", "no_quorum")
    assert warning_after(TimedOutError("No reply.", "unknown"), "oi") == ["This message may not have been sent: oi"]
    assert warning_after(no_quorum, "oi") == ["This message may not have been sent: oi"]
    assert warning_after(no_quorum, "tchau") == ["Not sent: tchau"]
