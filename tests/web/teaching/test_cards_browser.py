"""Each lesson from its first card to its sheet, in a real browser, on a real cluster, with a class that never rests."""

from types import SimpleNamespace

import pytest
from playwright.sync_api import expect

from coreto import Client
from coreto.teaching.learning_path import steps
from coreto.web.chat.requests import PAGE_MESSAGES
from tests.support.browser import accessibility_problems
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS, Run, give_lesson, is_before_an_earlier_one, photograph
from tests.support.lesson_room import lesson_room
from tests.support.students import noisy_class

pytestmark = pytest.mark.timeout(600)
FURTHER = pytest.mark.nightly("a cluster and a whole class for each lesson; CI gives one to a small class")


def test_every_lesson_card_is_covered_by_display_and_outcome_checks():
    run = Run(SimpleNamespace(voters=["s1", "s2", "s3"], learners=[], journal=None))
    cards = {(name, number): card for name, lesson in LESSONS.items() for number, card in enumerate(lesson.cards)}
    assert {place for place, card in cards.items() if card.tab != "learn"} <= set(run.pictures()) <= set(cards)
    assert {place for place, card in cards.items() if card.facts and not card.moves} == set(run.truths())
    assert [card.action for card in cards.values() if card.action and not card.facts] == [("/show lamport on",)]


@pytest.mark.parametrize(
    ("name", "count"), [("request-reply", 8), *(pytest.param(name, 20, marks=FURTHER) for name in LESSONS)]
)
def test_lesson_cards_display_correctly_while_students_chat_and_vote(name, count, browser, tmp_path):
    with lesson_room(tmp_path, bots=2) as room, noisy_class(room.phones, count) as students, windows(browser) as window:
        prof = window(room.cluster.address, PROJECTOR)
        prof.page.wait_for_function(
            "() => coreto.app.player.history.writes.all.some(({ entry }) => entry.user === 'bot1')"
        )
        give_lesson(name, room, prof, students, talks_long=True)


def test_phones_do_not_show_the_answer_to_a_vote_and_forget_an_outage_that_is_over(browser):
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof, phone, latecomer = window(cluster.address, PROJECTOR), window(address).enter("ana"), window(address)
        assert "error" not in cluster.run("/kill s2,s3")
        expect(latecomer.page.locator(".chat-entrance")).to_contain_text("A message gets its ✓ when it is stored.")
        latecomer.picture("join")
        status = phone.page.locator(".pill")
        for card, texts in ((2, ["No majority"]), (3, []), (5, ["No majority"])):  # the vote is on card 4
            prof.page.evaluate("(card) => coreto.app.link.post('present', { lesson: 'failover', card })", card)
            expect(status).to_have_text(texts)
        latecomer.try_name("davi")
        latecomer.protect_if_asked()
        expect(latecomer.page.locator(".chat-notice")).to_contain_text("majority")
        assert "error" not in cluster.run("/restart s2,s3")
        expect(latecomer.page.locator(".chat-notice")).to_have_count(0)


def test_teacher_can_chat_beside_a_card_about_something_else(browser):
    with taught_cluster() as (cluster, _address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        prof.page.evaluate("coreto.app.link.post('present', { lesson: 'failover', card: 1 })")
        expect(prof.page.locator(".lesson-card.beside .lesson-advance")).to_be_enabled()
        prof.page.click("[data-tab=chat]")
        prof.enter("prof").say("hello")
        prof.page.keyboard.type("no a 1\n")
        prof.sees("no a 1")
        expect(prof.page.locator(".lesson-card.asking")).to_have_attribute("data-card", "1")


def test_plan_opens_at_the_current_card(browser):
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        window(address).enter("ana")
        prof.page.evaluate("coreto.app.link.post('present', { lesson: 'failover', card: 3 })")
        expect(prof.page.locator(".lesson-card")).to_have_attribute("data-card", "3")
        with prof.page.expect_popup() as popup:
            prof.page.get_by_role("link", name="Plan").click()
        heading = popup.value.locator(":target")
        expect(heading).to_have_text("4. " + prof.page.locator("#lesson-question").inner_text())
        expect(heading).to_be_in_viewport()


def test_chat_sorted_by_wall_clock_shows_an_earlier_message_after_many_backdated_ones(browser):
    with taught_cluster(servers=1) as (cluster, _address), Client(cluster.broker) as client, windows(browser) as window:
        client.login("ana")
        client.create_channel("geral")
        client.publish("ana", "geral", "on time")
        assert "error" not in cluster.run("/skew s1 -1h")
        indexes = [client.publish("ana", "geral", "an hour early")["index"] for _number in range(PAGE_MESSAGES + 1)]
        prof = window(cluster.address, PROJECTOR)
        page = prof.page
        page.click("[data-tab=chat]")
        prof.enter("bia")
        expect(page.locator(".chat-said")).to_have_count(PAGE_MESSAGES)
        written = {"text": "an hour early", "code": "", "index": indexes[-1], "user": "ana"}
        for card in ({"card": 3, "is_answered": True, "outcomes": [written]}, {"card": 4}):
            page.evaluate("(card) => coreto.app.link.post('present', card)", {"lesson": "first-chat", **card})
        is_before_an_earlier_one(page)
        expect(page.locator(".chat-said .chat-text").last).to_have_text("on time")


def test_web_interface_lists_the_same_lessons_as_the_terminal(browser):
    with taught_cluster() as (cluster, _address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        page = prof.page
        page.click("[data-tab=learn]")
        path = page.locator("[data-lesson], [data-step], [data-lesson] [data-puzzle], [data-exercise]")
        listed = [step.name for step in steps("en")]
        expect(path).to_have_count(len(listed))
        names = path.evaluate_all(
            "(all) => all.map(({ dataset }) => dataset.lesson ?? dataset.step ?? dataset.puzzle ?? dataset.exercise)"
        )
        assert names == listed
        expect(page.locator("[data-lesson]").last).to_be_in_viewport(ratio=1)
        assert accessibility_problems(page) == []
        photograph(prof, "path")
        # The card comes through the stream, and the answer to its request is held back, as on a busy machine.
        page.evaluate("""() => {
            const { link } = coreto.app;
            const post = link.post.bind(link);
            const released = new Promise((release) => (globalThis.release = release));
            link.post = async (path, data) =>
                (await Promise.all([post(path, data), path === "present" && released]))[0];
        }""")
        page.click("[data-lesson=bully] button.primary")
        prof.tap("End the lesson")
        page.evaluate("release()")
        expect(page.locator("[data-lesson]")).to_have_count(len(LESSONS))
