"""The chat in a real browser: two phones and the teacher's desktop, on a real cluster."""

import json
import re
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from coreto import Client
from tests.support.browser import serious_accessibility_problems
from tests.support.classroom import LOW, PROJECTOR, Window, taught_cluster, windows
from tests.support.pages import headers_of

pytestmark = [pytest.mark.processes, pytest.mark.timeout(600)]
HOSTILE = "<img src=x onerror=alert(1)> javascript:alert(2) data:text/html,x (https://example.org/a?b=1). #geral #none"
OLD = 400
"""More messages than a window keeps."""
NO_STORAGE = """for (const name of ["localStorage", "sessionStorage"])
    Object.defineProperty(window, name, { get() { throw new DOMException("denied", "SecurityError"); } })"""


@pytest.fixture(scope="module")
def room():
    with taught_cluster() as made:
        yield made


@pytest.fixture
def window(browser, room):
    with windows(browser) as open_window:
        yield open_window


def test_every_browser_shows_the_stored_messages_after_chatting_during_faults(browser):
    with taught_cluster() as (cluster, _phones), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        prof.page.click("[data-tab=chat]")
        prof.enter("prof").page.click("button.invite")
        invitation = prof.page.locator(".invitation a")
        ana = window(invitation.get_attribute("href")).enter("ana")
        bia = window("http://" + invitation.text_content().upper()).enter("bia")
        expect(prof.page.locator(".invitation-help")).to_have_text("2 phones are connected.")
        prof.picture("invitation")
        prof.tap("Close")
        _talk_in_a_new_channel(ana, bia)
        _talk_directly(ana, prof)
        _moderate(prof, ana, bia)
        _survive_faults(cluster, prof, ana, bia)
        with Client(cluster.broker) as client:
            stored = [row.message for row in client.history(channel="geral", limit=500)]
        assert len(stored) == len(set(stored))
        for one in (prof, ana, bia):
            one.sees(stored[-1])
            assert one.texts() == stored
            expect(one.page.locator(".chat-unsent")).to_have_count(0)
            assert serious_accessibility_problems(one.page) == []


def _talk_in_a_new_channel(ana, bia):
    ana.say("bom dia, turma!")
    bia.sees("bom dia, turma!")
    ana.show_places()
    ana.tap("Join or create a channel")
    ana.page.fill("dialog input", "lab")
    ana.tap("Create # lab")
    ana.is_in("# lab")
    bia.show_places()
    bia.tap("Join or create a channel")
    bia.tap("# lab")
    bia.is_in("# lab")
    bia.open("geral")
    ana.say("o roteiro está aqui")
    ana.say("@bia você vem?")
    expect(bia.page.locator(".chat-back .num")).to_have_text("2")
    bia.show_places()
    expect(bia.page.locator("[data-place=lab] .num")).to_have_text(["@1", "2"])
    bia.picture("chat-places")
    bia.open("lab")
    expect(bia.page.locator(".chat-rule.unread")).to_have_text("2 unread")
    expect(bia.page.locator(".mention .chat-text")).to_have_text(["@bia você vem?"])
    expect(bia.page.locator("[data-place=lab] .num")).to_have_count(0)
    bia.page.fill(".chat-composer textarea", "vou sim")
    ana.tap("Menu")
    ana.picture("chat-menu")
    assert serious_accessibility_problems(ana.page) == []
    ana.page.get_by_label("Channel name").fill("provas")
    ana.tap("Rename")
    for one in (ana, bia):
        one.is_in("# provas")
    bia.tap("Send")
    ana.sees("vou sim")
    for one in (ana, bia):
        one.open("geral")


def _talk_directly(ana, prof):
    ana.show_places()
    ana.tap("Start a direct chat")
    ana.page.locator("dialog .chat-item", has_text="prof").click()
    ana.is_in("@ prof")
    ana.say("posso entregar amanhã?")
    expect(prof.page.locator('[data-place="@ana"] .num')).to_have_text("1")
    assert "amanhã" not in prof.page.content(), "a direct message is on the projector unasked"
    prof.open("@ana")
    prof.sees("posso entregar amanhã?")
    prof.say("pode")
    ana.sees("pode")
    for tab in ("log", "chat"):
        prof.page.click(f"[data-tab={tab}]")
    prof.is_in("No chat is open")
    assert "amanhã" not in prof.page.content()
    prof.open("geral")
    ana.open("geral")


