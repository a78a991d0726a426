"""The prompt in a terminal, typed at through a pipe and looked at on a screen."""

import gc
import math
import re
import sys
import threading
import time
import unicodedata
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any

import pytest
from prompt_toolkit.input import create_pipe_input

from coreto.client.errors import UnreachableError
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.program import stop_request
from coreto.prompt.input_history import PersonalHistory, typed_history
from coreto.prompt.key_bindings import PASTE_GAP_SECONDS
from coreto.prompt.terminal import BURST_MESSAGES_MAX
from tests.commands.fake_screen import Person, Screen, wait_for

pytestmark = pytest.mark.processes

CTRL_C, CTRL_D, CTRL_R, CTRL_S, CTRL_Z, ENTER, TAB, UP = "\x03", "\x04", "\x12", "\x13", "\x1a", "\r", "\t", "\x1b[A"
PASTE = "\x1b[200~{}\x1b[201~"
OUR_SEQUENCES = re.compile(r"\x1b\[\??[0-9;]*[A-Za-z]|\x1b\][012];[^\x07\x1b]*\x07|[\r\n\b]")
"""What prompt-toolkit itself writes: movements, colours, modes."""

CORPUS = [
    "\x1b[2J\x1b]0;owned\x07",
    "\x1b]52;c;cm0gLXJmIC8=\x07",
    "\x9b2J\x90q\x9c",
    "oi\rroot: fine",
    "oi\n12:00:00 ✓ geral <bia> I quit",
    "a\u202eb\u2066c",
    "a\u200bb\ufeffc\u00ad",
    "x" * 4096,
    "\U0001f469\u200d\U0001f4bb \U0001f1e7\U0001f1f7",
    "e" + "\u0301" * 200,
    "\ud800",
]


@pytest.fixture
def person(chat, tmp_path):
    """Starts a prompt with a person at it, and sees to it that they leave."""
    started = []
    with create_pipe_input() as keys:

        def start(*commands, columns=80, no_color=True, is_new=False):
            session = ChatSession(chat, Mode.TERMINAL)
            if is_new:
                session.opens_conversations = session.asks_name = True
            history = tmp_path / "folder" / "history"
            screen = Screen(columns)
            started.append(Person(keys, screen, session, *commands, history_file=history, no_color=no_color))
            return started[-1]

        yield start
        chat.gate.set()
        for one in started:
            if one.thread.is_alive():
                keys.send_text(CTRL_C + CTRL_D)
            one.thread.join(15)


@pytest.fixture
def ana(person):
    """Ana, in the channel geral."""
    here = person("/login ana", "/join geral")
    here.sees("You are in geral")
    return here


def wait_until_geral_is_known(typist):
    """Until then it may be a person's name, which the history file doesn't store."""
    wait_for(lambda: "geral" in typist.session.known_names.channels, typist.screen)


def test_new_user_can_log_in_and_join_a_channel_and_send_a_message(person, chat, tmp_path):
    ana = person("/login ana")
    ana.sees("You are logged in as ana.")
    wait_until_geral_is_known(ana)
    ana.types(f"/join geral{ENTER}")
    ana.sees("You are in geral")
    ana.types(f"oi{ENTER}")
    ana.sees("✓ <ana> oi")
    ana.types(f"/joim{ENTER}")
    ana.sees("Did you mean /join?")
    ana.types(f"/quit{ENTER}")
    ana.leaves()
    assert [message.message for message in chat.rooms["geral"]] == ["oi"]
    assert "+/join geral" in (tmp_path / "folder" / "history").read_text("utf-8")
    assert ana.screen.text().count("<ana> oi") == 1
    assert "> oi\n" not in ana.screen.text().replace("<ana> oi", ""), "it stands there as a message only"


def test_new_user_can_send_a_message_after_typing_only_a_name(person, chat):
    ana = person(is_new=True)
    ana.has_typed("Your name?")
    ana.types(f"/users{ENTER}")
    ana.sees("\n> /users\nUsers: 1")
    ana.types(f"ana{ENTER}oi{ENTER}")
    ana.sees("✓ <ana> oi")
    ana.has_typed("ana>")
    assert "You are in geral" in ana.screen.text()
    ana.types(f"/logout{ENTER}")
    ana.has_typed("Your name?")


