"""On a projector, no card of a running lesson has clipped or covered text, or an overlapping control."""

from itertools import product
from pathlib import Path

import pytest

from coreto.texts import LANGUAGES
from tests.support.browser import unreadable_texts
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS
from tests.support.presenting import act, open_lessons, start, wait_until_idle

pytestmark = pytest.mark.timeout(1200)
CONTROLS = (Path(__file__).parents[2] / "support/controls.js").read_text("utf-8")
FURTHER = pytest.mark.nightly("every lesson in every look; CI visits the first one in the tightest")
EVERY_LOOK = list(product((PROJECTOR, (1366, 768)), LANGUAGES, (True, False), (False, True)))
"""The size of the window, the language, and whether `F` and Details are on."""
TIGHTEST_LOOKS = [(PROJECTOR, "pt", True, has_details) for has_details in (False, True)]
CHOOSE_LOOK = """async ([language, isLarge, hasDetails]) => {
    const frame = () => new Promise((done) => requestAnimationFrame(done));
    const choices = [...document.querySelectorAll(".choices button")];
    choices.find((one) => one.textContent === language.toUpperCase()).click();
    if (coreto.page.isLarge !== isLarge) document.querySelector(".choices .letters").click();
    const hadDetails = !document.querySelector(".lesson-focus");
    if (hadDetails !== hasDetails) document.querySelector(".lesson-details")?.click();
    for (let count = 0; count < 4; count += 1) await frame(); // a tab measures itself, and is then drawn again
}"""


def screens(prof, phone, name):
    """Give a lesson. Yield the name of each question, answer, step and closing page while it is shown."""
    page = prof.page
    start(page, name)
    for number, card in enumerate(LESSONS[name].cards, 1):
        if card.choices:
            phone.page.locator(".poll-choice").first.click()
        if page.locator(".lesson-card.open").count():
            if card.script and card.before:
                page.wait_for_function("() => coreto.page.isScript")
            yield f"{number}-question"
            act(page, ".lesson-advance")
        if card.script:
            page.wait_for_function("() => coreto.page.isScript")
        yield f"{number}-answer"
        for step in range(len(card.steps)):
            act(page, ".lesson-onward")
            yield f"{number}-step-{step + 1}"
        act(page, ".lesson-advance")
    for ending in ("summary", "challenge", "code", "sheet"):
        page.wait_for_selector(f".lesson-card.{ending} .lesson-onward:enabled")
        if ending == "code":
            page.wait_for_selector(".lesson-source")
        yield ending
        page.keyboard.press("PageDown")
        wait_until_idle(page)


def problems(prof, screen):
    """A class can't scroll. Only the worksheet may be longer than the screen: it follows its latest answer."""
    scrolling = ".transit, .chat-messages" + (", .lesson-text" if screen == "sheet" else "")
    return prof.page.evaluate(CONTROLS) + unreadable_texts(prof.page, scrolling)


@pytest.mark.parametrize(
    ("name", "looks"),
    [
        pytest.param("first-chat", TIGHTEST_LOOKS, id="tightest"),
        *(pytest.param(name, EVERY_LOOK, marks=FURTHER, id=name) for name in LESSONS),
    ],
)
def test_no_card_has_clipped_or_covered_text(browser, name, looks):
    found = {}
    qr_codes = 0
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof, phone = open_lessons(window, cluster, reduced_motion="reduce"), window(address)
        assert prof.page.evaluate("coreto.talk.enter('prof')") == {}
        for screen in screens(prof, phone, name):
            for (width, height), language, is_large, has_details in looks:
                if has_details and not prof.page.locator(".lesson-details").count():
                    continue
                prof.page.set_viewport_size({"width": width, "height": height})
                prof.page.evaluate(CHOOSE_LOOK, [language, is_large, has_details])
                picture = f"{name}-{screen}-{width}-{language}" + "-large" * is_large + "-details" * has_details
                texts = problems(prof, screen)
                if not has_details:
                    qr_codes = prof.page.locator(".invitation-code:visible").count()
                elif prof.page.locator(".invitation-code:visible").count() < qr_codes:
                    texts.append("Details hides the QR code")
                if texts:
                    found[picture] = texts
                    prof.picture(picture)
    assert not found, "\n".join(f"{picture}: {texts}" for picture, texts in found.items())
