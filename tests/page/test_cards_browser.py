"""Each lesson from its first card to its sheet, in a real browser, on a real cluster, with three phones that vote."""

import os

import pytest
from playwright.sync_api import expect

from coreto import Client
from coreto.lab.cards import lessons
from coreto.lab.guide import documents
from tests.support.browser import serious_accessibility_problems
from tests.support.classroom import PICTURES, PROJECTOR, taught_cluster, windows
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)
LESSONS = {lesson.name: lesson for lesson in lessons(documents(), "en")}
REFUSED = "tem alguém aí?"
"""The message of the cards without a majority."""


def _row(page, server):
    return page.locator(f".log-grid [data-server={server}]")


def _is_last_and_an_hour_older(page, broker):
    expect(page.locator("[data-index] .chat-text").last).to_have_text("que horas são?")
    with Client(broker) as client:
        before, last = client.history(channel="geral", limit=2)
    assert last.clock > before.clock
    assert last.time < before.time - 3000


def _leaves_out(page, cluster, name):
    wait_until(lambda: name in _corrections(cluster)[-1:], f"{name} is corrected", 60)
    expect(page.locator(".round .liar th")).to_have_text(name)


def _corrections(cluster):
    return [row["what"].split()[0] for row in cluster.run("/why clock")["rows"] if "corrects" in row["what"]]


SEEN = {
    ("first-chat", 1): lambda page, _cluster: expect(_row(page, "s3")).to_contain_text("oi, bia"),
    ("first-chat", 2): lambda page, _cluster: expect(page.locator("h1")).to_contain_text("only a send adds 1"),
    ("first-chat", 3): lambda page, cluster: _is_last_and_an_hour_older(page, cluster.broker),
    ("first-chat", 4): lambda page, _cluster: expect(page.locator(".chat-text").first).to_have_text("que horas são?"),
    ("failover", 1): lambda page, _cluster: expect(_row(page, "s1")).to_contain_text("e agora?"),
    ("failover", 3): lambda page, _cluster: expect(page.locator(".health")).to_contain_text("No majority"),
    ("failover", 5): lambda page, _cluster: expect(_row(page, "s3")).to_contain_text("e agora?"),
    ("clocks", 1): lambda page, cluster: _leaves_out(page, cluster, "s1"),
    ("clocks", 2): lambda page, cluster: _leaves_out(page, cluster, "s3"),
    ("clocks", 3): lambda page, _cluster: expect(page.locator("h1")).to_contain_text("all are off by +"),
    ("clocks", 4): lambda page, _cluster: expect(page.locator("h1")).not_to_contain_text("off by"),
    ("partition", 0): lambda page, _cluster: expect(page.locator(".log-grid tfoot")).to_contain_text("2 of 3"),
    ("partition", 1): lambda page, _cluster: expect(_row(page, "s1")).to_contain_text("dois de três"),
    ("partition", 2): lambda page, _cluster: expect(_row(page, "s1")).to_contain_text("quem manda agora?"),
    ("partition", 3): lambda page, _cluster: expect(page.locator(".promises")).to_contain_text("3 of 4, 3 of 5"),
    ("partition", 5): lambda page, _cluster: expect(_row(page, "s3")).to_contain_text("quem manda agora?"),
}
"""What the real cluster must show after a card, for the card's answer to be true."""


@pytest.mark.parametrize("name", LESSONS)
def test_lesson_is_played_from_its_first_card_to_its_sheet(name, browser):
    lesson = LESSONS[name]
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        phones = [window(address).enter("ana"), window(address).enter("bia"), window(address)]  # one has no name
        page = prof.page
        page.click("[data-tab=learn]")
        page.click(f"[data-lesson={name}] button")
        for number, card in enumerate(lesson.cards):
            shown = page.locator(f'[data-card="{number}"]')
            expect(shown).to_contain_text(card.sentence.replace("`", ""))
            if card.choices:
                _vote(prof, phones, card, f"{name}-{number + 1}")
            if card.choices or card.action:
                expect(shown.locator(".lesson-result")).to_have_count(0)
                _press(page, "Space" if card.choices else "n")
            _check_result(shown, phones, card)
            expect(page.locator("nav [aria-current=page]")).to_have_attribute("data-tab", card.lens.partition("-")[0])
            SEEN.get((name, number), lambda _page, _cluster: None)(page, cluster)
            _take_pictures(prof, f"{name}-{number + 1}")
            _press(page, "PageDown")
        expect(page.locator(".lesson-sheet li")).to_have_count(len(lesson.sheet))
        prof.picture(f"{name}-sheet")
        prof.tap("End the lesson")
        expect(page.locator("[data-lesson]")).to_have_count(len(LESSONS))
        for phone in phones:
            expect(phone.page.locator(".poll, .poll-result")).to_have_count(0)


def _press(page, key):
    expect(page.locator(".lesson-advance:enabled[aria-busy=false]")).to_be_visible()
    page.keyboard.press(key)


def _vote(prof, phones, card, name):
    """The first phone changes its mind; then two are right, and the last one is wrong."""
    wrong = (card.answer + 1) % len(card.choices)
    for phone, choice in [(phones[0], wrong), *zip(phones, (card.answer, card.answer, wrong), strict=True)]:
        expect(phone.page.locator(".poll h1")).to_have_text(card.sentence.replace("`", ""))
        phone.page.locator(".poll-choice").nth(choice).tap()
        expect(phone.page.locator(".poll-choice").nth(choice)).to_have_attribute("aria-pressed", "true")
    counts = {card.answer: "2", wrong: "1"}
    expect(prof.page.locator(".lesson-bar b")).to_have_text([counts.get(n, "0") for n in range(len(card.choices))])
    expect(prof.page.locator(".lesson-invitation")).to_contain_text("3 of 3 voted")
    prof.picture(f"{name}-vote")
    phones[0].picture(f"{name}-phone")
    if name == "failover-5":
        expect(prof.page.locator(".health")).to_contain_text("No majority")
        assert serious_accessibility_problems(prof.page) == serious_accessibility_problems(phones[0].page) == []


def _check_result(shown, phones, card):
    expect(shown.locator(".lesson-result")).to_contain_text(card.result.replace("`", "").replace("*", ""))
    if card.choices:
        expect(shown).to_contain_text("2 of 3 predicted this.")
        expect(phones[0].page.locator(".poll-result")).to_contain_text("You were right.")
        expect(phones[2].page.locator(".poll-result.wrong")).to_contain_text(card.choices[card.answer])
    for text in (line for line in card.action if not line.startswith("/")):
        expect(shown.locator(".lesson-outcome")).to_contain_text(
            "Not sent. No majority" if text == REFUSED else "stored"
        )
        if text != REFUSED:
            phones[1].sees(text)


def _take_pictures(prof, name):
    """Save the lens, and each of its steps."""
    prof.picture(name)
    page = prof.page
    if os.environ.get(PICTURES) and page.locator("main .next").count():
        for step in range(1, 10):
            page.keyboard.press("Space")
            if not page.evaluate("coreto.page.walk"):
                break
            prof.picture(f"{name}-step-{step}")