def _moderate(prof, ana, bia):
    bia.say("palavrão")
    for one in (ana, prof):
        one.message("palavrão").locator(".chat-more").click()
    prof.tap("Hide this message from everybody")
    expect(prof.page.locator("dialog")).to_contain_text("This is permanent")
    bia.sees("palavrão")
    prof.tap("Yes")
    for one in (prof, ana, bia):
        expect(one.message("palavrão")).to_have_count(0)
    assert "palavrão" not in ana.page.locator(".chat-quote").inner_text()  # her menu was open meanwhile
    ana.page.keyboard.press("Escape")
    prof.page.locator(".chat-said", has_text="bia").locator(".chat-more").click()
    prof.tap("Mute the author of this message")
    expect(prof.page.locator("dialog")).to_contain_text("with: ana. Mute only this name, or the whole machine?")
    prof.picture("mute-question")
    prof.tap("Only bia")
    expect(bia.page.locator(".chat-rules")).to_contain_text("muted you")
    bia.type("desculpa")
    expect(bia.page.locator(".failed")).to_contain_text("Not sent. The teacher has muted you")
    prof.tap("Menu")
    prof.tap("Who can write")
    prof.tap("Let bia write again")
    expect(bia.page.locator(".chat-rules")).to_have_count(0)
    expect(bia.page.locator(".failed")).not_to_contain_text("muted")
    prof.tap("Close")
    prof.say("podem voltar")
    bia.sees("podem voltar")
    assert bia.page.locator(".chat-text").all_text_contents()[-2:] == ["desculpa", "podem voltar"], "it left its place"
    bia.tap("Send again")
    ana.sees("desculpa")


def _survive_faults(cluster, prof, ana, bia):
    prof.type("/kill s3")
    expect(prof.page.locator(".chat-notice")).to_contain_text("s3")
    # s3 was the coordinator. During the election the broker gives a write to any server, so a follower may confirm it.
    prof.say("quem coordena agora?")
    ana.say("dois de três já bastam")
    ana.message("dois de três já bastam").locator(".chat-stored").click()
    steps = ana.page.locator(".chat-journey tbody td:nth-child(2)")
    expect(steps).to_have_count(5)
    told = " | ".join(steps.all_text_contents())
    disks = r"on s[12]'s disk: 1 of 3 \| on s[12]'s disk: 2 of 3, a majority"
    assert re.fullmatch(
        rf"(s[12]) logs it as entry \d+ in epoch \d+ \| {disks} \| ✓ \1 confirms it \| not yet on s3's disk", told
    )
    ana.picture("chat-journey")
    ana.tap("Close")

    cluster.run("/kill s2")
    expect(ana.page.locator(".pill")).to_have_text("No majority")
    ana.type("tem alguém aí?")
    expect(ana.page.locator(".failed")).to_contain_text(re.compile("not sent", re.IGNORECASE))
    ana.page.reload()
    expect(ana.page.locator(".failed")).to_contain_text("tem alguém aí?")
    ana.picture("chat-refused")
    for name in ("s2", "s3"):
        cluster.run(f"/restart {name}")
    expect(ana.page.locator(".pill")).to_have_text("Healthy")
    ana.tap("Send again")
    bia.sees("tem alguém aí?")

    assert "done" in cluster.run("/skew s1,s2,s3 -1h")
    bia.say("que horas são?")
    prof.sees("que horas são?")
    assert prof.texts()[-1] == "que horas são?"
    prof.picture("chat")
    prof.tap("wall clock")
    expect(prof.page.locator(".chat-text").first).to_have_text("que horas são?")
    prof.tap("log")

    bia.hide(is_hidden=True)
    with Client(cluster.broker) as client:
        client.login("caio")
        for number in range(25):
            client.publish("caio", "geral", f"sonho {number}")
    ana.sees("sonho 24")
    assert "sonho 24" not in bia.texts()
    bia.hide(is_hidden=False)


