"""An exported page in a real browser: its chapters, unusual journals, and use on every screen."""

from urllib.parse import unquote

import pytest
from playwright.sync_api import expect

from coreto.journal.events import Violated
from tests.support.browser import serious_accessibility_problems, unreadable_texts
from tests.support.journals import real, sent
from tests.support.tabs import CHAT_SCRIPT, PHONE, PROJECTOR, exported, go_to_end, log_on_screen, press, scripted, tab
from tests.web.hosting.hostile_journal import HTML, hostile

pytestmark = pytest.mark.timeout(300)
TAB_KEYS = "odects"
STEPPED_TAB_KEYS = "ec"
"""Election and Clocks show an algorithm one step at a time."""


def open_tab(page, key):
    """Open a tab by its key, and advance four steps if it has steps."""
    press(page, key)
    if key in STEPPED_TAB_KEYS:
        for _ in range(4):
            press(page, " ")


@pytest.fixture(scope="module")
def journal():
    return scripted(3, CHAT_SCRIPT, "clock s1 5", "run 6", "crash s3", "run 4", "publish bia geral a", "run 1")[0]


def test_exported_page_has_a_title_and_chapters_and_opens_at_the_first_fault(browser, tmp_path, journal):
    with tab(browser, exported(journal, tmp_path, "aula <3>")) as page:
        assert page.title() == "aula <3> · Coreto"
        chapters = page.locator(".chapters li").all_inner_texts()
        assert [chapters[0], chapters[-1]] == ["1. s3 coordinates epoch 1", f"{len(chapters)}. s2 coordinates epoch 2"]
        expect(page.locator(".chapters [aria-current]")).to_contain_text("2. ")
        expect(page.locator(".mode")).to_have_text("Paused")
        press(page, "l")
        pictures = []
        for place in (0, -1):
            page.locator(".chapters button").nth(place).click()
            pictures.append(unquote(page.get_attribute(".paper img", "src")))
        assert ["of epoch 1" in picture for picture in pictures] == [True, False]
        assert "of epoch 2" in pictures[1]


def test_journal_with_a_violation_opens_at_the_violation(browser, tmp_path, journal):
    broken = Violated(role="monitor", rule="simulated", names=("I4",), message="s2 lacks 3", time=journal[-1].time)
    with tab(browser, exported([*journal, broken], tmp_path)) as page:
        expect(page.locator("[data-tab][aria-current]")).to_have_text("Log")
        expect(page.locator(".violation")).to_contain_text("a rule was violated")
        expect(page.locator(".health.bad")).to_have_text("Rule broken")


def test_journal_from_an_older_version_still_renders_the_log_and_election_tabs(browser, tmp_path):
    with tab(browser, exported(real("kill-3.jsonl"), tmp_path)) as page:
        press(page, *" " * 4)
        expect(page.locator(".tally")).to_have_text("2 of 3")
        go_to_end(page)
        press(page, "d")
        shown = log_on_screen(page)
        assert shown["rows"]["s2"][str(shown["commit"])] == 2


def test_journal_without_a_cluster_opens_as_a_sequence_diagram(browser, tmp_path):
    with tab(browser, exported([sent("client", "broker", "login", "m1", 0.0)], tmp_path)) as page:
        expect(page.locator("h1")).to_have_text("This recording has messages, but no cluster.")
        expect(page.locator(".paper img")).to_be_visible()


@pytest.mark.parametrize("text", [HTML, "constructor"])
def test_hostile_journal_text_is_escaped_in_every_tab(browser, tmp_path, text):
    with tab(browser, exported([event for event in hostile(text) if event.time < 1e15], tmp_path)) as page:
        page.on("dialog", lambda dialog: pytest.fail(dialog.message))
        go_to_end(page)
        for key in TAB_KEYS + "m":
            press(page, key, " ")
            assert page.locator("img").count() == 0
        assert text in page.inner_text(".links")


def smallest_letters(page):
    return page.evaluate("""() => Math.min(...[...document.querySelectorAll(".frame *")]
        .filter((one) => one.checkVisibility() && [...one.childNodes].some((node) => node.data?.trim()))
        .map((one) => parseFloat(getComputedStyle(one).fontSize)
            * Math.hypot(one.getScreenCTM?.().a ?? 1, one.getScreenCTM?.().b ?? 0)))""")


def check_readable(page, key):
    """A tab measures itself before it draws the rest, so wait for its last picture."""
    page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
    assert unreadable_texts(page) == [], key


@pytest.mark.parametrize(
    "viewport",
    [PROJECTOR, pytest.param(PHONE, marks=pytest.mark.nightly("a further screen; CI has three servers on it"))],
    ids=["projector", "phone"],
)
def test_nine_server_layout_cuts_off_no_text(browser, tmp_path, viewport):
    events = scripted(9, CHAT_SCRIPT, "clock s1 5", "run 6", "crash s9", "run 4")[0]
    with tab(browser, exported(events, tmp_path), viewport=viewport, locale="pt-BR") as page:
        for key in "odec":
            go_to_end(page)
            open_tab(page, key)
            check_readable(page, key)


@pytest.mark.parametrize(
    ("viewport", "colours", "locale"),
    [(PROJECTOR, "light", "en"), (PHONE, "dark", "pt-BR")],
    ids=["projector", "phone"],
)
def test_every_tab_is_accessible(browser, tmp_path, journal, viewport, colours, locale):
    with tab(browser, exported(journal, tmp_path), viewport=viewport, color_scheme=colours, locale=locale) as page:
        for key in TAB_KEYS:
            go_to_end(page)
            open_tab(page, key)
            assert serious_accessibility_problems(page) == [], key


@pytest.mark.parametrize("viewport", [PHONE, {"width": 911, "height": 433}], ids=["phone", "zoomed"])
def test_every_tab_is_readable_when_the_page_scrolls(browser, tmp_path, journal, viewport):
    """The gallery measures the screens of projectors."""
    with tab(browser, exported(journal, tmp_path), viewport=viewport, locale="pt-BR") as page:
        for key in TAB_KEYS:
            go_to_end(page)
            open_tab(page, key)
            assert smallest_letters(page) > 17.9, key
            check_readable(page, key)
            assert page.evaluate("document.documentElement.scrollWidth") <= viewport["width"], key
