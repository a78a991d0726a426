"""Each screen of a running lesson is readable on a projector, is the same on a second screen, and has the controls that
the plan names."""

import re
import time
from collections import defaultdict
from itertools import product
from pathlib import Path

import pytest
from playwright.sync_api import expect

from coreto.teaching.lesson_file import plans
from coreto.teaching.manual import documents
from coreto.texts import LANGUAGES
from tests.support.browser import unreadable_texts
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS
from tests.support.presenting import act, open_lessons, screen_address, start, wait_until_idle

pytestmark = pytest.mark.timeout(1200)
CONTROLS = (Path(__file__).parents[2] / "support/controls.js").read_text("utf-8")
FURTHER = pytest.mark.nightly("every lesson in every look; CI visits the first one in the tightest")
EVERY_LOOK = [
    *product([PROJECTOR], LANGUAGES, (True, False), (False, True)),
    *product([(1366, 768)], ["pt"], [True], (False, True)),
]
"""The size of the window, the language, and whether `F` and Details are on. The larger window has only its
tightest looks."""
TIGHTEST_LOOKS = [(PROJECTOR, "pt", True, has_details) for has_details in (False, True)]
PLANS = {lang: {plan.lesson.name: plan for plan in plans(documents(), lang)} for lang in LANGUAGES}
NAMED_CONTROL = re.compile(r"(?<=\s)\*\*([^*]+)\*\*")
CHOOSE_LOOK = """async ([language, isLarge, hasDetails]) => {
    const frame = () => new Promise((done) => requestAnimationFrame(done));
    const choices = [...document.querySelectorAll(".choices button")];
    choices.find((one) => one.textContent === language.toUpperCase()).click();
    if (coreto.page.isLarge !== isLarge) document.querySelector(".choices .letters").click();
    const hadDetails = !document.querySelector(".lesson-focus");
    if (hadDetails !== hasDetails) document.querySelector(".lesson-details")?.click();
    for (let count = 0; count < 4; count += 1) await frame(); // a tab measures itself, and is then drawn again
}"""
PICTURE = """() => {
    const walker = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
    const texts = [];
    while (walker.nextNode()) {
        const { data, parentElement: element } = walker.currentNode;
        const isDrawn = element.checkVisibility({ visibilityProperty: true });
        if (isDrawn && !element.closest(".sandbox, .lesson-card, .unseen")) texts.push(data.trim());
    }
    return texts.filter(Boolean).join(" ");
}"""
"""The texts of the picture, without the teacher's buttons."""
HAS_SCRIPT = "() => coreto.page.isScript && coreto.app.player.history.frames.length"
HAS_CONTROL = """(name) => [...document.querySelectorAll("button, label, a")].some(
    (one) => (one.checkVisibility() || one.closest(".tab-menu"))
        && [...one.childNodes, one].some((part) => part.textContent.trim() === name)
)"""


def notes_by_screen(plan):
    """Return the teacher's notes by the screen that is shown when she reads them."""
    headings = [number for number, line in enumerate(plan.lines, 1) if line.startswith("### ")]
    sections = [number for number, line in enumerate(plan.lines, 1) if line.startswith("## ")]
    end_of_cards = min(number for number in sections if number > headings[-1])
    notes = defaultdict(str)
    for line, text in plan.notes:
        card = sum(heading < line for heading in headings)
        notes["sheet" if line > end_of_cards else f"{card}-answer"] += f" {text}"
    return notes


@pytest.mark.parametrize("name", LESSONS)
def test_plan_names_its_controls_in_bold_in_both_languages(name):
    """Only then does the next test look for them."""
    counts = []
    for lang in LANGUAGES:
        notes = notes_by_screen(PLANS[lang][name])
        for text in notes.values():
            for sentence in re.findall(r"[^.]*\b(?:[Cc]lick|button|toggle|Space|[Cc]lique|botão|botões)\b[^.]*", text):
                assert set(NAMED_CONTROL.findall(sentence)) - {"Details", "Detalhes"}, sentence
        counts.append({screen: len(found) for screen, text in notes.items() if (found := NAMED_CONTROL.findall(text))})
    assert counts[0] == counts[1]


def card_screens(page, phone, name):
    for number, card in enumerate(LESSONS[name].cards, 1):
        wrong_choices = [index for index in range(len(card.choices)) if index != card.answer]
        if wrong_choices and phone:
            phone.page.locator(".poll-choice").nth(wrong_choices[0]).click()
        if page.locator(".lesson-card.open").count():
            if card.script and card.before:
                page.wait_for_function(HAS_SCRIPT)
            yield f"{number}-question"
            if wrong_choices and not phone:
                longest = max(wrong_choices, key=lambda index, card=card: len(card.reasons[index]))
                act(page, f".lesson-choice >> nth={longest}")
            else:
                act(page, ".lesson-advance")
        if card.script:
            page.wait_for_function(HAS_SCRIPT)
        yield f"{number}-answer"
        for step in range(len(card.steps)):
            act(page, ".lesson-onward")
            yield f"{number}-step-{step + 1}"
        act(page, ".lesson-advance")