def test_scrolling_back_reaches_the_first_message_and_keeps_a_bounded_window(room, window):
    cluster, phones = room
    with Client(cluster.broker) as client:
        client.login("davi")
        client.create_channel("antigo")
        for number in range(OLD):
            client.publish("davi", "antigo", f"n{number}")
    caio = window(phones).enter("caio")
    caio.type("/join antigo")
    caio.sees(f"n{OLD - 1}")
    seen = set()
    while "n0" not in seen:
        first = caio.texts()[0]
        caio.page.evaluate("document.querySelector('.chat-messages').scrollTop = 0")
        expect(caio.page.locator(".chat-text").first).not_to_have_text(first)
        expect(caio.message(first)).to_be_in_viewport()
        numbers = [int(text[1:]) for text in caio.texts()]
        assert numbers == list(range(numbers[0], numbers[0] + len(numbers)))
        seen |= set(caio.texts())
    assert len(seen) == OLD > 240 >= len(caio.texts())
    caio.tap("↓ Latest")
    expect(caio.message(f"n{OLD - 1}")).to_be_in_viewport()
    caio.tap("Menu")
    with caio.page.expect_download() as download:
        caio.tap("Save as a file")
    assert [line.split()[-1] for line in download.value.path().read_text().splitlines()] == [
        f"n{n}" for n in range(OLD)
    ]
    caio.tap("Search")
    caio.page.fill("dialog input", "N123")
    caio.page.keyboard.press("Enter")
    caio.page.click(".chat-found")
    expect(caio.message("n123")).to_be_in_viewport()


def test_duplicated_tab_sends_text_to_the_conversation_in_its_heading(room, window):
    cluster, phones = room
    cluster.run("/login prof")
    one = window(phones).enter("eva")
    with one.page.expect_popup() as popup:
        one.page.evaluate("void open(location.href)")  # it gets a copy of the tab's storage, as a duplicate does
    two = Window(popup.value)
    two.is_in("# geral")
    one.type("/join @prof")
    one.is_in("@ prof")
    two.type("/join geral")
    two.say("em público")
    one.say("segredo")
    with Client(cluster.broker) as client:
        assert [row.message for row in client.history(channel="geral") if row.user == "eva"] == ["em público"]
        assert [row.message for row in client.history(user="prof", peer="eva")] == ["segredo"]


def test_sending_a_direct_message_by_command_adds_the_conversation_to_the_list(room, window):
    window(room[1]).enter("rui")
    lia = window(room[1]).enter("lia")
    lia.type("/message rui até logo")
    lia.show_places()
    expect(lia.page.locator('[data-place="@rui"]')).to_be_visible()
    lia.page.click('[data-place="@rui"]')
    lia.sees("até logo")


def test_direct_message_that_fits_two_names_waits_for_a_choice(room, window):
    with Client(room[0].broker) as client:
        client.login("Ivo")
        client.login("Ivo Lima")
        teo = window(room[1]).enter_unprotected("teo")
        teo.type("/message Ivo Lima nota 4")
        teo.page.locator("dialog .chat-item", has_text="Ivo Lima").click()
        expect(teo.page.locator("dialog")).to_contain_text("Anybody can read messages to Ivo Lima")
        teo.tap("Yes")
        expect(teo.page.locator(".chat-notice")).to_contain_text("Sent to @Ivo Lima")
        assert [row.message for row in client.history(user="Ivo Lima")] == ["nota 4"]
        assert client.history(user="Ivo") == []


def test_flood_from_an_ignored_user_does_not_hide_earlier_messages_in_history_or_search(room, window):
    with Client(room[0].broker) as client:
        client.login("gabi")
        client.login("zeca")
        client.create_channel("barulho")
        client.publish("gabi", "barulho", "simulado na sexta")
        for number in range(300):
            client.publish("zeca", "barulho", f"simulado {number}")
    uli = window(room[1]).enter_unprotected("uli")
    uli.type("/ignore zeca")
    expect(uli.page.locator(".chat-notice")).to_contain_text("zeca")
    uli.type("/join barulho")
    uli.sees("simulado na sexta")
    uli.type("/search simulado")
    expect(uli.page.locator(".chat-found")).to_have_count(1)


