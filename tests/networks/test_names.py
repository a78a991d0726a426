"""Protected names in a room: a terminal, a projector, and two phones in Chromium with addresses of their own."""

from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from tests.networks.http_proxy import proxy_on
from tests.support.browser import serious_accessibility_problems
from tests.support.classroom import PHONE, PROJECTOR, windows

pytestmark = pytest.mark.timeout(600)
GRADE = "minha nota foi 3"


@pytest.mark.nightly("needs three browsers on machines whose addresses change")
def test_protected_names_prevent_impersonation_and_recover_after_an_address_change(room, browser):
    with ExitStack() as stack:
        proxies = {machine: stack.enter_context(proxy_on(machine, room)) for machine in room.machines}
        window = stack.enter_context(windows(browser))
        teacher = room.start_teacher()
        projector = window(teacher.shows(r"(http://\S+)\s")[1], PROJECTOR, proxy=proxies[room.first])
        teacher.shows("You are in geral")
        invitation = _invite(projector)
        bia, caio = (window(invitation, PHONE, proxy=proxies[machine]) for machine in (room.second, room.third))
        _abuse_under_an_open_name(room, projector, bia, caio)
        _try_to_be_the_teacher(teacher, projector, bia, caio)
        _lose_a_code(projector, bia)
        for one in (projector, bia, caio):
            one.page.goto("about:blank")
        teacher.end()
        room.first.readdress()
        teacher = room.start_teacher()
        teacher.shows("You are in geral")
        address = "http://" + teacher.type("/invite", r"[\d.]+:\d+/\w{6}\b")[0]
        assert urlsplit(address).hostname != urlsplit(invitation).hostname
        teacher.type("/class free-all", "Type yes")
        teacher.type("yes", "All names but yours are free")
        for name, phone in {"bia": bia, "caio": caio}.items():
            phone.page.goto(address)
            _is_refused(phone, "prof", "is protected")
            phone.enter(name).say(f"{name} voltou")
            teacher.shows(f"{name} voltou")


def _invite(projector):
    projector.page.click("[data-tab=chat]")
    projector.enter("prof").page.click("button.invite")
    expect(projector.page.locator("dialog")).to_contain_text("Protect your name first")
    expect(projector.page.locator(".invitation")).to_have_count(0)
    projector.picture("names-before-invitation")
    expect(projector.page.locator("dialog input")).to_be_focused()
    projector.page.keyboard.press("Enter")
    invitation = projector.page.locator(".invitation a").get_attribute("href")
    projector.tap("Close")
    return invitation


def _is_refused(phone, name, sentence):
    phone.try_name(name)
    expect(phone.page.get_by_role("alert")).to_contain_text(sentence)


def _abuse_under_an_open_name(room, projector, bia, caio):
    caio.page.get_by_label("Protect my name").uncheck()
    caio.enter("bia").say("ofensa")
    bia.picture("names-login")
    bia.enter("bia").say("não fui eu")
    expect(caio.page.get_by_role("alert")).to_contain_text("The name 'bia' is protected")
    projector.message("ofensa").locator(".chat-more").click()
    projector.tap("Mute the author of this message")
    expect(projector.page.locator(".chat-notice")).to_contain_text(f"Nobody at {room.third.address} can write now.")
    caio.try_name("bia2")
    expect(caio.page.get_by_role("alert")).to_contain_text("muted")
    bia.say("ainda escrevo")
    room.teacher.type("/class unmute bia", "can write again")


def _try_to_be_the_teacher(teacher, projector, bia, caio):
    bia.type("/join @prof")
    expect(bia.page.locator(".chat-heading")).to_contain_text("Private: only the two of you")
    bia.say(GRADE)
    teacher.shows(rf"\[private\] bia → prof:? {GRADE}")
    expect(projector.page.locator('[data-place="@bia"] .num')).to_have_text("1")
    teacher.type("/message bia vamos rever", "Sent")
    expect(bia.message("vamos rever").locator(".chat-teacher")).to_be_visible()
    bia.picture("names-private")
    _is_refused(caio, "prof", "The name 'prof' is protected")
    caio.picture("names-refused")
    assert serious_accessibility_problems(caio.page) == []
    for name in ("Prof", "pr\u043ef"):
        _is_refused(caio, name, f"'{name}' looks like the protected name 'prof'")
    caio.enter("caio").say("a prova foi cancelada")
    teacher.type("a prova continua", "Published")
    expect(projector.page.locator(".chat-said:has(.chat-teacher) .chat-text")).to_have_text(["a prova continua"])
    assert GRADE not in caio.page.content() + projector.page.content()


def _lose_a_code(projector, bia):
    bia.page.get_by_role("button", name="Back to conversations").click()
    bia.tap("Log out")
    bia.tap("Show the code")
    lost = bia.page.text_content(".chat-code")
    bia.picture("names-logout")
    bia.tap("Log out")
    assert lost not in bia.page.evaluate("JSON.stringify([localStorage, sessionStorage, location.href])")
    _is_refused(bia, "bia", "ask the teacher for the name")
    projector.tap("Menu")
    projector.tap("Protected names")
    projector.picture("names-list")
    projector.page.get_by_role("group", name="bia").get_by_text("New code").click()
    projector.tap("Yes")
    expect(projector.page.locator("dialog")).to_contain_text("Turn off the projector")
    covered = projector.page.content()
    projector.tap("Show the code")
    code = projector.page.text_content(".chat-code")
    assert code not in covered
    bia.page.get_by_label("Code for this name").fill(code.upper())
    bia.tap("Join")
    bia.protect_if_asked()
    bia.is_in("# geral")  # logging out forgot which conversation was open
    bia.open("@prof")
    bia.sees(GRADE)
