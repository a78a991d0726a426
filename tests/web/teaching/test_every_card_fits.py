"""With `F` at 1280 by 720, no card has an overlapping or clipped control, with or without Details."""

from pathlib import Path

import pytest

from coreto.texts import LANGUAGES
from tests.support.browser import unreadable_texts
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS

pytestmark = pytest.mark.timeout(900)
CONTROLS = (Path(__file__).parents[2] / "support/controls.js").read_text("utf-8")
FURTHER = pytest.mark.nightly("all lessons; CI visits the first one, in the language with the longer words")
SETTLED = """async () => {
    const frame = () => new Promise((done) => requestAnimationFrame(done));
    for (let count = 0; count < 4; count += 1) await frame(); // a tab measures itself, and is then drawn again
}"""
SHOW = """async (card) => {
    await coreto.app.link.post("present", card);
    const isShown = ({ dataset, classList }) =>
        dataset.card === `${card.card}` && !(card.is_answered && classList.contains("open"));
    while (![...document.querySelectorAll(".lesson-card")].some(isShown)) await new Promise(requestAnimationFrame);
}"""


def screens(prof, name):
    """Yield the name of each card's question and answer, and of each closing page, while it is shown."""
    page, lesson = prof.page, LESSONS[name]
    page.evaluate("coreto.app.link.post('present', {})")
    page.wait_for_selector(".lesson-card", state="detached")
    for index, card in enumerate(lesson.cards):
        for is_answered in (False, True) if card.choices else (True,):
            page.evaluate(SHOW, {"lesson": name, "card": index, "is_answered": is_answered})
            if card.script and (is_answered or card.before):
                page.wait_for_function("() => coreto.page.isScript")
            yield f"{name}-{index + 1}-{'answer' if is_answered else 'question'}"
    page.evaluate(SHOW, {"lesson": name, "card": len(lesson.cards)})
    for ending in ("summary", "challenge", "code", "sheet"):
        page.wait_for_selector(f".lesson-card.{ending} .lesson-onward:enabled")
        if ending == "code":
            page.wait_for_selector(".lesson-source")
        yield f"{name}-{ending}"
        page.keyboard.press("PageDown")


def problems(prof, picture):
    prof.page.evaluate(SETTLED)
    prof.picture(picture)
    found = prof.page.evaluate(CONTROLS) + unreadable_texts(prof.page, ".lesson-text, .transit")
    return {picture: found} if found else {}


@pytest.mark.parametrize(
    ("language", "names"),
    [
        pytest.param("pt", ["first-chat"], id="pt-first"),
        *(pytest.param(language, list(LESSONS), marks=FURTHER, id=f"{language}-all") for language in LANGUAGES),
    ],
)
def test_no_card_has_an_overlapping_or_clipped_control(browser, language, names):
    found = {}
    with taught_cluster() as (cluster, _address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR, locale=language, reduced_motion="reduce")
        prof.page.wait_for_selector(".health.ok")
        assert prof.page.evaluate("coreto.talk.enter('prof')") == {}
        prof.page.keyboard.press("f")
        details = prof.page.locator(".lesson-details")
        for name in names:
            for screen in screens(prof, name):
                found |= problems(prof, f"{language}-{screen}")
                if details.count():
                    details.dispatch_event("click")
                    found |= problems(prof, f"{language}-{screen}-details")
                    details.dispatch_event("click")
    assert not found, "\n".join(f"{picture}: {texts}" for picture, texts in found.items())