def test_direct_message_that_is_refused_and_sent_again_stays_in_the_list(room, window):
    with Client(room[0].broker) as client:
        client.login("noel")
    refuse_once = """const real = fetch;
        globalThis.fetch = (path, options) => {
            if (path !== "chat/send") return real(path, options);
            globalThis.fetch = real;
            return Promise.resolve(Response.json({ error: "no", code: "no_quorum" }));
        };"""
    olga = window(room[1], before=refuse_once).enter("olga").agree_to_public("noel")
    olga.type("/message noel segredo")
    expect(olga.page.locator(".chat-notice")).to_contain_text("Can't reach a majority")
    olga.open("@noel")
    olga.tap("Send again")
    olga.sees("segredo")
    olga.page.wait_for_function("coreto.talk.conversations.all.get('@noel')?.joined")


def test_phone_chat_collapses_long_messages_keeps_drafts_and_supports_the_back_button(room, window):
    page = (rui := window(room[1]).enter("rui souza")).page
    rui.type("/join longas")
    rui.page.click("dialog button.primary")
    rui.is_in("# longas")
    rui.say("antes")
    rui.type("linha\n" * 200)
    folded = page.locator("[data-index]", has_text="linha")
    expect(folded.locator(".chat-text")).to_have_text("linha linha linha linha …")
    expect(page.locator("[data-index]:has([tabindex='0'])")).to_have_count(1)
    folded.locator(".chat-more").press("ArrowUp")
    expect(rui.message("antes").locator(".chat-more[tabindex='0']")).to_be_focused()
    rui.tap("Show all")
    expect(folded.locator(".chat-text")).to_have_text("linha " * 200)
    page.fill(".chat-composer textarea", "rascunho")
    page.reload()
    expect(page.locator(".chat-composer textarea")).to_have_value("rascunho")
    rui.tap("Menu")
    expect(page.locator("dialog")).to_be_visible()
    page.evaluate("history.back()")
    expect(page.locator("dialog")).to_have_count(0)
    page.evaluate("history.back()")
    expect(page.locator(".chat-places")).to_be_visible()


def test_phone_stops_showing_healthy_while_its_update_stream_is_silent(room, window):
    lose_network = """const real = fetch;
        globalThis.fetch = async (path, options) => {
            if (path === "live" && globalThis.isLost) throw new TypeError("no network");
            const answer = await real(path, options);
            const transform = (part, stream) => globalThis.isLost || stream.enqueue(part);
            return path === "live" ? new Response(answer.body.pipeThrough(new TransformStream({ transform }))) : answer;
        };"""
    phone = window("about:blank", before=lose_network)
    page = phone.page
    page.clock.install()
    page.goto(room[1])
    phone.enter("sara")
    expect(page.locator(".pill")).to_have_text("Healthy")
    page.evaluate("globalThis.isLost = true")
    page.clock.fast_forward(10_000)  # `SILENCE_MS` in link.js
    expect(page.locator(".pill.bad")).to_be_visible()
    page.evaluate("globalThis.isLost = false")
    expect(page.locator(".pill")).to_have_text("Healthy")


def test_link_ends_before_closing_quotes_brackets_and_ellipses(room, window):
    text = "“http://a.test/1” http://a.test/2… ‘http://a.test/3’ «http://a.test/4». [http://a.test/5] http://a.test/[6]"
    phone = window(room[1]).enter_unprotected("quoter")
    phone.say(text)
    links = phone.message(text).locator("a").all_text_contents()
    assert links == [f"http://a.test/{path}" for path in ("1", "2", "3", "4", "5", "[6]")]