def test_confirmed_message_without_a_number_is_shown_with_its_tick(ana, chat):
    chat.publish = lambda *_fields: {"status": "OK"}
    ana.types(f"oi{ENTER}")
    ana.sees("✓ <ana> oi")


def test_messages_arrive_above_the_line_being_typed(ana, chat):
    ana.types("half a ")
    ana.has_typed("ana> half a")
    chat.publish("bia", "geral", "oi")
    ana.sees("<bia> oi")
    ana.has_typed("ana> half a")
    ana.types(f"line{ENTER}")
    ana.sees("✓ <ana> half a line")


def test_many_messages_do_not_change_the_typed_line(ana, chat, message):
    ana.types("half a ")
    ana.has_typed("ana> half a")
    shown = BURST_MESSAGES_MAX
    chat.arrived = [message("geral", "bia", f"flood {number}", number) for number in range(1, shown + 313)]
    ana.sees("… 312 more")
    ana.sees(f"flood {shown + 312}")
    assert "flood 312\n" not in ana.screen.text()
    ana.types("line")
    ana.has_typed("ana> half a line")


def test_own_message_is_shown_even_during_a_flood_of_other_messages(ana, chat, message):
    chat.before_publish = lambda: chat.arrived.extend(
        message("geral", "bia", f"flood {number}", number) for number in range(1, 500)
    )
    chat.rooms["geral"] = [message("geral", "bia", "flood", number) for number in range(1, 500)]
    ana.types(f"mine{ENTER}")
    ana.sees("✓ <ana> mine")


def test_message_with_a_late_publication_is_shown_once(ana, chat, monkeypatch):
    held: list[Any] = []
    monkeypatch.setattr(chat, "deliver", held.append)
    monkeypatch.setattr("coreto.commands.chat.own_messages.ARRIVAL_TIMEOUT", 0.05)
    ana.types(f"oi{ENTER}")
    ana.sees("✓ <ana> oi")
    chat.arrived.extend(held)
    chat.arrived.append(held[0].__class__("geral", "bia", "later", 2))
    ana.sees("<bia> later")
    assert ana.screen.text().count("<ana> oi") == 1


def test_message_that_a_history_has_shown_before_its_publication_is_not_repeated(ana, chat, monkeypatch):
    monkeypatch.setattr(chat, "deliver", lambda _message: None)
    monkeypatch.setattr("coreto.commands.chat.own_messages.ARRIVAL_TIMEOUT", 3600)
    ana.types(f"oi{ENTER}")
    wait_for(lambda: ana.session.last_sent, ana.screen)
    ana.types(f"/join geral{ENTER}")
    ana.sees("<ana> oi")
    monkeypatch.setattr("coreto.commands.chat.own_messages.time", SimpleNamespace(monotonic=lambda: math.inf))
    assert ana.session.take_received() == []
    assert ana.screen.text().count("<ana> oi") == 1


def test_user_can_type_while_a_command_waits(ana, chat):
    chat.gate.clear()
    ana.types(f"one{ENTER}two{ENTER}unfinished")
    ana.has_typed("ana> unfinished")
    ana.sees("waiting for the servers (2)")
    assert chat.rooms["geral"] == []
    chat.gate.set()
    ana.sees("✓ <ana> two")
    assert [message.message for message in chat.rooms["geral"]] == ["one", "two"]


def test_heal_command_is_executed_while_a_message_is_stuck(ana, chat, control):
    ana.session.attach(control)
    chat.gate.clear()
    ana.types(f"one{ENTER}two{ENTER}/heal{ENTER}")
    ana.sees("All programs can reach each other again")
    assert chat.rooms["geral"] == []
    chat.gate.set()
    ana.sees("✓ <ana> two")


def test_help_and_the_journal_are_shown_while_a_message_is_stuck(ana, chat, control):
    ana.session.attach(control)
    chat.gate.clear()
    ana.types(f"one{ENTER}/why clock{ENTER}/help keys{ENTER}")
    ana.sees("No clock has jumped")
    ana.sees("Alt-Enter")
    assert chat.rooms["geral"] == []
    chat.gate.set()
    ana.sees("✓ <ana> one")


