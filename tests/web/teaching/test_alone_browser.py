"""Somebody takes the lessons alone, in a real browser, on a cluster that has just started."""

import pytest
from playwright.sync_api import expect

from tests.support.browser import accessibility_problems
from tests.support.classroom import PROJECTOR, windows
from tests.support.lesson_cards import LESSONS
from tests.support.lone_learner import LoneLearner
from tests.support.pages import shown_cluster

pytestmark = pytest.mark.timeout(600)


def take_alone(browser, name, **how):
    with shown_cluster() as cluster, windows(browser) as window:
        learner = LoneLearner(window(cluster.address, PROJECTOR), broker=cluster.broker, **how)
        expect(learner.page.locator(".health")).to_contain_text("Healthy")
        learner.activate(learner.page.locator("[data-tab=learn]"))
        learner.activate(learner.page.locator(f"[data-lesson={name}] button.primary"))
        learner.take(name)
        learner.activate(learner.button("End the lesson").first)
        expect(learner.page.locator(f"[data-lesson={name}]")).to_contain_text("✓ challenge solved")
        assert learner.problems == []


def test_lesson_can_be_completed(browser):
    take_alone(browser, "request-reply", by_keyboard=False)


@pytest.mark.parametrize("name", LESSONS)
@pytest.mark.release("ten lessons on ten clusters; CI runs one")
def test_lesson_can_be_completed_by_mouse_and_explains_each_wrong_answer(name, browser):
    take_alone(browser, name, by_keyboard=False, looks=True)


@pytest.mark.parametrize("name", LESSONS)
@pytest.mark.release("ten lessons on ten clusters; CI runs one")
def test_lesson_and_its_challenge_can_be_finished_by_keyboard(name, browser):
    take_alone(browser, name, by_keyboard=True)


@pytest.mark.nightly("the start screen needs an unused cluster, and resuming repeats a real kill and its election")
def test_start_screen_offers_the_first_lesson_and_later_resumes_where_the_user_stopped(browser):
    first, second = LESSONS["first-chat"], LESSONS["failover"]
    with shown_cluster() as cluster, windows(browser) as window:
        learner = LoneLearner(window(cluster.address, PROJECTOR), by_keyboard=False)
        page = learner.page
        expect(page.locator(".lesson-invite")).to_be_in_viewport(ratio=1)
        assert accessibility_problems(page) == []
        page.click(f'.lesson-invite button:has-text("Lesson 1: {first.title}")')
        expect(learner.card.locator("h1")).to_have_text(first.cards[0].sentence)
        learner.activate(learner.button("End the lesson"))
        page.click("[data-tab=learn]")
        page.click("[data-lesson=failover] button.primary")
        for number, card in enumerate(second.cards[:2]):
            learner.answer(card, number)
            learner.go_on("Next card")
        expect(learner.card).to_have_attribute("data-card", "2")
        learner.activate(learner.button("End the lesson"))
        expect(page.locator("[data-lesson=failover]")).to_contain_text("Continue at card 3")
        assert cluster.run("/faults")["rows"] == []

        page = window(cluster.address, PROJECTOR).page
        page.click(f'.lesson-invite button:has-text("Lesson 4: {second.title} · 3/6")')
        expect(page.locator(".lesson-card h1")).to_have_text(second.cards[2].sentence)
        expect(page.locator(".voter.down")).to_have_count(1)
