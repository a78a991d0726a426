"""A student shares a name with their own program, opens it again, or mistypes it."""

import re

import pytest
from playwright.sync_api import expect

from coreto import Client
from tests.support.classroom import taught_cluster, windows
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def room():
    with taught_cluster(servers=1) as (cluster, invitation), Client(cluster.broker) as program:
        yield invitation, program


@pytest.fixture
def phone(browser, room):
    with windows(browser) as open_window:
        yield open_window(room[0])


def log_in_again(phone, name):
    phone.type("/logout")
    phone.try_name(name)
    phone.is_in("# geral")


def test_login_asks_before_it_protects_a_programs_name_and_remembers_a_no(room, phone):
    _invitation, program = room
    program.login("ana")
    phone.try_name("ana")
    expect(phone.page.get_by_text("Protect the name ana, so that only you can use it?")).to_be_visible()
    phone.tap("Enter without protection")
    phone.is_in("# geral")
    log_in_again(phone, "ana")
    program.publish("ana", "geral", "do meu programa")
    phone.sees("do meu programa")


@pytest.mark.parametrize("last_cluster", ["", "another class"])
def test_no_is_remembered_if_the_login_overtakes_the_first_news_of_the_cluster(browser, room, last_cluster):
    invitation, program = room
    name = f"fabi{len(last_cluster)}"
    program.login(name)
    hold_stream = f"""
        if (location.host) localStorage.setItem("cluster", "{last_cluster}");
        const released = new Promise((resolve) => (window.releaseStream = resolve));
        const send = window.fetch;
        window.fetch = async (path, options) => (path === "live" && (await released), send(path, options));
    """
    with windows(browser) as open_window:
        phone = open_window(invitation, before=hold_stream)
        phone.try_name(name)
        phone.tap("Enter without protection")
        phone.is_in("# geral")
        phone.page.evaluate("releaseStream()")
        expect(phone.page.locator(".chat-here")).to_have_text(re.compile("[1-9]"))  # it comes with the cluster's id
        log_in_again(phone, name)
    assert name not in program.protected_names()


def test_opened_name_stays_open_and_its_earlier_mail_private(room, phone):
    _invitation, program = room
    phone.enter("bia")
    program.login("caio")
    program.message("caio", "bia", "segredo")
    phone.type("/protect")
    phone.tap("Open my name")
    assert "bia" in program.protected_names()
    phone.tap("Yes")
    expect(phone.page.get_by_text("Without protection, anybody can use your name")).to_be_visible()
    phone.say("sem código")
    log_in_again(phone, "bia")
    assert [message.message for message in program.history(user="bia")] == ["(private message)"]


def test_mistyped_name_is_withdrawn_at_a_switch_and_at_a_logout(room, phone):
    _invitation, program = room
    phone.enter("DudaLima")
    for former, name in (("DudaLima", "Duda Lima"), ("Duda Lima", "eva")):
        phone.type(f"/login {name}")
        phone.tap("Yes")
        wait_until(lambda name=name: name in program.protected_names(), "the new name")
        wait_until(lambda former=former: former not in program.users(), "the withdrawal")
        expect(phone.page.locator(".chat-me")).to_contain_text(name)  # until then, the heading is the former user's
        phone.is_in("# geral")
    phone.type("/logout")
    phone.page.click("dialog button.primary")
    expect(phone.page.get_by_text("eva had no messages")).to_be_visible()
    assert "eva" not in program.users()
