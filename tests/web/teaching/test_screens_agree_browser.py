"""The projector, a second screen and the phones draw one lesson, whatever the teacher does."""

import random
import secrets

import pytest
from playwright.sync_api import expect

from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS
from tests.support.presenting import act, add_lesson, open_lessons, screen_address, start, wait_until_idle
from tests.support.repetitions import repetitions
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)
QUESTIONS = ("First?", "Second?", "Third?")
VOTE = "### {}\n\n- A: yes\n- B: no\n\n```\n> oi\n```\n\n**Answer A · Log.** It is stored.\n\n"
PLAN = "# Three votes\n\n" + "".join(map(VOTE.format, QUESTIONS))
PLAN += "## Questions and answers\n\n1. **One?** Yes.\n2. **Two?** No.\n"
END = ".lesson-top button[aria-label='End the lesson']"
SCREEN = """() => {
    const card = document.querySelector(".lesson-card");
    const texts = (selector) => [...card.querySelectorAll(selector)].map((one) => one.textContent);
    return card && {
        page: texts("#lesson-question")[0],
        is_open: texts(".lesson-invitation [role=status]").length > 0,
        answers: texts(".lesson-sheet p"),
        tally: texts(".lesson-tally b").map(Number),
    };
}"""
PHONE = """() => {
    const poll = document.querySelector(".poll, .poll-result");
    return poll && { text: poll.textContent, is_open: poll.matches(".poll") };
}"""


@pytest.fixture
def room(browser):
    """The teacher's page, the cluster, and functions that open a second screen and a phone."""
    with taught_cluster() as (cluster, address), windows(browser) as window:
        page = open_lessons(window, cluster).page
        yield page, cluster, lambda: window(screen_address(cluster), PROJECTOR).page, lambda: window(address).page


@pytest.fixture
def classroom(room):
    """The teacher's page with `PLAN` added, a second screen, and a phone."""
    page, _cluster, open_screen, open_phone = room
    add_lesson(page, PLAN)
    return page, open_screen(), open_phone()


def disagreement(page, screen, phone, votes):
    """Return what is wrong, or an empty string. `votes` has the phone's choice by question."""
    projected, watched, held = page.evaluate(SCREEN), screen.evaluate(SCREEN), phone.evaluate(PHONE)
    is_vote = projected is not None and projected["page"] in QUESTIONS
    if projected != watched or is_vote != (held is not None):
        return f"projector {projected}, screen {watched}, phone {held}"
    if not is_vote:
        return ""
    if projected["page"] not in held["text"] or projected["is_open"] != held["is_open"]:
        return f"projector {projected}, phone {held}"
    choice = votes.get(projected["page"])
    if page.locator(".lesson-result").count():
        expected = [] if choice is None else [int(choice == 0), int(choice == 1)]
        return "" if projected["tally"] == expected else f"the tally is {projected['tally']} after the vote {choice}"
    return "" if choice is None or f"You voted {'AB'[choice]}" in held["text"] else f"the phone forgot its vote: {held}"


def check_agreement(page, screen, phone, votes, moves):
    try:
        wait_until(lambda: not disagreement(page, screen, phone, votes), "all screens agree", 15)
    except AssertionError:
        pytest.fail(f"after {moves}: {disagreement(page, screen, phone, votes)}")


def make_move(move, page):
    if not page.locator(".lesson-card").count():
        page.click("[data-tab=learn]")
        has_place = page.locator(".own .lesson-resume").count()
        page.click(".own .lesson-resume" if has_place else ".own button.primary")
        page.wait_for_selector(".lesson-card")
    elif move == "reload":
        page.reload()
        page.wait_for_selector(".lesson-card")
    elif move == "close":
        page.click(END)
        page.wait_for_selector(".lesson-resume, .own button.primary:enabled")
    elif move == "next" and page.locator(".lesson-advance").count():
        page.click(".lesson-advance")
    elif move == "skip" and page.locator(".lesson-skip").count():
        page.click(".lesson-skip")
    else:
        page.keyboard.press("PageUp" if move == "back" else "PageDown")
    wait_until_idle(page)


