"""Each lesson from its first card to its sheet, in a real browser, on a real cluster, with a class that never rests."""

import os

import pytest
from playwright.sync_api import expect

from coreto import Client
from coreto.lab.cards import LETTERS, lessons
from coreto.lab.guide import documents
from coreto.lab.path import steps
from tests.support.browser import serious_accessibility_problems
from tests.support.classroom import PICTURES, PROJECTOR, taught_cluster, windows
from tests.support.students import noisy_class
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)
LESSONS = {lesson.name: lesson for lesson in lessons(documents(), "en")}
REFUSED = "tem alguém aí?"
"""The message of the cards without a majority."""
FLOODED = {("first-chat", 3), ("partition", 0)}
"""After these cards, more is written than the chat and the Log lens keep."""
FLOOD = 260


def headline(text):
    return lambda page: expect(page.locator("main h1")).to_contain_text(text)


def has(selector, text):
    return lambda page: expect(page.locator(selector)).to_contain_text(text)


def marked_on(text, *servers):
    """The entry that the card is about is on these servers, and on no other."""

    def check(page):
        for name in ("s1", "s2", "s3"):
            row = page.locator(f".log-grid [data-server={name}]")
            expect(row.locator(".pinned .text")).to_have_text([text] * (name in servers))
        expect(page.locator(".entry.pinned").first).to_be_in_viewport(ratio=0.9)

    return check


def in_chat(text):
    def check(page):
        expect(page.locator(".chat-said.pinned .chat-text")).to_have_text(text)
        expect(page.locator(".chat-said.pinned")).to_be_in_viewport(ratio=0.9)

    return check


def is_last(page):
    expect(page.locator("[data-index].chat-said").last).to_contain_text("que horas são?")


def is_before_an_earlier_one(page):
    """Students may also have written while the clocks were back, so it need not be the very first."""
    page.wait_for_function("""() => {
        const index = (element) => Number(element.dataset.index);
        const later = [...document.querySelectorAll(".chat-said.pinned ~ [data-index]")];
        return later.some((one) => index(one) < index(document.querySelector(".chat-said.pinned")));
    }""")


def numbers(*values):
    return lambda page: expect(page.locator(".event .value")).to_have_text(list(map(str, values)))


def roofs(selector, *servers):
    names = f"{selector} [data-server]:has(.roof) :is(.server, .ring) b"
    return lambda page: expect(page.locator(names)).to_have_text(list(servers))


def rivals(bully, majority):
    return roofs("[data-rule=bully]", *bully.split()), roofs("[data-rule=majority]", *majority.split())


ALL = ("s1", "s2", "s3")
IS_REFUSED = (
    headline(f"“{REFUSED}” was refused"),
    has("tfoot .turned-away", "0 of 3"),
    lambda page: expect(page.locator(".count.warn")).to_have_count(0),
)
SEEN = {
    ("first-chat", 0): [in_chat("bom dia, turma!")],
    ("first-chat", 1): [headline("“oi, bia” is on 2 of 3 disks and committed")],
    ("first-chat", 2): [headline("only a send adds 1"), numbers(1, 2, 2, 3, 1, 3)],
    ("first-chat", 3): [in_chat("que horas são?"), is_last],
    ("first-chat", 4): [in_chat("que horas são?"), is_before_an_earlier_one],
    ("failover", 0): [marked_on("oi", *ALL), roofs(".log-grid", "s3")],
    ("failover", 1): [marked_on("e agora?", "s1", "s2"), headline("“e agora?” is on 2 of 3 disks and committed")],
    ("failover", 2): [roofs(".voters", "s2")],
    ("failover", 3): [has(".health", "No majority"), roofs(".voters")],
    ("failover", 4): IS_REFUSED,
    ("failover", 5): [marked_on("e agora?", *ALL)],
    ("clocks", 0): [has(".lesson-bars .right", "10:00:01")],
    ("clocks", 1): [has(".round .liar th", "s1")],
    ("clocks", 2): [has(".round .liar th", "s3")],
    ("clocks", 3): [headline("all are off by +")],
    ("clocks", 4): [lambda page: expect(page.locator("main h1")).not_to_contain_text("off by")],
    ("partition", 0): [
        marked_on("dois de três", "s2", "s3"),
        headline("“dois de três” is on 2 of 3 disks and committed"),
    ],
    ("partition", 1): [marked_on("dois de três", *ALL)],
    ("partition", 2): [marked_on("quem manda agora?", "s1", "s2"), roofs(".log-grid", "s2")],
    ("partition", 3): [has(".promises", "3 of 4, 3 of 5"), roofs(".voters")],
    ("partition", 4): IS_REFUSED,
    ("partition", 5): [marked_on("quem manda agora?", *ALL)],
    ("two-coordinators", 0): [roofs(".log-grid", "s2", "s3"), headline("each believe that they coordinate")],
    ("two-coordinators", 1): [marked_on("x", "s3"), headline("“x” is on 1 of 3 disks")],
    ("two-coordinators", 2): [marked_on("y", "s1", "s2"), headline("committed"), roofs(".log-grid", "s2", "s3")],
    ("two-coordinators", 3): [headline("“x” was never committed, and is rolled back"), roofs(".log-grid", "s2")],
    ("two-coordinators", 4): [headline("“x” is on 2 of 5 disks, but lost"), has(".legend", "epoch 3.s5, under s5")],
    ("bully", 0): rivals("s2", "s2"),
    ("bully", 1): rivals("s3", "s3"),
    ("bully", 2): rivals("s2 s3", "s2"),
    ("bully", 3): rivals("s2 s3", "s3"),
    ("bully", 4): rivals("s1", ""),
    ("bully", 5): [roofs(".voters", "s2")],
    ("bully", 6): [has(".health", "Healthy")],
    ("vector-clocks", 0): [has(".cards", "The 1 of ana is less than 3, but it cannot have caused")],
    ("vector-clocks", 1): [numbers("1,0,0", "0,0,1", "0,0,2", "0,0,3")],
    ("vector-clocks", 2): [has(".cards .selected", "max((0,1,0), (2,0,0)) + (0,1,0) = (2,2,0)")],
    ("vector-clocks", 3): [has(".event.selected", "2,3,1"), has(".event.past >> nth=0", "1,0,0")],
    ("vector-clocks", 4): [has(".cards", "(3,0,0) and (2,3,1): each is larger at some place")],
    ("own-client", 1): [has(".stage", "proxy")],
    ("own-client", 2): [has(".cards .selected", "7 + 1 = 8"), has(".event.receive >> nth=-1", "max(2,7)")],
}
"""What the lens must show after a card, for the card's answer to be true."""


