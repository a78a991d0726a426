"""With `F`, a class can read the title of every lesson, and every question with all its choices."""

import msgspec
import pytest
from playwright.sync_api import expect

from coreto.teaching.lesson_file import read_plan
from coreto.texts import LANGUAGES
from coreto.web.teaching.card_state import CardState
from coreto.web.teaching.classroom import Classroom
from coreto.web.teaching.presentation import Presentation
from tests.support.browser import LESS_PAINT
from tests.support.gallery import CLASSROOM, SIZES, Screen, problems, replaying_tab, show, situations
from tests.support.shipped_lessons import shipped_lessons

pytestmark = pytest.mark.timeout(300)
FURTHER = pytest.mark.nightly("further variants; CI has the two fullest lessons on the tightest screen")
TIGHTEST = Screen(1280, 720, is_large=True, language="pt")
SCREENS = [
    Screen(*size, is_large=True, language=language) for size in ((1280, 720), (1366, 768)) for language in LANGUAGES
]
FIVE = ("s1", "s2", "s3", "s4", "s5")
CAST = {
    "coordinator": FIVE[4:],
    "follower": FIVE[:1],
    "followers": FIVE[:4],
    "majority": FIVE[2:],
    "minority": FIVE[:2],
    "critical": FIVE[2:],
    "voters": FIVE,
    "servers": FIVE,
}
PHONES = {"phones": 20, "phone": "http://192.168.100.123:5580/phone#k=key", "typed": "192.168.100.123:5580/abcdef"}
HEAR = "(lines) => (JSON.parse(lines).forEach((line) => coreto.app.link.onLine(line)), replay.drawn())"
CLIPPED = """(selector) => new Promise((done) => {
    const observer = new IntersectionObserver((all) => {
        observer.disconnect();
        done(all.filter((one) => one.intersectionRatio < 0.98).map((one) => one.target.textContent));
    });
    document.querySelectorAll(selector).forEach((one) => observer.observe(one));
})"""
CUT_TITLES = """(titles) => titles
    .filter((title) => title.getBoundingClientRect().right > title.parentNode.getBoundingClientRect().right)
    .map((title) => title.textContent)"""


def show_card(page, folder, name, index, *, has_phones):
    """Send the web interface what Coreto sends for a card."""
    versions = {lang: lesson for lang in LANGUAGES for lesson in shipped_lessons(lang) if lesson.name == name}
    show_own_card(page, folder, versions, index, has_phones=has_phones)


def show_own_card(page, folder, versions, index, *, has_phones):
    name = versions["en"].name
    classroom = Classroom(folder)
    presentation = classroom._presentations[name] = Presentation(versions)
    classroom._current = presentation.update_card(CardState(name, index, cast=CAST))
    classroom._publish()
    lines = [{"here": PHONES if has_phones else {}}, {"lesson": versions}, {"card": classroom._projector_data}]
    page.evaluate(HEAR, msgspec.json.encode(lines).decode())


def questions(page, folder, *, has_phones, lesson_count=None):
    """Yield each question's name and card, while the web interface shows it for five servers without a majority."""
    assert "five-no-majority" in situations(page, "five")
    page.evaluate("() => { coreto.app.link.post = () => new Promise(() => {}); }")  # nobody plays a card's script
    for lesson in shipped_lessons("en")[:lesson_count]:
        for index, card in enumerate(lesson.cards):
            if card.choices:
                show_card(page, folder, lesson.name, index, has_phones=has_phones)
                yield f"{lesson.name}-{index + 1}", card


