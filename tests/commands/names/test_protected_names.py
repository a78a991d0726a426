"""Protected names in terminals, on a real cluster."""

import re
import secrets
from contextlib import ExitStack, closing, suppress
from functools import partial

import pytest
from msgspec.structs import replace
from prompt_toolkit.input import create_pipe_input

from coreto.client import RefusedError
from coreto.client.chat import NetworkChat
from coreto.client.errors import UnreachableError
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.errors import ChatError
from coreto.commands.interpreter.execute import execute
from coreto.commands.names import logging_in, protection, saved_codes
from coreto.commands.names.saved_codes import SavedCodes
from coreto.commands.session import ChatSession, Mode
from coreto.launcher.admin.control_client import ControlClient
from coreto.net.owner_secret import OwnerSecret
from coreto.output.render import render
from coreto.wire.name_codes import code_in, new_code
from tests.commands.fake_screen import Person, Screen, wait_for
from tests.support.running import plan, running

pytestmark = pytest.mark.processes

OWNER = OwnerSecret(secrets.token_bytes(32))
QUESTION = "so that only you can use it?"
DEVICE = "Is this computer yours, or shared?"


@pytest.fixture
def cluster():
    with running(replace(plan(servers=1), owner=OWNER)) as made:
        yield made


def connect(cluster, machine, **other_addresses):
    """An empty `machine` is the teacher's."""
    info = ControlClient(cluster.folder.control).info()
    addresses = {role: info[role] for role in ("broker", "proxy", "reference")} | other_addresses
    return closing(NetworkChat(**addresses, name=partial(OWNER.new_routing_id, machine)))


@pytest.fixture
def terminal(cluster, tmp_path):
    def leave(person):
        person.types("\x03/quit\r")
        person.leaves()

    def start(user, machine="", address="address"):
        session = ChatSession(stack.enter_context(connect(cluster, machine)), Mode.TERMINAL)
        home = tmp_path / f"home{machine}"
        session.memory, session.opens_conversations = stack.enter_context(closing(FileMemory(home / address))), True
        if not machine:
            session.attach(ControlClient(cluster.folder.control))
        keys = stack.enter_context(create_pipe_input())
        person = Person(keys, Screen(200), session, f"/login {user}", history_file=home / "history")
        stack.callback(leave, person)
        return person

    with ExitStack() as stack:
        yield start


def answer(person, line, expected):
    person.types(f"{line}\r")
    return person.sees(expected)


@pytest.fixture
def prof(terminal):
    person = terminal("prof")
    person.sees("You are in geral")
    assert not person.session.banner, "the demo on one laptop asks nothing"
    answer(person, "/invite", QUESTION)
    answer(person, "", "The name prof is protected.")
    return person


def test_name_code_logs_in_on_a_second_machine_and_leaves_no_trace_after_logout(prof, terminal, tmp_path):
    ana = terminal("ana", "10.0.0.1")
    ana.sees(QUESTION)
    answer(ana, "", "The name ana is protected. Write down its code")
    code = code_in(ana.sees("Enter hides it"))
    answer(ana, f"meu código é {code}", "so it was not sent")
    terminal("ana", "10.0.0.1").sees("Your name is protected")

    shared = terminal("ana", "10.0.0.2")
    shared.sees("Type the code for ana")
    answer(shared, code[:-1], "This is not the code of a name")
    answer(shared, code.upper(), "Your name is protected")
    answer(prof, "/join @ana", "Messages to ana are private.")
    prof.types("nota 9\r")
    shared.sees("[the teacher] [private] prof → ana: nota 9")
    answer(shared, "/logout", "Write down your code")
    answer(shared, "", "The code is no longer shown.")
    files = [file.read_text("utf-8") for file in (tmp_path / "home10.0.0.2").rglob("*") if file.is_file()]
    traces = [shared.screen.text(), ana.screen.text(), (tmp_path / "home10.0.0.1/history").read_text("utf-8"), *files]
    assert not [trace for trace in traces if code[:9] in trace.lower()]


def test_quitting_clears_a_students_private_messages_from_the_screen(prof, terminal):
    ana = terminal("ana", "10.0.0.1")
    ana.sees(QUESTION)
    answer(ana, "", "The name ana is protected")
    answer(prof, "/join @ana", "Messages to ana are private.")
    prof.types("nota 9\r")
    ana.sees("nota 9")
    ana.session.stop_syncing = lambda: ana.session.notices.add("nota 8")  # news that arrives while the prompt closes
    ana.types("/quit\r")
    ana.leaves()
    assert ana.screen.text().strip() == "The screen was cleared, so that nobody else can read your direct messages."