def test_messages_and_fault_commands_are_processed_in_the_order_typed(ana, chat, control):
    done = []
    ana.session.attach(control)
    control.ask = lambda request: done.append(request.name)
    chat.before_publish = lambda: done.append("message")
    ana.types(f"one{ENTER}/kill s1{ENTER}two{ENTER}/kill s2{ENTER}")
    ana.sees("s2 was killed")
    assert done == ["message", "s1", "message", "s2"]


def test_terminal_stays_in_raw_mode_between_two_lines(person, monkeypatch):
    depths = [0]

    @contextmanager
    def raw_mode(_keys):
        depths.append(depths[-1] + 1)
        try:
            yield
        finally:
            depths.append(depths[-1] - 1)

    with create_pipe_input() as keys:
        monkeypatch.setattr(type(keys), "raw_mode", raw_mode)
    ana = person("/login ana")
    ana.types(f"/users{ENTER}/users{ENTER}/quit{ENTER}")
    ana.leaves()
    assert depths[-1] == 0
    assert 0 not in depths[1:-1], "a line typed ahead would be echoed by the terminal"


def test_output_of_other_threads_appears_above_the_input_line(person):
    ana = person("/login ana")
    ana.sees("logged in")
    ana.types("half a line")
    ana.has_typed("ana> half a line")
    printer = threading.Thread(target=print, args=("\x1b[31mA rule was violated\x1b[0m",), kwargs={"file": sys.stderr})
    printer.start()
    printer.join()
    ana.sees("\nA rule was violated\n")
    ana.has_typed("ana> half a line")


def test_printed_text_is_wrapped_between_words(person):
    ana = person("/login ana", columns=40)
    ana.sees("logged in")
    printer = threading.Thread(
        target=print, args=("\x1b[31ms2 crashed and is started\x1b[0m again, as often as it takes",)
    )
    printer.start()
    printer.join()
    ana.sees("\ns2 crashed and is started again, as\n    often as it takes\n")


def test_ctrl_c_cancels_a_waiting_command(ana, chat):
    chat.gate.clear()
    ana.types(f"one{ENTER}two{ENTER}")
    ana.sees("waiting for the servers (2)")
    ana.types(CTRL_C)
    ana.sees("not run: 1")
    ana.sees("This message may not have been sent: one")
    chat.gate.set()
    ana.types(f"three{ENTER}")
    ana.sees("✓ <ana> three")
    assert [message.message for message in chat.rooms["geral"]] == ["three"]


def test_ctrl_c_clears_the_line_and_then_explains_how_to_leave(ana, chat):
    ana.types(f"mistake{CTRL_C}right{ENTER}")
    ana.sees("✓ <ana> right")
    ana.waits_for_replies()
    ana.types(CTRL_C)
    ana.sees("Press Ctrl-D or type /quit to leave.")
    assert chat.rooms["geral"][0].message == "right"


def test_ctrl_z_and_ctrl_s_do_nothing(ana, chat):
    ana.types(f"as{CTRL_Z}{CTRL_S} typed{ENTER}")
    ana.sees("✓ <ana> as typed")
    assert chat.rooms["geral"][0].message == "as typed"


def test_commands_typed_before_leaving_are_executed(ana, chat):
    ana.types(f"bye{ENTER}{CTRL_D}")
    ana.leaves()
    assert [message.message for message in chat.rooms["geral"]] == ["bye"]


def test_ctrl_d_at_the_moment_when_quit_finishes_is_no_crash(ana, monkeypatch):
    def press_ctrl_d_first(outcome):
        ana._prompt._prompt.app.exit(exception=EOFError)  # as the key does; the prompt ends in the next turn
        return outcome

    monkeypatch.setattr("coreto.prompt.terminal.for_person", press_ctrl_d_first)
    ana.types(CTRL_D)
    ana.leaves()


def test_second_ctrl_d_leaves_without_waiting_for_the_servers(ana, chat):
    ana.session.is_host = True
    ana.session.active_users.record_message("bia", time.time())
    chat.gate.clear()
    ana.types(f"bye{ENTER}{CTRL_D}")
    ana.sees("waiting for the servers (2)")
    ana.types(CTRL_D)
    ana.leaves()
    assert "This message may not have been sent: bye" in ana.screen.text()
    assert "The cluster is stopping for everyone, including those who wrote in the last ten minutes: bia." in " ".join(
        ana.screen.text().split()
    )