@pytest.mark.parametrize("has_phones", [False, True], ids=["alone", "phones"])
@pytest.mark.parametrize(
    ("screen", "lesson_count"),
    [(TIGHTEST, 2), *(pytest.param(screen, None, marks=FURTHER) for screen in SCREENS)],
    ids=str,
)
def test_projected_questions_show_all_choices_and_hide_the_cluster_health(
    browser, tmp_path, screen, lesson_count, has_phones
):
    choices = ".lesson-choice"
    clipped = {}
    with replaying_tab(browser, screen, **LESS_PAINT) as page:
        for name, card in questions(page, tmp_path, has_phones=has_phones, lesson_count=lesson_count):
            assert page.locator(choices).count() == len(card.choices), name
            clipped[name] = page.evaluate(CLIPPED, f"{choices}, .lesson-card :is(h1, .lesson-advance)")
        assert {name: texts for name, texts in clipped.items() if texts} == {}
        expect(page.locator(".health")).to_be_hidden()
        for index, prepares_question in ((3, True), (5, False)):
            show_card(page, tmp_path, "partition", index, has_phones=has_phones)
            show(page, "log")
            expect(page.locator(".health.bad")).to_be_visible(visible=not prepares_question)


@pytest.mark.parametrize(("key", "choice"), [("3", "3"), ("4", "4"), ("1", "3")])
def test_digit_that_is_a_choice_picks_that_choice(browser, tmp_path, key, choice):
    with replaying_tab(browser, CLASSROOM, **LESS_PAINT) as page:
        next(situations(page, "three"))
        show_card(page, tmp_path, "first-chat", 2, has_phones=False)
        expect(page.locator(".lesson-choice:enabled span")).to_have_text(["3", "2", "4"])
        page.evaluate("() => { coreto.app.link.post = () => new Promise(() => {}); }")  # the card stays open
        page.keyboard.press(key)
        expect(page.locator(".lesson-choice[aria-pressed=true] span")).to_have_text(choice)


def test_links_beside_a_lesson_do_not_truncate_its_title(browser):
    lessons = shipped_lessons("pt")
    offers = [{"name": lesson.name, "title": "", "lesson": lesson.name} for lesson in lessons]
    answer = msgspec.json.encode({"pt": lessons, "puzzles": offers * 2, "exercises": offers}).decode()
    with replaying_tab(browser, CLASSROOM) as page:
        page.evaluate("(answer) => { coreto.app.link.get = async () => answer; }", answer)
        next(situations(page, "three"))
        show(page, "learn")
        expect(page.locator(".lesson-extra")).to_have_count(3 * len(lessons))
        for width, height in SIZES:
            page.set_viewport_size({"width": width, "height": height})
            assert page.locator("[data-lesson] h3").evaluate_all(CUT_TITLES) == [], width


OWN_LESSON = """<!-- lesson format 3 -->
# Mine

### A bank keeps its accounts on three servers, and a follower crashes during a transfer. What does the customer see?

- A: The transfer is confirmed, because two servers are still a majority
- B: The transfer is refused, because every server must store it first
- C: The transfer waits until the crashed server has copied the log
- D: The transfer is confirmed, but lost when the server comes back
- E: It depends on the server that the broker happens to choose

**Answer A · Log.** A majority is enough.

### What does bia print?

```python
print(max(clock, received) + 1)
```

- A: 2
- B: 3

```sandbox
send ana bia
?
deliver ana bia
```

**Answer A · Lamport.** One more than the message.

## Terms

- **quorum:** more than half of the voters.
"""


def test_own_lesson_shows_a_class_its_choices_code_and_terms(browser, tmp_path):
    versions = dict.fromkeys(LANGUAGES, read_plan("mine", OWN_LESSON).lesson)
    with replaying_tab(browser, TIGHTEST, **LESS_PAINT) as page:
        next(situations(page, "three"))
        show_own_card(page, tmp_path, versions, 0, has_phones=True)
        assert page.evaluate(CLIPPED, ".lesson-choice, .lesson-card h1, .lesson-invitation > b") == []
        assert problems(page) == []
        show_own_card(page, tmp_path, versions, 1, has_phones=True)
        expect(page.locator(".lesson-card.beside pre")).to_have_text("print(max(clock, received) + 1)")
        show_own_card(page, tmp_path, versions, 2, has_phones=True)
        expect(page.locator(".lesson-terms")).to_contain_text("more than half")
        expect(page.locator("main h1:visible")).to_have_id("lesson-question")