def test_teacher_can_mute_an_author_issue_a_name_code_and_unprotect_a_name(prof, terminal):
    bia = terminal("bia", "10.0.0.1")
    bia.sees(QUESTION)
    answer(bia, "n", "Your name is not protected")
    answer(prof, "/message bia oi", "Messages to bia are not private")
    bia.types("ofensa\r")
    prof.sees("ofensa")
    answer(prof, '/class mute-author "ofensa"', "Nobody at 10.0.0.1 can write now.")
    answer(prof, "/class", "10.0.0.1 (wrote as bia)")
    answer(prof, "/class code bia", "Turn off the projector")
    assert not code_in(prof.screen.text())
    code = code_in(answer(prof, "yes", "Enter hides it"))
    answer(bia, f"/login bia {code}", "You are logged in as bia.")
    answer(prof, "/class free bia", "Free the name bia?")
    answer(prof, "yes", "Anybody can take the name bia")
    bia.sees("The name 'bia' is no longer protected")
    assert not code_in(prof.screen.text() + bia.screen.text())


@pytest.fixture
def reachable(monkeypatch):
    """Let the prompts take the cluster on loopback for one on the network."""
    monkeypatch.setattr(logging_in, "is_network_address", lambda address: True)


@pytest.fixture
def student(reachable, terminal):
    """Log in with a new name, and say whose computer it is."""

    def start(user, machine, device="mine"):
        person = terminal(user, machine)
        person.sees(DEVICE)
        person.types(f"{device}\r")
        return person

    return start


def test_login_to_a_reachable_cluster_protects_a_student_and_asks_the_teacher(student, terminal):
    bia = student("bia", "10.0.0.1")
    assert code_in(bia.sees("Enter hides it")) == bia.session.memory.codes.code_of("bia")
    prof = terminal("prof")
    prof.sees(QUESTION)
    assert prof.session.chat.protected_names() == ["bia"]
    answer(prof, "bom dia", "[the teacher] ✓ <prof> bom dia")
    assert prof.session.chat.protected_names() == ["bia", "prof"]


def test_replaced_first_machine_neither_takes_the_teachers_name_nor_advises_her_commands(
    reachable, terminal, cluster, monkeypatch
):
    old = terminal("prof")
    old.sees(QUESTION)
    info = old.session.control.info() | {"successor": {"broker": "tcp://10.0.0.9:5555"}}
    monkeypatch.setattr(old.session.control, "info", lambda: info)
    answer(old, "bom dia", "Your name is not protected")
    old.sees("✓ <prof> bom dia")
    with connect(cluster, "10.0.0.9") as successor:
        assert successor.protected_names() == []
        successor.protect("prof")
    with pytest.raises(RefusedError, match="log in with the code"):
        protection.protect(old.session)


def test_student_is_not_locked_out_if_the_reply_to_the_protection_is_lost(student, monkeypatch):
    def lose_reply(chat, user, code):
        monkeypatch.setattr(NetworkChat, "log_in_and_protect", protect)
        protect(chat, user, code)
        chat.codes.forget(user)
        raise UnreachableError("No reply.", "unknown")

    protect = NetworkChat.log_in_and_protect
    monkeypatch.setattr(NetworkChat, "log_in_and_protect", lose_reply)
    student("bia", "10.0.0.1", "shared").sees("Write down the code for bia")


def test_student_at_the_limit_of_names_is_let_in_and_told(student, cluster, monkeypatch):
    monkeypatch.setattr("coreto.core.chat.protected_names.NAMES_PER_MACHINE", 1)
    with connect(cluster, "10.0.0.1") as classmate:
        classmate.protect("aluno")
    bia = student("bia", "10.0.0.1")
    bia.sees("Your name is not protected")
    answer(bia, "oi", "<bia> oi")
    assert not bia.session.memory.codes.has_code("bia")