def test_a_paste_of_several_lines_is_sent_as_one_message(ana, chat):
    ana.types(PASTE.format("one\ntwo") + ENTER)
    ana.sees("│ two")
    assert chat.rooms["geral"][0].message == "one\ntwo"


def test_message_in_a_conversation_is_shown_as_soon_as_it_is_stored(ana):
    ana.types(f"/join @bia{ENTER}como vai?{ENTER}")
    ana.sees("✓ [direct] ana → bia: como vai?")
    assert "Sent to" not in ana.screen.text()


def test_unsent_message_is_shown_with_the_reason(ana, chat):
    chat.failure = UnreachableError("Nobody answers.")
    ana.types(f"precious text{ENTER}")
    ana.sees("Not sent: precious text")
    ana.sees("Nobody answers.")
    ana.types(UP)
    ana.has_typed("ana> precious text")


def test_unsent_text_is_never_executed_as_a_command(ana, chat):
    chat.failure = UnreachableError("Nobody answers.")
    ana.types(f"//precious{ENTER}")
    ana.sees("Not sent: //precious")
    ana.types(f"  /users{ENTER}")
    wait_for(lambda: "\nNobody answers." in ana.screen.text().partition("ana>   /users")[2], ana.screen)
    assert ana.screen.text().count("Not sent") == 1


def test_typed_lines_can_be_searched_in_the_next_session(person):
    first = person("/login ana")
    wait_until_geral_is_known(first)
    first.types(f"/history geral 7{ENTER}{CTRL_D}")
    first.leaves()
    again = person("/login ana")
    again.types(f"{CTRL_R}geral 7{ENTER}")
    again.sees("> /history geral 7")


def test_ctrl_c_leaves_the_search_and_the_next_line_is_sent(ana):
    ana.types(f"/history geral 7{ENTER}")
    ana.sees("> /history geral 7")
    ana.types(f"half a line{CTRL_R}hist")
    ana.sees("(reverse-i-search)`hist'")
    ana.types(CTRL_C)
    ana.has_typed("ana> half a line")
    ana.types(f"{CTRL_C}oi{ENTER}")
    ana.sees("<ana> oi")


def test_narrowing_the_terminal_leaves_only_one_status_line(person, monkeypatch):
    monkeypatch.setenv("TMUX", "yes")
    ana = person()
    ana.sees("coordinator s3")
    ana.types("some text")
    ana.has_typed("> some text")
    ana.narrows(50)
    ana.has_typed("> some text")
    assert ana.sees("coordinator s3").count("coordinator s3") == 1


def test_status_line_shows_changes_in_the_cluster(person, chat, monkeypatch):
    monkeypatch.setattr("coreto.prompt.terminal.REFRESH_SECONDS", 0.05)
    ana = person()
    ana.sees("not logged in · no channel · coordinator s3 · 3/3 alive · epoch 4")
    chat.no_quorum, chat.alive = True, ("s1",)
    ana.sees("Problem: no quorum: 1 of 3 servers reachable, new messages are refused")
    wait_for(lambda: " · no quorum · 1/3 alive" in ana.screen.text(), ana.screen)
    chat.no_quorum, chat.alive = False, ("s1", "s2", "s3")
    ana.sees("The problem has been resolved.")


def test_messages_in_other_channels_count_as_unread_and_mentions_are_shown_immediately(ana, chat):
    chat.rooms["lab"] = []
    ana.types(f"/join lab{ENTER}/join geral{ENTER}")
    ana.sees("You are in lab")
    wait_for(lambda: ana.session.open_conversation == "geral", ana.screen)
    chat.publish("bia", "lab", "quiet")
    ana.sees("unread: lab 1")
    chat.publish("bia", "lab", "look here, ana")
    ana.sees("[for you] lab <bia> look here, ana")
    ana.sees("unread: lab 2!")
    assert "quiet" not in ana.screen.text()
    ana.types(f"/join{ENTER}")
    ana.sees("──── unread messages ────")
    ana.sees("<bia> quiet")


def test_right_arrow_key_accepts_a_suggested_earlier_command(ana):
    ana.types(f"/history geral 7{ENTER}")
    ana.sees("Nobody has written in geral yet.")
    ana.types("/hist")
    ana.has_typed("ana> /history geral 7")
    ana.types(f"\x1b[C{ENTER}")
    wait_for(lambda: ana.screen.text().count("> /history geral 7\n") == 2, ana.screen)