def challenge_screens(page, challenge):
    """The verdict comes before the hint, so that it stays beside it."""
    page.clock.set_system_time(time.time())
    page.click(".lesson-onward")
    page.wait_for_timeout(300)
    page.clock.set_system_time(time.time() + 11)  # or the check would wait that long for the goal
    page.wait_for_selector(".lesson-verdict")
    page.clock.set_system_time(time.time())
    wait_until_idle(page)
    if challenge.shown:
        expect(page.locator(".lesson-card pre")).to_be_visible()  # the verdict asks to run it
    yield "challenge-verdict"
    for screen in ("challenge-hint", "challenge-solution"):
        if page.locator(".lesson-help button").count() > 1:
            act(page, ".lesson-help button >> nth=0")
            yield screen
    messages = [line for line in page.locator(".lesson-solution > *").all_text_contents() if not line.startswith("/")]
    if page.locator(".lesson-solution code", has_text="/").count():
        assert page.locator(".lesson-solution q").all_text_contents() == messages, "they look like a command's words"


def screens(prof, phone, name):
    """Give a lesson with wrong answers. Yield the name of each question, answer, step and closing page while it is
    shown."""
    page = prof.page
    start(page, name)
    yield from card_screens(page, phone, name)
    for ending in ("summary", "challenge", "code", "sheet"):
        page.wait_for_selector(f".lesson-card.{ending} .lesson-onward:enabled")
        if ending == "code":
            page.wait_for_selector(".lesson-source")
        yield ending
        if ending == "challenge":
            yield from challenge_screens(page, LESSONS[name].challenge)
        page.keyboard.press("PageDown")
        wait_until_idle(page)


def unreadable_parts(page, screen, *, is_alone):
    """A class can't scroll. Only the worksheet may be longer than the screen: it follows its latest answer."""
    may_scroll = screen == "sheet" or (is_alone and not screen.startswith("challenge"))
    scrolling = ".transit, .chat-messages, .lesson-lead" + ", .lesson-text" * may_scroll + ", .lesson-source" * is_alone
    problems = page.evaluate(CONTROLS) + unreadable_texts(page, scrolling, is_strict=True)
    if page.locator(".lesson-card.whole .lesson-roof").count():
        problems.append("the card explains a roof, but has no picture")
    return problems


def differences(page, second_page):
    """Both screens follow a running cluster, so they get a moment to agree."""
    deadline = time.monotonic() + 5
    while (projected := page.evaluate(PICTURE)) != (watched := second_page.evaluate(PICTURE)):
        if time.monotonic() > deadline:
            return [f"the projector draws {projected!r}, but the second screen {watched!r}"]
        page.wait_for_timeout(50)
    return []


def missing_controls(page, notes):
    """Follow the notes: open the tabs that they name, and Details."""
    names = NAMED_CONTROL.findall(notes)
    tab = page.evaluate("coreto.page.tab")
    missing = []
    for name in names:
        if not page.evaluate(HAS_CONTROL, name):
            missing.append(f"the plan names {name!r}")
        page.evaluate(
            """(name) => [...document.querySelectorAll("[data-tab], .lesson-details")]
                .find((one) => one.textContent === name)?.click()""",
            name,
        )
        wait_until_idle(page)
    if page.evaluate("coreto.page.hasDetails"):  # on the Learn tab, the next look couldn't switch it off
        page.evaluate("document.querySelector('.lesson-details').click()")
    if tab != page.evaluate("coreto.page.tab"):
        page.evaluate("(tab) => document.querySelector(`[data-tab=${tab}]`).click()", tab)
    return missing


def choose_look(page, size, language, is_large, has_details):
    page.set_viewport_size({"width": size[0], "height": size[1]})
    page.evaluate(CHOOSE_LOOK, [language, is_large, has_details])


@pytest.mark.parametrize(
    ("name", "looks", "is_alone"),
    [
        pytest.param("first-chat", TIGHTEST_LOOKS, False, id="tightest"),
        *(pytest.param(name, EVERY_LOOK, False, marks=FURTHER, id=name) for name in LESSONS),
        *(pytest.param(name, TIGHTEST_LOOKS, True, marks=FURTHER, id=f"{name} alone") for name in LESSONS),
    ],
)
def test_every_screen_of_a_lesson_shows_what_its_card_says(browser, name, looks, is_alone):
    found = {}
    with taught_cluster(invites=not is_alone) as (cluster, address), windows(browser) as window:
        prof = open_lessons(window, cluster, reduced_motion="reduce")
        phone = None if is_alone else window(address)
        second = None if is_alone else window(screen_address(cluster), PROJECTOR, reduced_motion="reduce")
        for screen in screens(prof, phone, name):
            for look in looks:
                (width, _height), language, is_large, has_details = look
                if has_details and not prof.page.locator(".lesson-details:visible").count():
                    continue
                choose_look(prof.page, *look)
                picture = f"{name}-{screen}-{width}-{language}" + "-large" * is_large + "-details" * has_details
                picture += "-alone" * is_alone
                problems = unreadable_parts(prof.page, screen, is_alone=is_alone)
                prof.picture(picture)
                if second and look == looks[0]:
                    choose_look(second.page, *look)
                    problems += differences(prof.page, second.page)
                    second.picture(f"{picture}-second")
                if not has_details:
                    problems += missing_controls(prof.page, notes_by_screen(PLANS[language][name])[screen])
                if problems:
                    found[picture] = problems
            choose_look(prof.page, *looks[0])
    assert not found, "\n".join(f"{picture}: {problems}" for picture, problems in found.items())