def test_name_of_a_students_program_is_protected_only_if_she_does_not_decline(reachable, terminal, cluster):
    with connect(cluster, "10.0.0.1") as program:
        for user in ("ana", "bia", "caio"):
            program.login(user)
        declines, ignores, leaves = (terminal(user, "10.0.0.1") for user in ("ana", "bia", "caio"))
        for person in (declines, ignores, leaves):
            person.sees(QUESTION)
        answer(declines, "n", "Your name is not protected")
        answer(ignores, "oi", DEVICE)
        answer(ignores, "mine", "<bia> oi")
        leaves.types("/quit\r")
        leaves.leaves()
        again = terminal("ana", "10.0.0.1", address="another address")
        again.sees("Your name is not protected")
        assert (again.session.banner, program.protected_names()) == ("", ["bia"])
        for user in ("ana", "caio"):
            program.publish(user, "geral", "do meu programa")


def test_protect_off_says_so_if_somebody_else_has_taken_the_name(reachable, terminal, cluster):
    with connect(cluster, "10.0.0.2") as classmate:
        classmate.login("ana")
        ana = terminal("ana", "10.0.0.1")
        ana.sees(QUESTION)
        answer(ana, "n", "anybody can use it and read its messages")
        classmate.protect("ana")
        answer(ana, "/protect off", "Somebody else has protected the name ana")


def test_protect_off_lets_her_program_in_and_protect_brings_her_mail_back(student, terminal, cluster):
    ana = student("ana", "10.0.0.1")
    code = code_in(ana.sees("Enter hides it"))
    second = terminal("ana", "10.0.0.2")
    assert "/protect off" not in second.sees("Type the code for ana")
    answer(second, code, DEVICE)
    answer(second, "mine", "Your name is protected")
    with connect(cluster, "10.0.0.1") as program:
        program.login("bia")
        ana.session.sync_read_positions()
        program.message("bia", "ana", "segredo")
        answer(ana, "/protect off", "Nobody, not even you, can read your earlier private messages")
        assert program.protected_names() == ["ana"]
        answer(ana, "yes", "Your name is not protected")
        terminal("ana", "10.0.0.2").sees(QUESTION)  # its saved code must not lock the program out again
        again = terminal("ana", "10.0.0.1")
        again.sees("Your name is not protected")
        program.publish("ana", "geral", "do meu programa")
        assert [message.message for message in program.history(user="ana")] == ["(private message)"]
    answer(again, "/protect", "The name ana is protected")
    again.session.sync_read_positions()
    wait_for(lambda: [unread.place for unread in again.session.unread_counts.unread()] == ["@bia"], again.screen)
    answer(again, "/history @bia", "segredo")


@pytest.mark.parametrize(("next_name", "users"), [("Bia Souza", ["Bia Souza"]), ("caio", ["BiaSouza", "caio"])])
@pytest.mark.parametrize("is_in_new_window", [False, True])
def test_name_is_withdrawn_only_if_it_blocks_its_correction(
    student, terminal, cluster, is_in_new_window, next_name, users
):
    person = student("BiaSouza", "10.0.0.1")
    person.sees("Enter hides it")
    if is_in_new_window:
        person = terminal(next_name, "10.0.0.1")
    else:
        person.types(f"/login {next_name}\r")
    if "BiaSouza" in users and not is_in_new_window:  # a withdrawn name has no code to lose
        person.sees("This logs BiaSouza out")
        person.types("yes\r")
    person.sees(f"remembers the code for {next_name}")
    answer(person, "mine", f"Write down the code for {next_name}")
    with connect(cluster, "10.0.0.2") as other:
        assert other.users() == other.protected_names() == users


def test_logout_removes_no_name_and_its_code_then_corrects_it(student, cluster):
    person = student("Leticia", "10.0.0.1", "shared")
    code = code_in(person.sees("Enter hides it"))
    answer(person, "/logout", "no longer logged in")
    answer(person, "/login Letícia", "looks like the protected name 'Leticia'")
    answer(person, f"/login Letícia {code}", "Leticia had no messages")
    answer(person, "shared", "Welcome, Letícia")


def test_shared_computer_stores_no_code_and_the_next_student_needs_one(student, terminal, tmp_path):
    helena = student("helena", "10.0.0.1", "shared")
    code = code_in(helena.sees("Enter hides it"))
    helena.sees("This computer forgets you")
    for line, result in (
        ("/protect off", "Open the name"),
        ("yes", "is not protected"),
        ("/protect", "Write down its"),
    ):
        answer(helena, line, result)
    assert helena.session.chat.codes.of("helena") == code
    next_student = terminal("helena", "10.0.0.1")
    next_student.sees("Type the code for helena")
    answer(next_student, code, DEVICE)
    answer(next_student, "shared", "Welcome")
    files = [file.read_text("utf-8") for file in (tmp_path / "home10.0.0.1").rglob("*") if file.is_file()]
    assert not [text for text in files if code in text]