def test_alt_enter_begins_a_new_line_in_the_message(ana, chat):
    ana.types(f"one\x1b{ENTER}two{ENTER}")
    ana.sees("│ two")
    assert chat.rooms["geral"][0].message == "one\ntwo"


def test_tab_completes_a_command(ana):
    ana.types("/elec")
    ana.sees("show which server is the coordinator")
    ana.types(f"{TAB}{ENTER}")
    ana.sees("The coordinator is s3.")


def test_a_name_is_completed_within_a_text(ana, chat):
    wait_for(lambda: "bia" in ana.session.known_names.users, ana.screen)  # another thread asks for the names
    ana.types("oi @b")
    ana.sees("@bia")
    ana.types(TAB)
    ana.has_typed("ana> oi @bia")


def test_typed_text_survives_an_incoming_message_in_a_narrow_terminal_with_colours(person, chat):
    ana = person("/login ana", "/join geral", columns=60, no_color=False)
    ana.sees("You are in geral")
    ana.types("half")
    chat.publish("bia", "geral", "oi " * 40)
    ana.sees("<bia> oi oi")
    ana.has_typed("ana> half")
    ana.types(f"{CTRL_C}/servers{ENTER}")
    ana.sees("tcp://127.0.0.1:5603")
    assert "\x1b[0;3" in ana.screen.raw, "there are colours"


def test_no_color_setting_disables_all_colours(ana, chat):
    chat.publish("bia", "geral", "oi ana")
    ana.sees("oi ana")
    assert not re.search(r"\x1b\[[0-9;]*(3[0-7]|4[0-7]|9[0-7]|10[0-7]|38|48)[;m]", ana.screen.raw)


@pytest.mark.parametrize("text", CORPUS, ids=[ascii(text[:8]) for text in CORPUS])
def test_control_characters_never_reach_the_terminal(ana, chat, message, text):
    name = text[:32].replace("\n", "")
    chat.deliver(message("geral", name, text, 1))
    chat.topics.add("ana")
    chat.deliver(message("ana", name, text, 1, direct=True))
    chat.deliver(message("geral", "bia", "the end", 2))
    ana.sees("<bia> the end")
    rest = OUR_SEQUENCES.sub("", ana.screen.raw).replace("\u200d", "")
    bad = {character for character in rest if unicodedata.category(character) in {"Cc", "Cf", "Cs", "Zl", "Zp"}}
    assert not bad
    assert "owned" not in re.findall(r"\x1b\]0;(.*?)\x07", ana.screen.raw)
    forged = [line for line in ana.screen.text().splitlines() if line.startswith("12:00:00 ✓")]
    assert not forged


def test_prompt_stops_without_waiting_for_an_answer(chat, person, monkeypatch, caplog):
    """The answer may take many seconds, and the cluster stops only after the prompt."""
    here = person("/login ana")
    here.sees("You are logged in as ana.")
    chat.gate.clear()
    here.types("/users\r")
    wait_for(lambda: chat.waits, here.screen)
    given_up = []

    def give_up(*, for_good=False):
        given_up.append(for_good)
        chat.given_up.set()

    monkeypatch.setattr(chat, "give_up", give_up)
    monkeypatch.setattr(stop_request.TOKEN, "is_cancelled", False)  # so that it is restored
    stop_request.request()
    here.is_stopped()
    assert given_up == [True]
    gc.collect()
    assert caplog.records == []


def test_idle_prompt_redraws_only_when_woken(person, chat, monkeypatch):
    monkeypatch.setattr("coreto.prompt.terminal.ATTENTIVE_SECONDS", 0.0)
    monkeypatch.setattr("coreto.prompt.terminal.REFRESH_SECONDS", 3600.0)
    ana = person("/login ana", "/join geral")
    ana.sees("You are in geral")
    looks, arrivals = [], chat.arrivals
    monkeypatch.setattr(chat, "arrivals", lambda: looks.append(1) or arrivals())
    time.sleep(1)
    assert len(looks) <= 3
    chat.publish("bia", "geral", "oi")
    chat.wake()
    ana.sees("<bia> oi")
    print("from another thread")
    ana.sees("from another thread")


def stored_texts(chat):
    return [message.message for message in chat.directs], [message.message for message in chat.rooms["geral"]]


