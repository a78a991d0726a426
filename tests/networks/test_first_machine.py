"""A lab with voters on three machines, while its first machine is late, lost, replaced, and back."""

import json

import pytest

from coreto.net.security import make_key
from tests.networks.room import NAME_QUESTION, SECONDS
from tests.support.advice import advised
from tests.support.waiting import wait_until

whole_lab = pytest.mark.nightly("a take-over needs a new lab of four machines, which wait for real timeouts")

pytestmark = pytest.mark.timeout(900)


@pytest.fixture
def lab(room):
    room.start_teacher("--servers", "1", "--client-rate", "30").shows("You are in geral")
    room.add_servers()
    room.promote_servers()
    return room


@whole_lab
def test_no_message_is_lost_when_a_replaced_first_machine_comes_back(lab):
    codes = lab.saved_codes()
    chat = lab.chat(lab.first)
    lab.write(chat, lab.teacher)
    lab.first.power_off()
    late = lab.chat(lab.third, "bia")
    lab.write(late, chat)
    chat.shows("the broker is not responding")
    assert "lab-02" in lab.student.does("members", "--host", lab.third.address)

    taking = ("--take-over", lab.third.address)
    for wrong in (codes[1], make_key().code):
        refused = lab.student.run("up", *taking, *codes[:3], wrong)
        assert (refused.returncode, "No server accepts this teacher's code" in refused.stderr) == (1, True)
    lab.start_teacher(*taking, *codes, on=lab.second).shows("You are in geral")
    lab.third.running[0].shows(f"The first machine is now at {lab.second.address}")
    lab.write_by_phone("caio", chat, late)
    lab.check_history(lab.student, lab.second.address)
    chat.shows("The problem has been resolved")
    lab.second.comes_to("promote", "s4")
    lab.teacher.type("/kill lab-03", "was killed")
    lab.teacher.type("/restart lab-03", "is running again")

    lab.first.hosts.plug("h1")
    old = lab.first.open("up", "--plain", "--user", "prof")
    old.shows(f"{lab.second.address} has replaced this machine")
    lab.student.comes_to("status", "--host", lab.first.address)
    old.shows("Type the code for prof")  # the teacher has protected the name on the new machine
    lab.teacher.type("/protect", "Turn off the projector")
    old.type(lab.teacher.type("yes", r"The code for prof is (\S+) ")[1], "You are in geral")
    lab.write(lab.chat(lab.first, "davi"), lab.teacher, old)
    lab.write(old, lab.teacher)
    old.type("/class close", "Only the teacher")
    old.type("/invite", "has replaced this machine: type /invite there")
    assert "lab-02" in lab.first.does("members")

    for window in [window for machine in lab.machines for window in machine.running]:
        window.end()
    lab.start_teacher(on=lab.second).shows("Waiting for .*lab-02, lab-03")
    for name, machine in lab.servers.items():
        machine.open("server", "--host", lab.first.address, "--name", name)
    lab.teacher.shows("You are in geral")
    lab.check_history(lab.student, lab.second.address)
    assert [folder.name for folder in (lab.second.home / "coreto/servers").iterdir()] == ["s4"]


@whole_lab
def test_protected_names_and_teacher_rights_survive_replacing_the_first_machine(room):
    room.start_teacher("--servers", "1").shows("You are in geral")
    room.teacher.type("/invite terminal", NAME_QUESTION)
    room.teacher.type("", "coreto chat --host")
    room.add_servers()
    room.promote_servers()
    codes = room.saved_codes()
    ana = room.student.open("chat", "--plain", "--host", room.first.address, "--user", "ana")
    ana.logs_in("You are in geral")
    ana.shows("Your name is protected")
    ana.type("/message prof minha nota", "Sent")
    ana.end()
    room.first.power_off()

    room.write(room.chat(room.third))  # her machine remembers the code, whichever server it enters at
    teacher = room.start_teacher("--take-over", room.third.address, *codes, on=room.second)
    teacher.shows("You are in geral")
    teacher.type("/join @ana", "minha nota")
    for name in ("ana", "prof"):
        room.third.open("chat", "--plain", "--host", room.second.address, "--user", name).shows("is protected")
    teacher.type("/class free ana", "Type yes")
    teacher.type("yes", "Anybody can take the name ana")
    assert "Messages to ana are private" in teacher.text.partition("Anybody can take")[0]
    room.third.open("chat", "--plain", "--host", room.second.address, "--user", "ana").shows("You are in geral")


@pytest.mark.nightly("starts a lab of three machines twice, and waits for a real hand-over")
def test_first_machine_started_before_the_others_lists_the_servers_it_is_waiting_for(lab):
    lab.write(lab.teacher)
    for machine in (lab.third, lab.second, lab.first):
        machine.running[0].end()
    lab.start_teacher().shows("Waiting for lab-02, lab-03.*coreto guide operations")
    lab.teacher.shows("You will be logged in")
    lab.teacher.type("/status", "lab-03: role follower, state not responding")
    waited = lab.first.run("wait", "--timeout", "1")
    assert (waited.returncode, "lab-02, lab-03" in waited.stderr) == (4, True)

    for name, machine in lab.servers.items():
        machine.open("server", "--host", lab.first.address, "--name", name)
    lab.teacher.shows("You are in geral")
    assert [folder.name for folder in (lab.first.home / "coreto/servers").iterdir()] == ["s1"]
    remembered = next(lab.second.home.rglob("lab.json"))
    assert json.loads(remembered.read_text())["first"]["client_rate"] == 30

    wait_until(lambda: lab.first.does("wait", "--coordinator").startswith("lab-"), "a far coordinator", SECONDS)
    lab.teacher.type("/kill broker,reference", "was killed")
    assert "Only the teacher" in lab.student.run("remove", "s1", "--host", lab.first.address).stderr
    lab.first.comes_to("exec", "remove s1")
    assert json.loads(lab.student.does("members", "--json", "--host", lab.second.address))["voters"] == list(
        lab.servers
    )