def test_question_about_the_computer_has_no_default_and_leaving_protects_nothing(reachable, terminal, cluster):
    person = terminal("helena", "10.0.0.1")
    person.sees(DEVICE)
    person.types("\ryes\roi\r")
    wait_for(lambda: person.screen.text().count("Answer the question first") == 3, person.screen)
    person.types("/quit\r")
    person.leaves()
    with connect(cluster, "10.0.0.2") as other:
        assert other.users() == []


def test_login_that_will_be_refused_asks_nothing_first(student, terminal, cluster):
    ana = student("ana", "10.0.0.1")
    code = code_in(ana.sees("Enter hides it"))
    with connect(cluster, "") as teacher:
        teacher.protect("prof")
        teacher.moderate("mute", user="ana")
    assert "This logs" not in answer(ana, "/login bia", "The teacher has muted")
    assert DEVICE not in terminal("bia", "10.0.0.1").sees("The teacher has muted")
    other = terminal("geral", "10.0.0.2")
    other.sees("A channel has the name")
    answer(other, "/login prof", "Type the code for prof")
    answer(other, "ask", "belongs to the teacher")
    answer(other, f"/login ana {code}", DEVICE)  # her owner may still read
    answer(other, "shared", "ana. Your name is protected")


def test_public_direct_message_is_held_once_for_each_recipient_but_not_in_a_script(student, cluster):
    with connect(cluster, "10.0.0.2") as program:
        for user in ("bia", "caio"):
            program.login(user)
        ana = student("ana", "10.0.0.1")
        answer(ana, "/message nobody oi", "There is no user 'nobody'")
        answer(ana, "/message bia nota 3", "Anybody can read messages to bia")
        assert program.history(user="bia") == []
        answer(ana, "yes", "ana → bia: nota 3")
        answer(ana, "/message bia de novo", "ana → bia: de novo")
        answer(ana, "/message caio oi", "Anybody can read messages to caio")
        script = ChatSession(program)
        for line in ("/login bia", "/message caio do script"):
            execute(script, line)
        assert [message.message for message in program.history(user="caio")] == ["do script"]


def test_piped_script_that_changes_names_can_write_to_its_first_one(cluster):
    with connect(cluster, "10.0.0.1") as chat:
        session = ChatSession(chat)
        session.opens_conversations = True  # as after a first line that is only a name
        for line in ("/login lia", "/login rui", "/message lia oi"):
            execute(session, line)
        assert [message.message for message in chat.history(user="lia")] == ["oi"]


def test_repeated_login_asks_to_protect_a_name_that_the_teacher_has_freed(student, cluster):
    bia = student("bia", "10.0.0.1")
    answer(bia, "oi", "<bia> oi")
    with connect(cluster, "") as teacher:
        teacher.moderate("free", user="bia")
    answer(bia, "/login bia", QUESTION)
    answer(bia, "", "The name bia is protected")


def test_script_uses_the_saved_code_and_leaves_it_there(student, cluster):
    bia = student("bia", "10.0.0.1")
    bia.sees("You are in geral")
    with connect(cluster, "10.0.0.1") as chat:
        script = ChatSession(chat)
        script.script_codes = bia.session.memory.codes
        for line in ("/login bia", "/publish geral do meu script", "/logout"):
            execute(script, line)
    bia.sees("do meu script")
    assert bia.session.memory.codes.has_code("bia")


@pytest.mark.parametrize(("line", "channels"), [("tirei 3", []), ("yes", ["Marat"])])
def test_channel_flag_asks_before_it_creates_a_channel_and_the_code_is_still_shown(reachable, cluster, line, channels):
    with connect(cluster, "10.0.0.1") as chat:
        session = ChatSession(chat, Mode.TERMINAL)
        session.opens_conversations, session.start_channel = True, "Marat"
        execute(session, "/login bia")
        assert "Type yes to create it" in execute(session, "mine").text
        assert code_in(session.banner)
        with suppress(ChatError):
            execute(session, line)
        assert chat.channels() == channels