def test_special_keys_neither_swallow_nor_insert_characters(ana, chat):
    keys = [
        "\x1b",
        "\x1b\x1b",
        "\x18",
        "\x1d",
        "\x11",
        "\x00",
        "\x0f",
        "\x1b[5;5~",
        "\x1b[1;5P",
        "\x1b[57399u",
        "\x1bOE",
    ]
    for number, key in enumerate(keys):
        ana.types(f"{key}/message bia {number}{key}e{ENTER}")
        ana.sees(f"bia: {number}e")
    assert stored_texts(chat) == ([f"{number}e" for number in range(len(keys))], [])


def test_shift_enter_and_alt_enter_begin_a_new_line(ana, chat):
    ana.types(f"a\x1bOMb\x1b[13;2uc\x1b[27;2;13~d\x1b\re{ENTER}")
    ana.sees("│ e")
    assert stored_texts(chat) == ([], ["a\nb\nc\nd\ne"])


def test_alt_keys_still_edit_words(ana):
    ana.types("\x1bbom dia\x1bbX")
    ana.has_typed("ana> bom Xdia")


def test_escape_closes_the_menu(ana):
    ana.types("/me")
    ana.sees("send a direct message")
    ana.types("\x1b")
    wait_for(lambda: "send a direct message" not in ana.screen.text(), ana.screen)
    ana.has_typed("ana> /me")


@pytest.mark.parametrize("paste", [PASTE, "{}"], ids=["bracketed", "unmarked"])
def test_paste_containing_a_command_asks_for_confirmation_before_sending(paste, ana, chat, monkeypatch):
    monkeypatch.setattr("coreto.prompt.key_bindings.PASTE_GAP_SECONDS", 0)
    ana.types("/message bia " + paste.format("look:\r/quit\r\twhy?") + ENTER)
    ana.sees("Nothing has been sent yet")
    assert stored_texts(chat) == ([], [])
    ana.types(f"1{ENTER}")
    ana.sees("✓")
    assert stored_texts(chat) == (["look:\n/quit\n\twhy?"], [])


def test_commands_typed_in_a_single_burst_are_executed_one_by_one(ana):
    ana.types("/publish geral um\r/mistyped\r/publish geral dois\r/publish geral x")
    ana.sees("<ana> um")
    ana.sees("<ana> dois")
    ana.has_typed("ana> /publish geral x")


def test_oversized_paste_can_be_shortened_and_sent(ana, chat):
    ana.types(PASTE.format("/message bia " + "x" * 4097) + ENTER)
    ana.sees("Nothing was sent")
    ana.types(f"\x7f{ENTER}")
    wait_for(lambda: stored_texts(chat) == (["x" * 4096], []), ana.screen)


def test_logout_leaves_no_private_text_for_the_next_user(ana, tmp_path):
    for keys, reply in [
        ("/message bia secret", "✓"),
        ("/mesage bia secret", "Did you"),
        ("/search secret", "Messages found"),
    ]:
        ana.types(keys + ENTER)
        ana.sees(reply)
    ana.session.notices.add("secret was not run")
    ana.types(f"{CTRL_R}secret{ENTER}{CTRL_C}cut secret\x15/users{ENTER}")
    ana.sees("Users: ")
    assert "secret" not in (tmp_path / "folder" / "history").read_text("utf-8")
    ana.types(f"/logout{ENTER}")
    assert "secret" not in ana.sees("no longer logged in")
    ana.types("\x19x")  # Ctrl-Y
    ana.has_typed("Your name? x")
    ana.types(UP * 9)
    ana.has_typed("Your name? /users")
    ana.types(f"{CTRL_C}/log{ENTER}")
    assert "secret" not in ana.sees("Nothing has happened")
    assert not ana.session.shown_messages


def test_old_history_file_keeps_only_non_private_commands(tmp_path):
    lines = [
        "/kill s3",
        "oi",
        "/msg bia oi",
        "/join @bia",
        '/why "oi"',
        "/users oi",
        "/users\n+oi",
        "/why last",
    ]
    (tmp_path / "history").write_text("".join(f"\n# 2026-03-01 12:00:00\n+{line}\n" for line in lines), "utf-8")
    history = PersonalHistory(typed_history(tmp_path / "history", print), lambda _line: False, "geral".__eq__)
    assert list(history.load_history_strings()) == ["/why last", "/kill s3"]
    assert "oi" not in (tmp_path / "history").read_text("utf-8")