FIXED_MOVES = "start vote skip vote next back next next reload close continue next next next back close continue"
SEEDS = [pytest.param(seed, marks=pytest.mark.nightly("random moves")) for seed in range(1, 1 + repetitions(3))]


@pytest.mark.parametrize("seed", [None, *SEEDS])
def test_screens_and_phone_agree_after_each_random_move_of_the_teacher(classroom, seed):
    page, screen, phone = classroom
    rng = random.Random(seed or 0)
    choices = ["next"] * 5 + ["back", "back", "skip", "skip", "reload", "close"] + ["vote"] * 4
    moves = FIXED_MOVES.split() if seed is None else rng.choices(choices, k=80)
    votes = {}
    for count, move in enumerate(moves, 1):
        if move != "vote":
            make_move(move, page)
        elif phone.locator(".poll").count():
            choice = votes[phone.inner_text(".poll h1")] = rng.randrange(2)
            phone.locator(".poll-choice").nth(choice).click()
            expect(page.locator(".lesson-invitation")).to_contain_text("1 of 1 voted")
        check_agreement(page, screen, phone, votes, moves[:count])


def test_reload_during_an_experiment_leaves_the_vote_closed_on_every_screen(classroom):
    page, screen, phone = classroom
    start(page, "aula.md")
    page.route("**/present/cue", lambda _route: None)
    with page.expect_request("**/present/cue"):
        page.click(".lesson-advance")
    page.reload()
    for one in (page, screen, phone):
        expect(one.locator("body")).to_contain_text("Voting has closed.")
    expect(page.locator(".invitation")).to_have_count(0)


def test_continued_lesson_keeps_its_tally_and_shows_the_replaced_file(room):
    page, _cluster, _open_screen, open_phone = room
    add_lesson(page, PLAN)
    phone = open_phone()
    start(page, "aula.md")
    with phone.expect_request("**/vote") as request:
        phone.locator(".poll-choice").first.click()
    for _voter in range(4):
        vote = {**request.value.post_data_json, "voter": secrets.token_hex(8)}
        phone.evaluate("(vote) => coreto.link.post('vote', vote)", vote)
    page.locator(".lesson-addresses input").click()
    wait_until_idle(page)
    act(page, ".lesson-advance")
    expect(page.locator(".lesson-tally b")).to_have_text(["1", "0"])

    act(page, END)
    add_lesson(page, PLAN.replace("Three votes", "Corrected").replace("It is stored", "All have it"), replaces=True)
    page.click(".own .lesson-resume")
    expect(page.locator(".lesson-tally b")).to_have_text(["1", "0"])
    expect(page.locator(".lesson-result")).to_contain_text("All have it")
    wait_until_idle(page)

    act(page, END)
    add_lesson(page, PLAN.replace("First?", "Something else?"), replaces=True)
    page.click(".own .lesson-resume")
    page.get_by_role("button", name="Discard and start").click()
    expect(page.locator(".lesson-card")).to_contain_text("Something else?")
    expect(page.locator(".lesson-invitation")).to_contain_text("0 of 1 voted")


def test_second_screen_follows_the_closing_pages_and_their_answers(room):
    page, cluster, open_screen, _open_phone = room
    screen = open_screen()
    lesson = LESSONS["failover"]
    cluster.ask("/present", {"lesson": "failover", "card": len(lesson.cards)})
    for ending in ("summary", "challenge", "code", "sheet"):
        for one in (page, screen):
            expect(one.locator(f".lesson-card.{ending}")).to_be_visible()
        wait_until_idle(page)
        page.keyboard.press("PageDown")
    wait_until_idle(page)
    page.locator(".lesson-sheet button").last.click()
    for one in (page, screen):
        expect(one.locator(".lesson-sheet p")).to_have_count(2)
        one.reload()
        expect(one.locator(".lesson-sheet li:last-child p")).to_be_visible()