def test_script_protects_a_name_only_on_request_and_can_log_in_with_its_code(cluster):
    with connect(cluster, "10.0.0.1") as one, connect(cluster, "10.0.0.2") as other:
        first, second = ChatSession(one), ChatSession(other)
        execute(first, "/login ana")
        assert one.protected_names() == []
        code = code_in(render(execute(first, "/protect"))[0])
        with pytest.raises(RefusedError, match="is protected"):
            execute(second, "/login ana")
        execute(second, f"/login ana {code}")
        assert other.message("ana", "ana", "oi")["private"]


def protected(terminal, user, machine):
    person = terminal(user, machine)
    person.sees(QUESTION)
    answer(person, "", "Enter hides it")
    return person


def asking(terminal, user, machine):
    """Return a person who has asked the teacher for a name, and the digits on their screen."""
    person = terminal(user, machine)
    person.sees(f"Type the code for {user}")
    answer(person, "ask", "Show the teacher these digits")
    return person, re.search(r"digits: (\d{4})", person.sees("digits: "))[1]


def test_user_who_lost_their_name_code_regains_access_once_the_teacher_confirms(prof, terminal):
    protected(terminal, "ana", "10.0.0.1")
    answer(prof, "/message ana nota 9", "prof → ana: nota 9")
    ana, digits = asking(terminal, "ana", "10.0.0.2")
    prof.sees("type /class requests")
    answer(prof, "/class requests", digits)
    answer(prof, "/class confirm ana 1", "No request for 'ana' has these digits")
    answer(prof, f"/class confirm ana {digits}", "ana has recovered their name and")
    ana.sees("Your name is protected")
    answer(ana, "/history @prof", "nota 9")


def test_teacher_sees_her_own_writes_through_a_follower_that_lags():
    def typed(line):
        return "\n".join(render(execute(teacher, line)))

    with running(replace(plan(servers=3), owner=OWNER)) as cluster, ExitStack() as stack:
        control = ControlClient(cluster.folder.control)
        follower = control.info()["servers"][0]["address"]
        teacher = ChatSession(stack.enter_context(connect(cluster, "", broker=follower)))
        stack.enter_context(connect(cluster, "10.0.0.1")).protect("ana")
        teacher.attach(control)
        for coordinator in ("s2", "s3"):
            typed(f"/delay {coordinator} -> s1 300ms --kind append")
        stack.enter_context(connect(cluster, "10.0.0.2")).claim("ana", new_code())
        assert "10.0.0.2" in typed("/class requests")
        assert typed("/class admit").endswith("Admitted, without access to earlier private messages: ana.")
        assert "There are no pending" in typed("/class requests")
        typed("/class slow 7")
        assert "every 7 s" in typed("/class")


def test_direct_message_to_a_name_on_an_unverified_device_requires_confirmation(prof, terminal):
    ana = protected(terminal, "ana", "10.0.0.1")
    answer(prof, "/message ana nota 9", "prof → ana: nota 9")
    code = code_in(answer(ana, "/logout", "Write down your code"))
    classmate, _digits = asking(terminal, "ana", "10.0.0.2")
    answer(prof, "/class admit", "Admitted, without access to earlier private messages: ana.")
    classmate.sees("The teacher has let you")
    answer(classmate, "/history @prof", "There are no direct messages with prof")  # not even who wrote to the owner
    answer(prof, "/message ana segredo", "To send it anyway, answer yes.")
    answer(prof, "Não", "Nothing was sent")
    answer(prof, "/message ana é você?", "somebody else may read this")
    wait_for(lambda: prof.screen.text().count("To send it anyway") == 2, prof.screen)
    prof.types("yes\r")
    classmate.sees("é você?")
    answer(ana, f"/login ana {code}", "Welcome")
    classmate.sees("The name 'ana' is protected")
    assert not re.search("nota 9|segredo", classmate.screen.text())


def test_saved_name_code_still_works_after_the_address_and_host_name_change(prof, terminal, monkeypatch):
    monkeypatch.setattr(saved_codes, "is_on_own_disk", lambda folder: True)
    protected(terminal, "ana", "10.0.0.1")
    monkeypatch.setattr(saved_codes.socket, "gethostname", lambda: "wifi-0-23")
    terminal("ana", "10.0.0.1", "another address").sees("Your name is protected")