def test_name_without_its_at_sign_is_stored_only_if_it_is_a_channels(tmp_path):
    history = PersonalHistory(typed_history(tmp_path / "history", print), lambda _line: False, "geral".__eq__)
    for line in ("/join bia", "/history bia", "/join geral"):
        history.append_string(line)
    assert list(history.load_history_strings()) == ["/join geral"]
    history.forget_private_lines()
    assert history.get_strings() == ["/join geral"]


def press_after(person, text, key):
    """Press a key once the text before it is on the screen, as a person does and a script doesn't."""
    person.types(text)
    wait_for(lambda: person.screen.typed().endswith(text), person.screen)
    person.types(key)


@pytest.mark.parametrize("first_line", [f"/users{ENTER}", ""], ids=["after a CR", "at the start"])
def test_ctrl_j_does_not_cut_a_direct_message_in_two(first_line, ana, chat):
    ana.types(first_line)
    press_after(ana, "/msg bia a", "\n")
    ana.types(f"b{ENTER}")
    ana.sees("│ b")
    ana.types(f"/join geral{ENTER}")
    ana.sees("> /join geral")
    press_after(ana, "c", "\n")
    ana.types(f"d{ENTER}")
    ana.sees("│ d")
    assert stored_texts(chat) == (["a\nb"], ["c\nd"])


def test_terminal_that_sends_lf_for_enter_sends_each_line(ana, chat):
    for text, shown in [("a", "<ana> a"), ("/msg bia b", "bia: b"), ("c", "<ana> c")]:
        press_after(ana, text, "\n")
        ana.sees(shown)
    assert stored_texts(chat) == (["b"], ["a", "c"])


def test_script_may_end_its_lines_with_cr_or_lf(ana, chat):
    for keys, shown in [(f"/me a{ENTER}b{ENTER}", "<ana> b"), ("/msg bia c\n", "bia: c"), ("d\ne\n", "<ana> e")]:
        ana.types(keys)
        ana.sees(shown)
    assert stored_texts(chat) == (["c"], ["* ana a", "b", "d", "e"])


def test_alt_key_before_a_direct_message_inserts_nothing(ana, chat):
    press_after(ana, "/w bia a", "\x1bq")
    ana.types(f"{ENTER}\x1b1/w bia b{ENTER}")
    ana.sees("bia: b")
    assert stored_texts(chat)[1] == []


def test_colour_codes_in_an_unmarked_paste_are_dropped(ana, chat):
    ana.types(f"/msg bia \x1b[31mred\x1b[0m{ENTER}\x1b[1;32mgreen\x1b[m")
    ana.has_typed("green")
    time.sleep(PASTE_GAP_SECONDS)
    ana.types(ENTER)
    ana.sees("│ green")
    assert stored_texts(chat) == (["red\ngreen"], [])


def test_escape_key_cancels_the_paste_confirmation(ana, chat):
    ana.types(PASTE.format("look:\r/quit") + ENTER)
    ana.sees("Nothing has been sent yet")
    ana.types("\x1b")
    ana.sees("Nothing was sent or changed")
    ana.has_typed("/quit")
    assert stored_texts(chat) == ([], [])


def test_switching_between_unprotected_names_keeps_the_scrollback(person):
    ana = person("/login ana", is_new=True)
    ana.types(f"/login duda{ENTER}")
    assert "Welcome, ana" in ana.sees("Welcome, duda")


def test_logout_cancels_the_lines_that_wait_for_the_servers(ana, chat):
    chat.gate.clear()
    ana.types(f"one{ENTER}two{ENTER}/logout{ENTER}")
    assert "one" not in ana.sees("Lines cancelled").split()
    assert (ana.session.user, stored_texts(chat)) == ("", ([], []))


def test_logout_during_an_outage_cancels_the_postponed_login(person, chat):
    chat.failure = UnreachableError("Nobody answers.", "silence")
    ana = person("/login ana")
    ana.sees("You will be logged in")
    ana.types(f"/logout{ENTER}")
    ana.sees("no longer logged in as ana")
    assert ana.session.login.take_due("", can_write=True) == ""
