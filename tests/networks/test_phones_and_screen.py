"""A lesson with two phones and a second screen, each on a machine with an address of its own."""

from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from tests.networks.http_proxy import proxy_on
from tests.support.classroom import PHONE, PROJECTOR, windows
from tests.support.lesson_cards import LESSONS
from tests.support.presenting import act, wait_until_idle

pytestmark = pytest.mark.timeout(600)


@pytest.mark.nightly("needs four browsers, each on a machine with its own address")
def test_muting_one_phone_leaves_the_other_alone_and_the_screen_follows_the_lesson(room, browser):
    with ExitStack() as stack:
        proxies = {machine: stack.enter_context(proxy_on(machine, room)) for machine in room.machines}
        window = stack.enter_context(windows(browser))
        teacher = room.start_teacher()
        prof = window(teacher.shows(r"(http://\S+)\s")[1], PROJECTOR, proxy=proxies[room.first])
        teacher.shows("You are in geral")
        prof.page.click("[data-tab=chat]")
        assert prof.page.evaluate("coreto.talk.enter('prof', { protect: true })") == {}
        prof.page.click("button.invite")
        invitation = prof.page.locator(".invitation a").get_attribute("href")
        prof.tap("Close")
        bia = window(invitation, PHONE, proxy=proxies[room.second]).enter("bia")
        caio = window(invitation, PHONE, proxy=proxies[room.third]).enter("caio")
        watch_address = teacher.type("/invite screen", r"(http://\S+#k=\S+)\s")[1]
        screen = window(watch_address, PROJECTOR, proxy=proxies[room.student]).page

        caio.say("ofensa")
        prof.type("/class mute caio")
        expect(prof.page.locator(".chat-notice")).to_contain_text(f"anybody else at {room.third.address}")
        caio.type("de novo")
        expect(caio.page.locator(".failed")).to_contain_text("The teacher has muted you")
        bia.say("ainda escrevo")
        expect(bia.page.locator(".chat-rules")).to_have_count(0)

        lesson = LESSONS["bully"]
        question = next(index for index, card in enumerate(lesson.cards) if card.choices)
        prof.page.click("[data-tab=learn]")
        prof.page.click("[data-lesson=bully] button.primary")
        prof.page.locator(".lesson-card").or_(prof.page.locator(".lesson-misfit button")).wait_for()
        if prof.page.locator(".lesson-misfit").count():  # the room has one server, and this lesson uses a sandbox
            act(prof.page, ".lesson-misfit button")
        wait_until_idle(prof.page)
        for _card in range(question):
            act(prof.page, ".lesson-advance")
        for phone, choice in ((bia, 0), (caio, 1)):
            phone.page.locator(".poll-choice").nth(choice).click()
        expect(screen.locator(".lesson-invitation")).to_contain_text("2 of 2 voted")
        act(prof.page, ".lesson-advance")
        tally = ["1", "1", *["0"] * (len(lesson.cards[question].choices) - 2)]
        for page in (prof.page, screen):
            expect(page.locator(".lesson-tally b")).to_have_text(tally)

        # This screen may be a student's, so it gets each answer only when it is revealed.
        prof.page.evaluate("(card) => coreto.app.link.post('present', { lesson: 'bully', card })", len(lesson.cards))
        for ending in ("summary", "challenge", "code", "sheet"):
            expect(screen.locator(f".lesson-card.{ending}")).to_be_visible()
            wait_until_idle(prof.page)
            prof.page.keyboard.press("PageDown")
        expect(screen.locator(".lesson-sheet p")).to_have_count(1)