@pytest.mark.nightly("a server process gives its first machine up only after ten real seconds")
def test_server_suggests_a_takeover_only_while_the_first_machine_is_unreachable(room):
    room.start_teacher("--servers", "1").shows("You are in geral")
    room.add_servers()
    window = room.second.running[0]
    wait_until(lambda: any('"teacher"' in file.read_text() for file in room.second.home.rglob("lab.json")), "the key")
    room.second.hosts.end_lease(room.second.name)
    assert window.shows(r"is unreachable from here.*--take-over ([^`]+)`")[1] == room.second.address
    room.second.readdress(offset=0)
    window.shows(r"(?s)--take-over.*is responding again: do not replace it")


@whole_lab
def test_commands_that_a_server_suggests_replace_a_lost_first_machine(lab):
    codes = lab.saved_codes()
    lab.write(lab.teacher)
    window = lab.second.running[0]
    lab.first.power_off()
    window.shows("with the saved codes.*operations`.")
    chat, take_over, _guide = advised(window.text, "If that machine is gone, the teacher should run")
    lab.student.open(*chat, "--plain", "--user", "bia").logs_in(lab.acknowledged[-1])
    lab.student.open(*take_over, *codes, "--plain", "--user", "prof").shows("You are in geral")
    lab.check_history(lab.third, lab.student.address)


@whole_lab
def test_join_code_alone_cannot_move_servers_or_grant_rights(lab):
    student = lab.student.open("up", "--plain", "--take-over", lab.second.address, *lab.joining[2:])
    student.shows("the servers won't switch over automatically")
    student.shows("/quit")
    assert lab.student.run("exec", "class close").returncode != 0
    lab.write(lab.chat(lab.first), lab.teacher)
    lab.teacher.type("/status", "lab-03: role")
    lab.teacher.type("/quit", "Terminal chats keep working as long as the servers on")
    assert not any("has switched to it" in machine.running[0].text for machine in lab.servers.values())


@whole_lab
def test_lab_can_be_taken_over_without_the_teacher_code_and_then_taken_back(lab):
    def move_servers(first):
        for name, machine in lab.servers.items():
            machine.running[0].end()
            machine.open("server", "--host", first.address, "--name", name)

    lab.write(lab.teacher)
    lab.first.power_off()
    lab.write(lab.chat(lab.second))
    lab.start_teacher("--take-over", lab.second.address, *lab.joining[2:], on=lab.student).shows(
        "the servers won't switch over automatically"
    )
    wait_until(lambda: lab.student.ask(f"{lab.student.address}:5560", "list"), "the new reference", SECONDS)
    move_servers(lab.student)
    lab.teacher.shows("You are in geral")

    lab.first.hosts.plug("h1")
    old = lab.first.open("up", "--plain", "--user", "prof")
    host = old.shows(r"has replaced this machine.*--take-over ([\d.]+\d)")[1]
    old.shows("You are in geral")
    old.type("/class close", "Only the teacher")
    lab.write(old, lab.teacher)

    old.end()
    replaced = lab.teacher
    lab.start_teacher("--take-over", host).shows("Join code")
    lab.teacher.type("", "Teacher's code")
    lab.teacher.type("", "the servers won't switch over automatically")
    wait_until(lambda: lab.first.ask(f"{lab.first.address}:5560", "list"), "the old reference", SECONDS)
    move_servers(lab.first)
    replaced.shows(f"{lab.first.address} has replaced this machine")
    lab.write(replaced, lab.teacher)
    lab.check_history(lab.third, lab.first.address)


@pytest.mark.parametrize(
    "flags",
    [(), pytest.param(("--listen", "10.77.0.1", "--processes"), marks=pytest.mark.nightly("a second way to start"))],
    ids=["double click", "one address"],
)
def test_invitation_follows_address_changes_and_lists_alternatives(room, flags):
    room.first.add_vpn()
    teacher = room.start_teacher("--servers", "1", *flags)
    teacher.shows("You are in geral")
    code = teacher.type("/invite", rf"(?s){room.first.address}:5580/(\w{{6}})\b.*/invite chat 10\.8\.0\.6")[1]
    room.first.hosts.end_lease(room.first.name)
    room.first.run("exec", "invite")  # while the VPN is the only network
    room.first.readdress()
    wait_until(lambda: f"{room.first.address}:5580/{code}" in room.first.run("exec", "invite").stdout, "a new address")
    room.write_by_phone("bia", teacher)
    teacher.type("/invite 10.1.1.1", "does not have the address")
    teacher.type("/invite terminal 10.8.0.6", "coreto chat --host 10.8.0.6")
    room.write(teacher)