def test_saved_name_codes_are_not_shared_across_computers_or_clusters(tmp_path, monkeypatch):
    monkeypatch.setattr(saved_codes, "is_on_own_disk", lambda folder: False)
    here, there, code = SavedCodes(tmp_path / "here"), SavedCodes(tmp_path / "there"), new_code()
    here.keep("ana", code, "ours")
    assert [there.code_of("ana", cluster) for cluster in ("ours", "theirs", "")] == [code, "", ""]
    monkeypatch.setattr(saved_codes.socket, "gethostname", lambda: "lab-17")
    assert here.code_of("ana") == there.code_of("ana", "ours") == ""


def test_input_that_resembles_a_name_code_is_not_redacted_or_blocked(prof):
    answer(prof, "/class hide @nobody", "There is no user 'nobody'")
    answer(prof, "/class mute biaa", "There is no user 'biaa'")
    answer(prof, "msg1 msg2 msg3 msg4 msg5", "<prof> msg1 msg2")


def test_status_shows_pending_name_recovery_requests_only_to_the_teacher(prof, terminal):
    protected(terminal, "ana", "10.0.0.1")
    ana, digits = asking(terminal, "ana", "10.0.0.2")
    assert digits in str(execute(prof.session, "/status").facts["requests"])
    assert "requests" not in execute(ana.session, "/status").facts


def test_next_user_of_a_terminal_sees_neither_the_previous_direct_chat_nor_the_name_code(prof, terminal, tmp_path):
    bia = protected(terminal, "bia", "10.0.0.1")
    answer(bia, "/join @prof", "You are in @prof")
    answer(bia, "segredo", "prof: segredo")
    bia.session.stop_syncing()
    duda = terminal("bia", "10.0.0.1")
    assert "segredo" not in duda.sees("You are in geral")
    answer(duda, "/login duda", "This logs bia out")
    answer(duda, "no", "Nothing was sent or changed")
    assert duda.session.memory.codes.code_of("bia")
    duda.types("/login duda\r")
    assert not code_in(answer(duda, "yes", "Welcome, duda"))
    assert not list((tmp_path / "home10.0.0.1").rglob("*.code"))
    answer(duda, "/logout", "no longer logged in as duda")
    answer(duda, "bia", "Type the code for bia")


def test_previous_users_name_code_is_kept_until_another_login_succeeds(prof, terminal):
    other_code = protected(terminal, "bia", "10.0.0.2").session.chat.codes.of("bia")
    ana = protected(terminal, "ana", "10.0.0.1")
    answer(ana, "oi", "<ana> oi")
    answer(ana, "/login Ana", "looks")
    answer(ana, "/login geral", "A channel has the name 'geral'")
    assert "This logs ana out" not in answer(ana, "/login bia", "Type the code for bia")
    answer(ana, other_code, "This logs ana out")
    assert (ana.session.user, ana.session.memory.codes.has_code("ana")) == ("ana", True)
    answer(ana, "yes", "bia. Your name is protected")
    assert (ana.session.user, ana.session.memory.codes.has_code("ana")) == ("bia", False)


def test_name_codes_are_saved_separately_for_clusters_at_the_same_address(tmp_path):
    saved = SavedCodes(tmp_path / "here")
    codes = {cluster: new_code() for cluster in ("morning", "evening", "night")}
    for cluster in (*codes, "morning"):
        saved.keep("ana", codes[cluster], cluster)
    assert {cluster: saved.code_of("ana", cluster) for cluster in codes} == codes
    saved.keep("ana", "")  # a logout during an outage
    assert {cluster: saved.code_of("ana", cluster) for cluster in codes} == codes | {"morning": ""}


def test_name_code_saved_without_a_cluster_id_survives_logging_out_of_another_cluster(tmp_path):
    saved, old_code = SavedCodes(tmp_path / "here"), new_code()
    saved.keep("ana", old_code)
    saved.keep("ana", new_code(), "evening")
    saved.keep("ana", "", "evening")
    assert saved.code_of("ana", "morning") == old_code


def test_saved_name_code_works_on_a_restored_cluster_with_a_different_id(prof, terminal):
    memory = (ana := protected(terminal, "ana", "10.0.0.1")).session.memory
    code = ana.session.chat.codes.of("ana")
    memory.codes.keep("ana", "")
    memory.codes.keep("ana", code, "the original")
    terminal("ana", "10.0.0.1").sees("Your name is protected")