def test_every_card_with_a_lens_has_a_check_of_its_picture():
    cards = {(name, number): card for name, lesson in LESSONS.items() for number, card in enumerate(lesson.cards)}
    assert {place for place, card in cards.items() if card.lens != "learn"} <= set(SEEN) <= set(cards)


@pytest.mark.long
@pytest.mark.parametrize("name", LESSONS)
def test_each_card_keeps_its_picture_while_twenty_students_chat_and_vote(name, browser):
    lesson = LESSONS[name]
    with taught_cluster() as (cluster, address), noisy_class(address) as students, windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        page = prof.page
        page.click("[data-tab=learn]")
        page.click(f"[data-lesson={name}] button.primary")
        if lesson.cards[0].action or lesson.cards[0].choices:
            expect(page.locator(".invitation-code")).to_be_visible()
        for number, card in enumerate(lesson.cards):
            shown = page.locator(f'[data-card="{number}"]')
            expect(shown).to_contain_text(plain(card.sentence))
            if card.choices:
                expect(page.locator(".lesson-invitation")).to_contain_text("20 of 20 voted")
                expect(page.locator(".lesson-bar")).to_have_count(0)
            if card.choices or card.action:
                expect(shown.locator(".lesson-result")).to_have_count(0)
                take_pictures(prof, f"{name}-{number + 1}-open")
                press(page, "Space" if card.choices else "n")
            check_result(shown, card, students)
            if REFUSED not in card.action and any(not line.startswith("/") for line in card.action):
                students.write_more(10)
            if (name, number) in FLOODED:
                flood(cluster, page)
            expect(page.locator("nav [data-tab][aria-current]")).to_have_attribute(
                "data-tab", card.lens.partition("-")[0]
            )
            for check in SEEN.get((name, number), ()):
                check(page)
            take_pictures(prof, f"{name}-{number + 1}")
            press(page, "n")
        expect(page.locator(".lesson-sheet li")).to_have_count(len(lesson.sheet))
        take_pictures(prof, f"{name}-sheet")
        prof.tap("End the lesson")
        expect(page.locator("[data-lesson]")).to_have_count(len(LESSONS))
        wait_until(lambda: students.poll is None, "the phones have no vote", 60)


def plain(text):
    return text.replace("`", "").replace("*", "")


def press(page, key):
    expect(page.locator(".lesson-advance:enabled")).to_be_visible()
    page.keyboard.press(key)


def flood(cluster, page):
    with Client(cluster.broker) as client:
        for _number in range(FLOOD):
            index = client.publish("aluno0", "geral", "kkk")["index"]
    page.wait_for_function("(index) => coreto.page.state.roles.s3.log.commit >= index", arg=index)


def check_result(shown, card, students):
    expect(shown.locator(".lesson-result")).to_contain_text(plain(card.result))
    expect(shown).to_contain_text(plain(card.sentence))
    if card.choices:
        expect(shown).to_contain_text(f"Answer {LETTERS[card.answer]}: {card.choices[card.answer]}")
        expect(shown).to_contain_text(f"{students.votes(len(card.choices))[card.answer]} of 20 predicted this.")
    for text in (line for line in card.action if not line.startswith("/")):
        expect(shown.locator(".lesson-outcome")).to_contain_text(
            "Not sent. No majority" if text == REFUSED else "stored"
        )


def take_pictures(prof, name):
    for language in ("PT", "EN") if os.environ.get(PICTURES) else ():
        prof.page.get_by_role("button", name=language, exact=True).click()
        prof.picture(f"{name}.{language.lower()}")


def test_page_has_the_path_of_the_terminal_and_a_lesson_ends_while_its_last_request_is_unanswered(browser):
    with taught_cluster() as (cluster, _address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        page = prof.page
        page.click("[data-tab=learn]")
        path = page.locator("[data-lesson], [data-step]")
        expect(path).to_have_count(len(steps("en")))
        names = path.evaluate_all("(all) => all.map(({ dataset }) => dataset.lesson ?? dataset.step)")
        assert names == [step.name for step in steps("en")]
        assert serious_accessibility_problems(page) == []
        take_pictures(prof, "path")
        # The card comes through the stream, and the answer to its request is held back, as on a busy machine.
        page.evaluate("""() => {
            const { link } = coreto.app;
            const post = link.post.bind(link);
            const released = new Promise((release) => (globalThis.release = release));
            link.post = async (path, data) => (await Promise.all([post(path, data), released]))[0];
        }""")
        page.click("[data-lesson=bully] button.primary")
        prof.tap("End the lesson")
        page.evaluate("release()")
        expect(page.locator("[data-lesson]")).to_have_count(len(LESSONS))