def test_hostile_text_is_escaped_and_command_output_stays_outside_the_conversation(room, window):
    phone = window(room[1], before=NO_STORAGE).enter("<b>__proto__")
    phone.say(HOSTILE)
    said = phone.message(HOSTILE)
    assert [link.get_attribute("href") for link in said.locator("a").all()] == ["https://example.org/a?b=1"]
    assert said.locator(".chat-link").all_text_contents() == ["#geral"]
    assert said.locator("img, b").count() == 0
    before = phone.texts()
    phone.page.fill(".chat-composer textarea", "/he")
    phone.page.locator(".chat-suggestions button", has_text="/help").click()
    phone.tap("Send")
    expect(phone.page.locator(".chat-table")).to_contain_text("/join")
    assert "/kill" not in phone.page.text_content(".chat-table")
    phone.picture("chat-help")
    phone.tap("Close")
    phone.type("/kill s3")
    expect(phone.page.locator(".chat-notice")).to_contain_text("You cannot use /kill")
    expect(phone.page.locator(".chat-composer textarea")).to_have_value("/kill s3")
    assert phone.texts() == before
    phone.page.reload()
    expect(phone.page.locator(".chat-entrance")).to_be_visible()  # the key stayed in the address


def test_teacher_in_a_short_window_can_reach_the_input_and_see_tables(room, window):
    prof = window(room[0].address, LOW, before=NO_STORAGE)
    prof.page.click(".tab-menu > button")
    prof.page.click("[data-tab=chat]")
    prof.enter("prof").say("a janela é baixa")
    field = prof.page.locator(".chat-composer textarea")
    expect(field).to_be_in_viewport(ratio=1)
    assert field.evaluate(
        "one => (box => document.elementFromPoint(box.x + 9, box.y + 9))(one.getBoundingClientRect()) === one"
    )
    prof.picture("chat-low")
    prof.type("/servers")
    expect(prof.page.locator(".chat-table tbody td:first-child")).to_have_text(["s1", "s2", "s3"])


def test_browser_tab_with_an_expired_key_recovers_when_the_new_url_is_pasted(room, window):
    _cluster, phones = room
    phone = window(phones.partition("#")[0] + "#k=old")
    expect(phone.page.get_by_role("alert")).to_contain_text("This address has expired")
    assert all("403" in error for error in phone.errors)
    phone.errors.clear()
    phone.page.evaluate("address => { location.href = address; }", phones + ").")
    phone.enter("gil")
    assert "#" not in phone.page.url


def test_phone_cannot_moderate_and_a_message_that_is_sent_twice_is_stored_once(room):
    cluster, phones = room
    phone = cluster._replace(address=phones)
    asked = {"lang": "en", "user": "hugo"}
    phone.ask("/chat/enter", asked)
    sent = [phone.ask("/chat/send", {**asked, "place": "geral", "text": "uma vez", "id": "1"}) for _ in range(2)]
    assert sent[0] == sent[1]
    page = phone.ask("/chat/history", {**asked, "place": "geral"})["messages"]
    assert [one["index"] for one in page if one["text"] == "uma vez"] == [sent[0]["index"]]
    with closing(HTTPConnection(urlsplit(phones).netloc, timeout=60)) as connection:
        connection.request("POST", "/chat/moderate", json.dumps({**asked, "action": "close"}), headers_of(phones))
        assert connection.getresponse().status == 403


def test_web_chat_lists_all_conversations_and_labels_truncated_results(browser):
    students = [f"aluno{number:03}" for number in range(105)]
    with taught_cluster() as (cluster, _phones), windows(browser) as window, Client(cluster.broker) as client:
        client.login("prof")
        for channel in ("sala", "geral"):
            client.create_channel(channel)
            client.mark_place("prof", channel, joined=True)
        for student in students:
            client.login(student)
            client.message(student, "prof", "oi")
            client.publish(student, "sala", "presente")
        prof = window(cluster.address, PROJECTOR)
        prof.page.click("[data-tab=chat]")
        prof.enter("prof")
        expect(prof.page.locator(".chat-unread")).to_have_text(["99+"] + ["1"] * len(students))
        expect(prof.page.locator("[data-tab=chat] .num")).to_have_text("99+")
        prof.tap("Start a direct chat")
        expect(prof.page.locator(".chat-partial")).to_contain_text("Showing 100 of 105.")
        prof.tap("Close")
        prof.page.fill(".chat-composer textarea", "/search presente")
        prof.tap("Send")
        expect(prof.page.locator("dialog [role=status]")).to_contain_text("Showing the newest 50 matches.")
