"""Thirty students over three weeks, in each of which the teacher's laptop has another address.

Five use phones in Chromium, and one a terminal. The others send the same requests without a browser.
"""

import re
from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from coreto.wire.name_codes import new_code
from tests.networks.http_proxy import proxy_on
from tests.support.browser import serious_accessibility_problems
from tests.support.classroom import PHONE, PROJECTOR, windows

pytestmark = pytest.mark.timeout(900)
ASK = "No code? Ask the teacher"


class Semester:
    def __init__(self, room, window, proxies):
        self.room, self._window, self._proxies = room, window, proxies
        self.addresses = []
        machines = dict.fromkeys(("ana", "bia", "duda"), room.second) | dict.fromkeys(("caio", "eva"), room.third)
        self.phones = {name: self.browser_on(machine) for name, machine in machines.items()}
        seats = [*[room.second] * 7, *[room.third] * 8, *[room.student] * 9]
        self.others = {f"aluno {number}": machine for number, machine in enumerate(seats, 1)}
        self.codes = {}

    def browser_on(self, machine, size=PHONE):
        return self._window("about:blank", size, proxy=self._proxies[machine])

    def begin_week(self):
        self.teacher = self.room.start_teacher()
        self.teachers_page = self.teacher.shows(r"(http://\S+)\s")[1]
        self.teacher.shows("You are in geral")
        if not self.addresses:
            self.teacher.type("/protect", "is protected")
        self.invitation = "http://" + self.teacher.type("/invite", r"[\d.]+:\d+/\w{6}\b")[0]
        self.teacher.type("/invite terminal", "coreto chat --host")
        self.addresses.append(self.room.first.address)
        self.terminal = self.room.student.open("chat", "--plain", "--host", self.addresses[-1], "--user", "tom")
        self.terminal.logs_in("You are in geral")
        for phone in self.phones.values():
            phone.page.goto(self.invitation)

    def end_week(self, *browsers):
        for one in (*self.phones.values(), *browsers):
            one.page.goto("about:blank")
        self.terminal.type("/quit")
        self.teacher.end()
        self.room.first.readdress(100 + 10 * len(self.addresses))

    def others_send(self, service, **data):
        """A `protect` or a `claim` has a new code."""
        for name, machine in self.others.items():
            if service in ("protect", "claim"):
                self.codes[name] = new_code()
            assert machine.ask(f"{self.addresses[-1]}:5555", service, user=name, name_code=self.codes[name], **data)


def asks(phone, name):
    """Return the digits."""
    phone.try_name(name)
    phone.tap(ASK)
    digits, mine = phone.page.locator(".chat-digits"), phone.page.get_by_role("button", name="Mine")
    digits.or_(mine).first.wait_for()
    if mine.is_visible():
        mine.click()
    return phone.page.text_content(".chat-digits")


def enters_with_code(phone, name, code):
    phone.try_name(name)
    phone.page.get_by_label("Code for this name").fill(code)
    phone.tap("Join")
    phone.protect_if_asked()
    expect(phone.page.locator(".chat-heading h1")).to_be_visible()


def opens_chat(phone, peer):
    phone.type(f"/join @{peer}")
    phone.is_in(f"@ {peer}")


@pytest.mark.nightly("its subject is a crowd: thirty students, five browsers and three starts")
def test_thirty_students_recover_their_names_at_once_without_exposing_private_messages(room, browser):
    with ExitStack() as stack:
        proxies = {machine: stack.enter_context(proxy_on(machine, room)) for machine in room.machines}
        semester = Semester(room, stack.enter_context(windows(browser)), proxies)
        _first_week(semester)
        _second_week(semester)
        _third_week(semester)
        assert len(set(semester.addresses)) == 3


def _first_week(semester):
    semester.begin_week()
    semester.terminal.shows("Write down the code for tom")
    semester.others_send("protect")
    for name, phone in semester.phones.items():
        semester.codes[name] = phone.enter(name).page.text_content(".chat-code")
    ana = semester.phones["ana"]
    ana.picture("semester-code")
    assert serious_accessibility_problems(ana.page) == []
    ana.tap("Copy")
    ana.tap("Hide the code")
    assert semester.codes["ana"] not in ana.page.content()
    for name in ("ana", "bia", "caio"):
        semester.teacher.type(f"/message {name} nota de {name}", "Sent")
    semester.end_week()


def _second_week(semester):
    """ana has noted her code, the terminal finds its own, and caio comes late."""
    semester.begin_week()
    semester.terminal.shows("Your name is protected")
    teacher, phones = semester.teacher, semester.phones
    ana, caio, classmate = phones["ana"], phones["caio"], semester.browser_on(semester.room.third)
    enters_with_code(ana, "ana", semester.codes["ana"])
    opens_chat(ana, "prof")
    ana.sees("nota de ana")
    classmate.page.goto(semester.invitation)
    asking = {"caio": classmate} | {name: phones[name] for name in ("bia", "duda", "eva")}
    for name, phone in asking.items():
        asks(phone, name)
    classmate.picture("semester-digits")
    semester.others_send("claim")
    teacher.type("/class admit", "Admitted, without access to earlier private messages")
    for phone in asking.values():
        phone.is_in("# geral")
    semester.others_send("publish", channel="geral", message="voltei")

    opens_chat(classmate, "prof")
    expect(classmate.page.locator("[data-index]")).to_have_count(0)
    teacher.type("/message caio segredo de prof", "somebody else may read this")
    opens_chat(ana, "caio")
    ana.type("segredo de ana")
    expect(ana.page.get_by_role("alert")).to_contain_text("somebody else may read this")
    ana.picture("semester-warning")
    ana.tap("Discard")
    expect(ana.page.locator("dialog")).to_contain_text("Its text will be lost")
    ana.tap("Yes")
    ana.type("é você?")
    ana.tap("Send anyway")
    opens_chat(classmate, "ana")
    classmate.sees("é você?")
    assert not re.search("nota de|segredo", classmate.page.content())

    enters_with_code(caio, "caio", semester.codes["caio"])
    expect(classmate.page.get_by_role("alert")).to_contain_text("The name 'caio' is protected")
    teacher.type("/message caio bem-vindo", "Sent")
    opens_chat(caio, "prof")
    expect(caio.page.locator("[data-index] .chat-text")).to_have_text(["nota de caio", "bem-vindo"])
    semester.end_week(classmate)


def _third_week(semester):
    """No phone has its code. bia wants her private message of the first week."""
    semester.begin_week()
    semester.terminal.shows("Your name is protected")
    projector = semester.browser_on(semester.room.first, PROJECTOR)
    projector.page.goto(semester.teachers_page)
    projector.page.click("[data-tab=chat]")
    projector.enter("prof")
    for name, phone in semester.phones.items():
        asks(phone, name)
    semester.others_send("claim")
    projector.tap("Name requests: 29")
    projector.picture("semester-requests")
    projector.tap("Admit all uncontested (29)")
    for name, phone in semester.phones.items():
        phone.is_in("# geral")
        phone.say(f"{name} voltou")
        semester.terminal.shows(f"{name} voltou")
    semester.others_send("publish", channel="geral", message="voltei de novo")

    bia = semester.phones["bia"]
    opens_chat(bia, "prof")
    assert "nota de bia" not in bia.page.content()
    bia.picture("semester-admitted")
    for button in ("Menu", "My name", ASK):
        bia.tap(button)
    projector.page.get_by_role("group", name=f"bia {bia.page.text_content('.chat-digits')}").get_by_text(
        "Confirm"
    ).click()
    bia.sees("nota de bia")
